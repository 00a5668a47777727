/** Formats the table and JSON output of the `transactions` commands. */
import { printable } from '../../base/text/printable.ts'
import type { AssignedTopic } from '../../client/consumer/assignment.ts'
import { type HeldPartition, isOpen, type TransactionInfo } from '../../client/admin/transaction-admin.ts'
import { brokerAsText, topicAsText } from '../group/group-view.ts'
import { plural, tableText } from '../terminal/table.ts'
import { spanAsText } from '../terminal/times.ts'

const unknown = '-'
/** The list shortens ids, which can have 1,024 bytes, to this length. `describe` and --json show them in full. */
const idLengthMax = 64

export const countPartitions = (topics: readonly AssignedTopic[]): number =>
  topics.reduce((sum, { partitions }) => sum + partitions.length, 0)

const ageOf = ({ startedMs }: TransactionInfo, nowMs: number): string =>
  startedMs === null ? unknown : spanAsText(Math.max(0, nowMs - startedMs))

/** Shortens an id in the middle, because ids often differ only in a number at the end. */
function shortId (id: string): string {
  const characters = [...id]
  return characters.length <= idLengthMax
    ? id
    : `${characters.slice(0, idLengthMax / 2).join('')}…${characters.slice(1 - idLengthMax / 2).join('')}`
}

const topicName = (topic: string, deleted: ReadonlySet<string>): string =>
  deleted.has(topic) ? `(deleted topic ${topic.slice(0, 8)})` : topic

/** Formats transactions as a table. Deleted topics are reported by id instead of name; `deleted` has those ids. */
export function transactionsAsText (
  transactions: readonly TransactionInfo[],
  deleted: ReadonlySet<string>,
  nowMs: number
): string {
  return tableText(transactions, {
    'transactional id': row => shortId(row.id),
    state: row => row.state,
    'open for': row => ageOf(row, nowMs),
    'time-out': row => spanAsText(row.timeoutMs),
    partitions: ({ topics }) =>
      topics.map(({ topic, partitions }) => topicAsText({ topic: topicName(topic, deleted), partitions })).join(', '),
    coordinator: row => brokerAsText(row.coordinator)
  })
}

export function transactionAsText (
  transaction: TransactionInfo,
  held: readonly HeldPartition[],
  deleted: ReadonlySet<string>,
  nowMs: number
): string {
  const { id, state, timeoutMs, producerId, producerEpoch, coordinator } = transaction
  const age = isOpen(transaction) ? `  open for ${ageOf(transaction, nowMs)}` : ''
  const lines = [
    printable(
      `${id}  ${state}${age}  time-out ${
        spanAsText(timeoutMs)
      }  producer ${producerId}, epoch ${producerEpoch}  coordinator ${brokerAsText(coordinator)}`
    )
  ]
  if (held.length > 0) {
    lines.push(tableText(held, {
      topic: row => topicName(row.topic, deleted),
      partition: row => row.partition,
      'its first offset': row => row.firstOffset ?? unknown,
      'consumers stop at': row => row.stableEnd ?? unknown,
      'end offset': row => row.end ?? unknown,
      'held up': row => heldCount(row) ?? unknown
    }))
    const counts = held.map(heldCount).filter(count => count !== null)
    const offsets = counts.reduce((sum, count) => sum + count, 0)
    const behind =
      held.filter(({ firstOffset, stableEnd }) => firstOffset !== null && stableEnd !== null && stableEnd < firstOffset)
        .length
    if (offsets > 0) {
      lines.push(
        `holds up ${plural(offsets, 'offset')} in ${plural(counts.filter(count => count > 0).length, 'partition')}`
      )
    }
    if (behind > 0) {
      lines.push(
        `is behind an older transaction in ${
          plural(behind, 'partition')
        }, and holds up consumers there when that one has ended`
      )
    }
    if (offsets === 0 && behind === 0) lines.push('holds up no consumer')
  }
  return lines.join('\n')
}

/**
 * Returns how many offsets read-committed consumers cannot read because of this transaction, or null if unknown. They
 * stop at the partition's oldest open transaction, so the result is 0 for any other.
 */
function heldCount ({ firstOffset, stableEnd, end }: HeldPartition): number | null {
  if (stableEnd === null || end === null) return null
  return firstOffset === stableEnd ? end - stableEnd : 0
}

export function transactionAsJson (
  { id, startedMs, ...transaction }: TransactionInfo,
  held?: readonly HeldPartition[]
): object {
  const started = startedMs === null ? null : new Date(startedMs).toISOString()
  return {
    transactionalId: id,
    ...transaction,
    started,
    ...held === undefined
      ? {}
      : { partitions: held.map(partition => ({ ...partition, heldUp: heldCount(partition) })) }
  }
}
