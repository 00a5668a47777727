/** The columns that show a lag, wherever topics or groups are listed. */
import type { VNode } from 'preact'
import type { MessageCount } from '../../api/schemas/common.ts'
import { count, type Known, seconds } from '../text/format.ts'
import type { Tone } from './basics.tsx'
import { Count } from './message-count.tsx'
import { type Column, numberColumn } from './table.tsx'

interface Lagging {
  readonly unread?: MessageCount | null | undefined
  readonly lagSeconds: Known
  readonly isLagPartial?: boolean
  readonly isAgeEstimated?: boolean | undefined
}

/** Returns the warning colour for a lag. Under a minute is normal: healthy consumers trail by a few commits. */
export function lagTone ({ lagSeconds }: Lagging): Tone | undefined {
  return (lagSeconds ?? 0) >= 900 ? 'bad' : (lagSeconds ?? 0) >= 60 ? 'warning' : undefined
}

/** Shows a lag in messages. One that leaves out partitions is a lower bound, or else an estimate. */
export function Lag ({ of: { unread, isLagPartial } }: { of: Omit<Lagging, 'lagSeconds'> }): VNode {
  if (isLagPartial !== true || !unread) return <Count of={unread} />
  return <span title='Some partitions are left out'>
    {`${unread.accuracy === 'exact' ? '≥' : '≈'} ${count(unread.count)}`}
  </span>
}

export const lagAge = ({ lagSeconds, isAgeEstimated }: Lagging): string =>
  `${isAgeEstimated && lagSeconds !== null ? '≥ ' : ''}${seconds(lagSeconds)}`

export function lagColumns<Row extends Lagging> (): Array<Column<Row>> {
  const cell = (row: Row, text: VNode | string) =>
    <span class={lagTone(row) ? `toned ${lagTone(row)}` : ''}>{text}</span>
  return [
    numberColumn<Row>('Lag', row => row.unread?.count, { width: 100, cell: row => cell(row, <Lag of={row} />) }),
    numberColumn<Row>('Behind by', row => row.lagSeconds, {
      width: 124,
      cell: row => cell(row, lagAge(row))
    })
  ]
}
