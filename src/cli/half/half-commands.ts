/** Implements `half list`, `commit` and `rollback`. A half message stays invisible until it is committed. */
import { systemClock } from '../../base/clock.ts'
import { formatBytes } from '../../base/text/units.ts'
import type { DelayedMessage } from '../../client/delayed/delayed-message.ts'
import { isDenial } from '../../client/errors/broker-error.ts'
import { type HalfMessage, listHalves } from '../../client/half/half-list.ts'
import { parseMessageId } from '../../client/delayed/message-id.ts'
import { clientOn } from '../../client/open-client.ts'
import type { Decision } from '../../client/half/transaction-state.ts'
import type { ClientFlags, Session } from '../client-session.ts'
import { allChanges } from '../delay/all-changes.ts'
import { messageAsText } from '../delay/delay-view.ts'
import { CliError, exitCode, usageError } from '../failure.ts'
import { printJson, printLine, printNote } from '../terminal/output.ts'
import { plural, Table } from '../terminal/table.ts'
import { spanAsText } from '../terminal/times.ts'

export interface HalfFlags extends ClientFlags {
  readonly all?: boolean
}

const defaultCount = 100

export async function listHalfMessages ({ cluster, config }: Session, { all = false, json }: HalfFlags): Promise<void> {
  const count = config.count < 0 ? defaultCount : config.count
  const topics = config.topic === ''
    ? await cluster.userTopics()
    : await cluster.topics([config.topic])
  const { router } = clientOn(cluster)
  const found: HalfMessage[] = []
  let [isMore, unread] = [false, 0]
  for (const topic of topics.sort((a, b) => a.name < b.name ? -1 : 1)) {
    try {
      for await (const message of listHalves(router, { ...topic, bytesMax: 0 }, !all)) {
        isMore = found.length === count
        if (isMore) break
        found.push(message)
      }
    } catch (error) {
      if (config.topic !== '' || !isDenial(error)) throw error
      unread++
    }
    if (isMore) break
  }
  if (json === true) printJson(found)
  else if (found.length === 0) {
    printLine(
      all
        ? 'no half message waits for a decision'
        : 'no half message is in doubt; --all also lists those that are still being checked'
    )
  } else console.log(asText(found, systemClock.wallMs()))
  if (unread > 0) printNote(`note: this leaves out ${plural(unread, 'topic')} that the client may not read`)
  if (isMore) printNote('there are more; see them with --count N')
}

function asText (messages: readonly HalfMessage[], nowMs: number): string {
  const table = new Table(['id', 'topic', 'group', 'transaction', 'state', 'checks', 'size'])
  for (const { id, topic, group, transactionId, state, due, checks, bytes } of messages) {
    const ms = nowMs - due.getTime()
    const since = state === 'inDoubt'
      ? `in doubt for ${spanAsText(Math.max(0, ms))}`
      : ms < 0
      ? `next check in ${spanAsText(-ms)}`
      : `no producer for ${spanAsText(ms)}`
    table.push([id, topic, group, transactionId, since, checks, formatBytes(bytes)])
  }
  return table.toString()
}

/** Commits or rolls back prepared messages. Throws a CliError if some are unknown or were decided the other way. */
export async function decideHalfMessages (
  { cluster }: Session,
  { json }: HalfFlags,
  decision: Decision,
  ids: readonly string[]
): Promise<void> {
  const wrong = ids.find(id => parseMessageId(id) === undefined)
  if (wrong !== undefined) throw usageError(`${JSON.stringify(wrong)} is not a half message id like 4f1c22ab-0-17`)
  // Contact the cluster first, so that an unreachable one is reported at once rather than after all retries.
  await cluster.brokers()
  const { transactions } = clientOn(cluster)
  const decided = await allChanges(ids.map(id => transactions.decide(id, decision)), json)
  const isDone = ({ state }: DelayedMessage): boolean => state === (decision === 'commit' ? 'delivered' : 'rolledBack')
  const lines = (messages: readonly DelayedMessage[]): string[] =>
    messages.map(message => messageAsText(message, systemClock.wallMs()))
  if (json === true) printJson(decided)
  else for (const line of lines(decided.filter(isDone))) printLine(line)
  const left = decided.filter(message => !isDone(message))
  if (left.length > 0) {
    throw new CliError(
      `${plural(left.length, 'message')} cannot be ${decision === 'commit' ? 'committed' : 'rolled back'}: ${
        lines(left).join('; ')
      }`,
      exitCode.rejected
    )
  }
}
