/**
 * `consume --group` continues at a consumer group's committed offsets, and commits what it has printed. It joins the
 * group only with --follow, because a member cannot tell when it has read everything.
 */
import { GroupAdmin } from '../../client/admin/group-admin.ts'
import type { Cluster } from '../../client/cluster/cluster.ts'
import { fetchPartition } from '../../client/cluster/wire.ts'
import type { NextOffset } from '../../client/consumer/consumed-message.ts'
import { retrying } from '../../client/deadlines.ts'
import { check } from '../../client/errors/broker-error.ts'
import { FetchedEpochs } from '../../client/reader/fetched-epochs.ts'
import { lossError } from '../../client/reader/partition-fetcher.ts'
import type { ReadPosition } from '../../client/reader/topic-reader.ts'
import { RingMQ } from '../../client/ringmq.ts'
import { contentOf } from '../../console/schemas/wire.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import { requireTopic, type Session } from '../client-session.ts'
import { CliError, exitCode, usageError } from '../failure.ts'
import { printNote } from '../terminal/output.ts'
import { isStdoutClosed } from '../terminal/stdout.ts'
import { onStopSignal } from '../terminal/stop-signal.ts'
import { type ConsumeFlags, parseIsolation } from './consume-range.ts'
import type { MessageDecoder } from './message-decoder.ts'
import type { MessagePrinter } from './message-printer.ts'

export function checkGroupFlags (flags: ConsumeFlags): void {
  const other = (['from', 'offset', 'key', 'partition', 'until'] as const).find(name => flags[name] !== undefined)
  if (other !== undefined) throw usageError(`--group and --${other} exclude each other`)
}

const needsConsumerGroup = (group: string): CliError =>
  new CliError(`${group} is a share group; --group needs a consumer group`, exitCode.rejected)

/** Returns the read positions advanced to the group's committed offsets, and a function that commits an offset. */
export async function resumeGroup ({ config, cluster }: Session, group: string, positions: readonly ReadPosition[]) {
  const { topic } = config
  const admin = new GroupAdmin(cluster)
  const { state = 'Empty', type } = await admin.find(group) ?? {}
  if (type === 'share') throw needsConsumerGroup(group)
  if (state !== 'Empty') {
    throw new CliError(`group ${group} has members; add --follow to join them`, exitCode.rejected)
  }
  const epochs = new FetchedEpochs()
  const committed = (await admin.offsets(group, type, epochs)).filter(one => one.topic === topic)
  const offsets = new Map(committed.map(next => [next.partition, next]))
  const starts: NextOffset[] = []
  for (const { partition, offset: start, end } of positions) {
    const next = offsets.get(partition)
    if (next !== undefined) {
      if (next.offset < start) printNote(`warning: ${lossError(next, start - next.offset).message}`)
      else if (!await isLost(cluster, next, epochs.before(next, next.offset), end)) continue
      else printNote(`warning: partition ${partition} has lost messages that the group had read, so it is read anew`)
      epochs.forget(next)
      offsets.delete(partition)
    }
    starts.push({ topic, partition, offset: start })
  }
  // Brokers report deleted messages only in the partitions in which this group has an offset.
  if (starts.length > 0) await admin.commit(group, starts)
  return {
    epochs,
    positions: positions.map(one => ({ ...one, offset: offsets.get(one.partition)?.offset ?? one.offset })),
    commit: async (partition: number, offset: number) =>
      await admin.commit(group, [{ topic, partition, offset }], type, epochs)
  }
}

/** Whether the partition has lost the messages before a committed offset, so that new ones get their offsets. */
async function isLost (cluster: Cluster, next: NextOffset, epoch: number, end: number): Promise<boolean> {
  const { topic, partition, offset } = next
  if (epoch < 0 && offset <= end) return false
  return await retrying(cluster.timeoutMs, async () => {
    const leader = (await cluster.topics([topic]))[0]!.partitions[partition]?.leader ?? -1
    if (leader < 0) check(ErrorCode.LEADER_NOT_AVAILABLE)
    const limits = { maxWaitMs: 0, maxBytes: 1, partitionMaxBytes: 1 }
    const { errorCode, sharedEnd } = await fetchPartition(await cluster.to(leader), topic, { ...next, epoch }, limits)
    if (errorCode === ErrorCode.OFFSET_OUT_OF_RANGE) return offset > (sharedEnd < 0 ? end : sharedEnd)
    check(errorCode)
    return false
  })
}

export async function followAsMember (
  session: Session,
  flags: ConsumeFlags,
  printer: MessagePrinter,
  decoder?: MessageDecoder
): Promise<void> {
  const group = flags.group!
  // If the check fails, the consumer reports the cause or waits out the outage.
  const kind = await new GroupAdmin(session.cluster).kindOf(group).catch(() => undefined)
  if (kind === 'share') throw needsConsumerGroup(group)
  const stop = new AbortController()
  const consumer = RingMQ.on(session.cluster).consumer({
    group,
    topics: [requireTopic(session.config)],
    isolation: parseIsolation(flags),
    commit: 'manual'
  })
  const allowSignals = onStopSignal(() => stop.abort())
  await consumer.run(async (messages, { commit }) => {
    const lastPrinted = new Map<number, typeof messages[number]>()
    for (const message of messages.slice(0, printer.remaining)) {
      const received = { ...message, ...contentOf(message) }
      const decoded = decoder && await decoder.decodeForGroup(received)
      if (decoder?.failure !== undefined) break
      printer.print(message.partition, received, decoded)
      lastPrinted.set(message.partition, message)
      if (printer.isFull) await printer.flush()
    }
    await printer.flush()
    if (!isStdoutClosed()) {
      for (const last of lastPrinted.values()) await commit(last)
    }
    if (printer.remaining === 0 || decoder?.failure !== undefined) stop.abort()
  }, { signal: stop.signal }).finally(allowSignals)
  if (decoder?.failure !== undefined) throw decoder.failure
}
