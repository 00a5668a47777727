/** Shows a number of messages, and says why if it is not exact. */
import type { VNode } from 'preact'
import type { MessageCount } from '../../api/schemas/common.ts'
import { messages, sum } from '../text/format.ts'
import { type Column, numberColumn } from './table.tsx'

type Counted = MessageCount | null | undefined

const reasons = {
  exact: undefined,
  estimate: 'An estimate from samples, or with messages of open transactions',
  'at-most': 'An upper bound: some offsets may hold no message. Archives are skipped, and compacted topics need Read.'
}

export const accuracyNote = (counted: Counted): string | undefined =>
  ({ exact: undefined, estimate: 'estimated', 'at-most': 'at most' })[counted?.accuracy ?? 'exact']

export function totalOf (parts: readonly Counted[]): Counted {
  const count = sum(parts, part => part?.count)
  const accuracy = (['estimate', 'at-most'] as const).find(one => parts.some(part => part?.accuracy === one))
  return typeof count === 'number' ? { count, accuracy: accuracy ?? 'exact' } : null
}

export function Count ({ of }: { of: Counted }): VNode {
  return <span title={reasons[of?.accuracy ?? 'exact']}>{messages(of)}</span>
}

export function countColumn<Row> (title: string, countOf: (row: Row) => Counted): Column<Row> {
  return numberColumn(title, row => countOf(row)?.count, { cell: row => <Count of={countOf(row)} /> })
}
