/** The journals of a run: their limits, a count of their work, and a short shape that concentrates on them. */
import { blockBytes } from '../../src/storage/log/journal/journal-format.ts'
import { Journal } from '../../src/storage/log/journal/journal.ts'
import { journalTuning } from '../../src/storage/log/journal/thread-journals.ts'
import { FaultyDisk, OpenFaultyFile } from '../storage/disk/faulty-disk.ts'
import { override } from './mutations/mutation.ts'
import { faultKindOf } from './nemesis.ts'
import { type Shape, shapeOf } from './swarm.ts'
import { adjust, undoAll } from './undo.ts'
import type { World } from './world.ts'

/** The groups that journals took, their reused files and failures, and the files that were replayed and cut back. */
export type JournalCounts = [groups: number, reuses: number, failures: number, reads: number, cuts: number]

export function journalLine ([groups, reuses, failures, reads, cuts]: JournalCounts): string {
  return `${groups} journaled groups, ${reuses} reused files, ${cuts} grown files cut back, ` +
    `${failures} failed journals, ${reads} files replayed`
}

/**
 * Lowers the limits so that a few batches fill a journal, and counts into `counts`.
 * @param isEager  whether logs use a journal even if they hardly ever sync at the same time
 * @returns how to undo it
 */
export function tuneJournals (world: World, counts: JournalCounts, isEager: boolean): () => void {
  const random = world.random('journal-pace')
  const pick = (...items: readonly number[]): number => items[Math.floor(random.next() * items.length)]!
  const fileBytes = pick(8192, 16_384, 65_536)
  const eager = isEager ? { logsMin: pick(1, 1, 2), groupsBeforeMarker: pick(1, 1, 3) } : {}
  const fileBlocks = fileBytes / blockBytes
  return undoAll(
    adjust(journalTuning, {
      fileBytes,
      ...eager,
      idleTicks: pick(1, 5),
      unusedTicks: pick(0, 1, 60, 60),
      retryTicks: 1
    }),
    adjust(journalTuning, {
      burstRecordsMax: pick(0, 1, 1, 3) * fileBlocks,
      recordBytes: pick(blockBytes, fileBytes),
      groupBytes: pick(512, 65_536, 65_536),
      crowdLogsMin: 2,
      groupsBeforeLeaving: pick(0, 1, 8),
      deferredGroupBytes: pick(16_384, 100),
      reservedBytes: pick(1024, 8192)
    }),
    override(Journal.prototype, 'add', add =>
      function (this: Journal, ...group) {
        const isTaken = add.apply(this, group)
        if (isTaken) counts[0]++
        return isTaken
      }),
    override(FaultyDisk.prototype, 'rename', rename =>
      function (this: FaultyDisk, from, to) {
        if (to.includes('/journal-')) counts[1]++
        return rename.call(this, from, to)
      }),
    override(OpenFaultyFile.prototype, 'truncate', truncate =>
      function (this: OpenFaultyFile, size) {
        if (this.path.includes('/journal-')) counts[4]++
        return truncate.call(this, size)
      }),
    override(Journal.prototype, 'fail', fail =>
      function (this: Journal, error) {
        if (!this.hasEnded) counts[2]++
        fail.call(this, error)
      }),
    override(FaultyDisk.prototype, 'open', open =>
      function (this: FaultyDisk, path, mode) {
        if (mode === 'read' && path.includes('/journal-')) counts[3]++
        return open.call(this, path, mode)
      })
  )
}

/** The share of these seeds that keep their groups, delays, jobs and transactions, which cost several times more. */
const featuresShare = 0.1
/** The share of clusters, whose leaders truncate. The other seeds have one broker, which costs a third. */
const clusterShare = 0.15

/** Several synced partitions on each broker, for a few seconds of power losses, failed syncs and other disk faults. */
export function journalShapeOf (world: World): Shape {
  const random = world.random('journal')
  const pick = <T>(...items: readonly T[]): T => items[Math.floor(random.next() * items.length)]!
  const shape = shapeOf(world)
  const apart = random.next() >= clusterShare
  const replicas = apart ? 1 : pick(2, 3, 3)
  const others = [
    'kill',
    'kill',
    'dying-disk',
    'failed-io',
    'full-disk',
    'stop',
    'slow-disk',
    'write-errors',
    'dropped-pages'
  ]
  const kinds = ['crash', 'failed-sync', pick(...others), pick(...others, ...apart ? [] : ['pause', 'pause'])]
  const features = random.next() < featuresShare
    ? {}
    : {
      groups: undefined,
      delays: undefined,
      jobs: undefined,
      transactions: undefined,
      workflows: undefined,
      ordered: false
    }
  return {
    ...shape,
    ...features,
    faultsMs: 4000,
    faultMsMax: 600,
    healMs: 0,
    operationsMin: 0,
    ages: false,
    apart,
    brokers: apart ? 1 : 3,
    replicas,
    insyncMin: Math.min(shape.insyncMin, replicas),
    partitions: pick(3, 4),
    internalPartitions: 1,
    flush: 'always',
    config: { ...shape.config, logFlush: 'always', logSegmentBytes: pick(2048, 8192, 32_768) },
    faults: [...new Set(kinds)].map(faultKindOf),
    faultCount: 5,
    producers: shape.producers.slice(0, 2).map(producer => ({ ...producer, pauseMs: apart ? 30 : 60 })),
    consumers: 0,
    changePauseMs: apart ? Infinity : pick(Infinity, Infinity, 1000),
    settingsPauseMs: Infinity,
    leadersStay: false
  }
}
