/** The columns that show a lag, wherever topics or groups are listed. */
import { count, type Known, seconds } from '../text/format.ts'
import type { Tone } from './basics.tsx'
import { type Column, numberColumn } from './table.tsx'

interface Lagging {
  readonly lag: Known
  readonly lagSeconds: Known
  readonly isLagPartial?: boolean
}

/** Returns the warning colour for a lag. Under a minute is normal: healthy consumers trail by a few commits. */
export function lagTone ({ lagSeconds }: Lagging): Tone | undefined {
  return (lagSeconds ?? 0) >= 900 ? 'bad' : (lagSeconds ?? 0) >= 60 ? 'warning' : undefined
}

/** Formats a lag. One that leaves out partitions is shown as a lower bound. */
export const lagText = ({ lag, isLagPartial }: Omit<Lagging, 'lagSeconds'>): string =>
  isLagPartial === true && typeof lag === 'number' ? `≥ ${count(lag)}` : count(lag)

export function lagColumns<Row extends Lagging> (): Array<Column<Row>> {
  const cell = (row: Row, text: string) => <span class={lagTone(row) ? `toned ${lagTone(row)}` : ''}>{text}</span>
  return [
    numberColumn<Row>('Lag', row => row.lag, { width: 100, cell: row => cell(row, lagText(row)) }),
    numberColumn<Row>('Behind by', row => row.lagSeconds, {
      width: 124,
      cell: row => cell(row, seconds(row.lagSeconds))
    })
  ]
}
