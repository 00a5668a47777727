/**
 * ArchiveComesToRest: after the faults and the last write, all messages are uploaded, files, extents and objects obey
 * their limits, and neither the store nor the logs get anything more.
 *
 * An object may remain if a listing has omitted it, or if it arrived after the start had passed it.
 */
import { sizeOf } from '../../../src/storage/objects/objects.ts'
import { endInName } from '../../../src/protocol/domain/archive.ts'
import { offsetOfName } from '../../../src/storage/log/segments/segment.ts'
import type { ReplicaView } from '../group-view.ts'
import { visibleIn } from '../offset-view.ts'
import type { ArchiveJudge } from './archive-judge.ts'
import { secondClearingMs } from './archive-tuning.ts'
import { placeOf } from './bucket.ts'
import type { History } from './history.ts'
import { runningReplicas, type TieredTopic } from './tiered-topic.ts'

const restMsMax = 30_000
/** Deletions wait after a jump of the clock. */
const clockJumpMs = 150_000
/** Longer than a segment stays open, and than the pause before a retry. */
const quietMs = 2500
const stepMs = 500

/** @throws Violation */
export function awaitRest (topic: TieredTopic): void {
  const { stage: { world, partitions, nemesis }, judge } = topic
  const hasJumped = nemesis.counts.has('clock-ahead') || nemesis.counts.has('clock-behind')
  const untilMs = world.nowMs + restMsMax + (hasJumped ? clockJumpMs : 0)
  const histories = partitions.map(index => topic.historyOf(index))
  for (let [ends, grownMs] = ['', 0];; world.run(world.nowMs + stepMs)) {
    resumeRemoval(judge)
    const endsNow = String(histories.map(({ group }) => group.committedEnd))
    if (endsNow !== ends) [ends, grownMs] = [endsNow, world.nowMs]
    const { atMs, what } = judge.bucket.lastRequest
    const problem = histories.map(history => excessOf(topic, history)).find(Boolean) ?? leftoverOf(judge) ??
      (world.nowMs < atMs + quietMs ? `the store still gets requests, such as ${what}` : undefined) ??
      (world.nowMs < grownMs + quietMs ? `the logs still grow, to ${ends}` : undefined)
    if (problem === undefined) return
    if (world.nowMs > untilMs) world.violate('ArchiveComesToRest', problem)
  }
}

/** Uploads beyond a lost tail suspend removal, which the operator then resumes. No other suspension is excused. */
function resumeRemoval ({ bucket: { objects }, histories }: ArchiveJudge): void {
  for (const [name, object] of objects) {
    const [, topicId, partition] = /(\w+)-\d+\/(\d+)\/foreign-\d+\.mark$/.exec(name) ?? []
    if (histories.get(`${topicId}-${partition}`)?.hasLostTail) objects.set(name.replace('foreign', 'accepted'), object)
  }
}

function excessOf (topic: TieredTopic, { group, rows: extents, topic: facts }: History): string | undefined {
  // A segment without messages stays open unless a limit demands its removal, and only closed ones are uploaded.
  const closedEnd = runningReplicas(group).find(({ role }) => role === 'leader')?.log.closedEnd ?? Infinity
  const waiting = visibleIn(group, Math.max(extents.at(-1)?.end ?? 0, group.removedEnd), Infinity)
    .find(({ base, marker }) => marker === undefined || base < closedEnd)
  if (waiting !== undefined) return `${group.name}: the batch at ${waiting.base} is not uploaded`
  if (extents.length > 0 && (facts.retentionMs < Infinity || sizeOf(extents.slice(1)) >= facts.retentionBytes)) {
    return `${group.name}: the row ${JSON.stringify(extents[0])} has not expired`
  }
  const replica = runningReplicas(group).find(replica => keepsTooMuch(topic, replica))
  return replica && `${group.name}: broker ${replica.broker} keeps files, and starts at ${replica.log.logStartOffset}`
}

function keepsTooMuch ({ stage: { shape, load, brokers } }: TieredTopic, { group, log, broker }: ReplicaView): boolean {
  const { settings } = shape.archive!
  const bases = [...brokers[broker - 1]!.disk.sizes.keys()].filter(path => path.startsWith(`${log.directory}/0`))
    .flatMap(path => offsetOfName(path.slice(log.directory.length + 1), 'log') ?? []).sort((a, b) => a - b)
  // Waiting messages pin files below the start.
  const [first, second = Infinity] = load.delayedShare > 0 ? log.readableSegments.map(({ base }) => base) : bases
  if ('local.retention.ms' in settings) return visibleIn(group, first!, Infinity).length > 0
  return sizeOf(visibleIn(group, second, Infinity)) >= Number(settings['local.retention.bytes'])
}

/** An object may remain if a listing has left it out, or if it arrived after the last reason to look for it. */
function leftoverOf ({ bucket, histories, grace }: ArchiveJudge): string | undefined {
  if (grace.ms === Infinity) return undefined
  for (const name of bucket.names.values()) {
    const object = bucket.objects.get(name)
    if (object === undefined || bucket.unlisted.has(name)) continue
    const { topicId, partition, generation, file } = placeOf(name)!
    const { topic, starts } = histories.get(`${topicId}-${partition}`)!
    const isDue = generation < topic.generation
      ? object.modifiedMs < topic.endedMs[generation]! + secondClearingMs
      : starts
        .some(({ offset, wallMs, endsExtent }) => endsExtent && endInName(file) <= offset && object.modifiedMs < wallMs)
    if (isDue) return `${name} is not removed`
  }
  return undefined
}
