/** Formats messages and counts for the `delay` commands. */
import { formatBytes } from '../../base/text/units.ts'
import type { PartitionTotals } from '../../client/delayed/delayed-list.ts'
import type { DelayedMessage } from '../../client/delayed/delayed-message.ts'
import { missText } from '../../client/delayed/delayed-timeline.ts'
import { Table, tableText } from '../terminal/table.ts'
import { spanAsText } from '../terminal/times.ts'

const unknown = '-'

/** Describes the state or outcome of a message in one line. */
export function messageAsText (message: DelayedMessage, nowMs: number): string {
  const { id, ownId, topic, partition, state, due, deliveredOffset, unsearched } = message
  const name = `${id ?? ownId}${id === null || ownId === null ? '' : ` (${ownId})`}`
  switch (state) {
    case 'waiting':
      return `${name} is due at ${due!.toISOString()} (${distanceAsText(due!.getTime(), nowMs)})`
    case 'held':
      return `${name} is held until it is released, or expires at ${due!.toISOString()} (${
        distanceAsText(due!.getTime(), nowMs)
      })`
    case 'expired':
      return `${name} expired: it was held, and not released in time`
    case 'replaced':
      return `${name} was replaced by a later message with the same name`
    case 'delivered':
      return `${name} was delivered${
        deliveredOffset === null ? '' : `: ${topic}, partition ${partition}, offset ${deliveredOffset}`
      }`
    case 'cancelled':
      return `${name} was cancelled`
    case 'ended':
      return `${name} was delivered or cancelled, so long ago that the broker has forgotten which`
    case 'unknown':
      if (unsearched !== undefined) return `${name} was not found: ${missText(message)}`
      return id === null ? `no message of ${topic} with the name ${ownId} waits` : `${name} is not known`
    case 'prepared':
      return `${name} is a half message whose transaction is open`
    case 'inDoubt':
      return `${name} is a half message in doubt: it was neither committed nor rolled back`
    case 'rolledBack':
      return `${name} was rolled back`
  }
}

const distanceAsText = (dueMs: number, nowMs: number): string =>
  dueMs >= nowMs ? `in ${spanAsText(dueMs - nowMs)}` : `${spanAsText(nowMs - dueMs)} late`

export function messagesAsText (messages: readonly DelayedMessage[], nowMs: number): string {
  return tableText(messages, {
    id: ({ id }) => id ?? unknown,
    ...messages.some(({ ownId }) => ownId !== null) && { name: ({ ownId }) => ownId ?? '' },
    due: ({ due }) => due?.toISOString() ?? unknown,
    '': ({ due }) => due === null ? '' : distanceAsText(due.getTime(), nowMs),
    size: ({ bytes }) => formatBytes(bytes),
    conditions: conditionsAsText
  }, ['conditions'])
}

function conditionsAsText ({ state, priority, cancels, releases, awaitsTransaction }: DelayedMessage): string {
  return [
    state === 'held' && 'held, expires when due',
    priority !== undefined && `priority ${priority}`,
    cancels !== undefined && `cancels ${cancels}`,
    releases !== undefined && `releases ${releases}`,
    awaitsTransaction === true && 'waits for a transaction'
  ].filter(text => text !== false).join('; ')
}

const countHead = ['waiting', 'size', 'next due', 'delivered', 'cancelled', 'failed']

export function partitionsAsText (partitions: readonly PartitionTotals[], nowMs: number): string {
  const table = new Table(['partition', ...countHead])
  for (const totals of partitions) table.push([totals.partition, ...countsOf([totals], nowMs)])
  if (partitions.length > 1) table.push(['all', ...countsOf(partitions, nowMs)])
  return table.toString()
}

export function topicsAsText (
  topics: ReadonlyArray<{ readonly topic: string, readonly partitions: readonly PartitionTotals[] }>,
  nowMs: number
): string {
  const table = new Table(['topic', ...countHead])
  for (const { topic, partitions } of topics) table.push([topic, ...countsOf(partitions, nowMs)])
  return table.toString()
}

function countsOf (partitions: readonly PartitionTotals[], nowMs: number): Array<string | number> {
  const sum = (count: (totals: PartitionTotals) => number): number =>
    partitions.reduce((sum, totals) => sum + count(totals), 0)
  const nextDueMs = partitions.reduce(
    (next, { nextDueMs }) => nextDueMs < 0 ? next : Math.min(next, nextDueMs),
    Infinity
  )
  return [
    sum(({ pending }) => pending),
    formatBytes(sum(({ pendingBytes }) => pendingBytes)),
    nextDueMs === Infinity ? unknown : distanceAsText(nextDueMs, nowMs),
    sum(({ delivered }) => delivered),
    sum(({ cancelled }) => cancelled),
    sum(({ failed }) => failed)
  ]
}

/** The reasons why a query does not return the key, value and headers of a pending message. */
const contentErrors: Readonly<Record<string, string>> = {
  TOPIC_AUTHORIZATION_FAILED: 'that needs Read on the topic',
  KAFKA_STORAGE_ERROR: 'the broker cannot read them from its disk'
}

export const contentErrorText = (code: string): string =>
  `the key and value are not shown, because ${contentErrors[code] ?? `the broker responded with ${code}`}`
