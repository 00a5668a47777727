/**
 * A short shape with a tiered topic. Its transactions and its share group are those of the groups' shape.
 *
 * With `--archive`, one or three brokers run the real archive service on a simulated store, with chunks of at most 1 KB
 * and a cache for two of them. The store goes down, hangs, refuses or drops writes, changes bytes, and hides objects.
 * The brokers meet power losses in every flush mode, full disks and wrong clocks. Replicas move between brokers and
 * threads, lose their folder, or get a new broker.
 *
 * For 6 s, clients write plain, transactional and delayed messages, rewind at both isolation levels, and search by
 * time. A share group begins in the archive. An operator enables tiering late, pauses and disables it, deletes records,
 * and recreates a topic. The soak counts the uploads, local deletions, cold reads, expired extents and removed objects.
 *
 * `ColdEqualsLocal` and the other invariants of responses judge the reads. The scenarios in
 * `test/sim/scenarios/archive.ts` replay faults that were reported against other brokers.
 */
import type { StoreWeather } from '../backups/faulty-store.ts'
import { storeFaultNames } from '../faults/store-faults.ts'
import { amidMoves } from '../faults/thread-faults.ts'
import { groupConfig, plainLoad, plainShare } from '../groups/group-shape.ts'
import { faultKindOf } from '../nemesis.ts'
import { shapeOfScenario } from '../scenarios/scenario.ts'
import type { Shape } from '../swarm.ts'
import { twoThreads } from '../threads/thread-shape.ts'
import type { World } from '../world.ts'
import { bucketUrl } from './bucket.ts'
import type { Settings, TieredTopic } from './tiered-topic.ts'

/** What the operator does again and again. `recreate` deletes a second tiered topic, and creates it anew. */
export type Change = 'pause' | 'disable' | 'delete-records' | 'recreate'

export interface ArchiveShape {
  readonly store: StoreWeather
  /** The deadline of a request to the store. */
  readonly requestMs: number
  readonly chunkBytes: number
  readonly uploadBytes: number
  /** Whether a small archive already extends its last extent. */
  readonly extendsExtents: boolean
  /** Those that the topic is created with. If they leave tiering off, the operator turns it on later. */
  readonly settings: Settings
  /** The mean pause of the writer and of the readers. */
  readonly pauseMs: number
  readonly changes: readonly Change[]
  /** A scenario's own sequence of requests and faults, which replaces the writer, the readers and the operator. */
  readonly drill?: (topic: TieredTopic) => Promise<void>
}

export const archiveConfig = {
  ...groupConfig,
  archiveStore: bucketUrl,
  archiveGraceMs: 0,
  logRetentionMs: -1,
  logClockJumpWaitMs: 1000
}

export function archiveShapeOf (world: World): Shape {
  const random = world.random('archive-shape')
  const pick = <const T>(...items: readonly T[]): T => items[Math.floor(random.next() * items.length)]!
  const oneIn = (count: number): boolean => random.next() * count < 1
  const apart = oneIn(2)
  const flush = pick('always', 'always', 'always', 'interval', 'os')
  const isSynced = flush === 'always'
  // The coordinators and the delayed messages promise nothing if the only replica loses its tail.
  const keepsCommits = isSynced || !apart
  const loss = apart ? 'none' : pick('none', 'none', 'moves', 'moves', isSynced ? 'folder' : 'none', 'broker')
  const hasThreads = oneIn(6)
  const faults = [
    loss === 'folder' ? 'lost-folder' : pick('crash', 'crash', isSynced ? 'stop' : 'crash', 'kill'),
    apart ? pick('crash', 'pause') : pick('isolated', 'mute', 'deaf', 'pause', 'lost-raft-messages', 'kill'),
    pick('full-disk', 'full-disk', 'slow-disk', 'stalled-disk', ...isSynced ? ['failed-io', 'failed-sync'] : []),
    ...!apart && isSynced && loss === 'none' && oneIn(2) ? ['blackout'] : [],
    // A single broker that starts with a later date has no reason to doubt it.
    ...oneIn(6) ? [pick('clock-behind', apart ? 'clock-behind' : 'clock-ahead')] : [],
    ...Array.from({ length: pick(1, 4, 8) }, () => pick(...storeFaultNames))
  ].map(faultKindOf)
  return shapeOfScenario({
    shape: {
      apart,
      // A fourth broker takes the name of a founder after the faults, with an empty disk.
      brokers: apart ? 1 : loss === 'broker' ? 4 : 3,
      founders: apart ? 1 : 3,
      replicas: apart ? 1 : loss === 'moves' && isSynced ? pick(1, 3) : 3,
      partitions: pick(1, 1, apart ? 3 : 1, 2),
      flush,
      isBrief: true,
      faultsMs: 6000,
      faultMsMax: apart ? 2000 : 3000,
      faults: hasThreads ? faults.map(amidMoves) : faults,
      faultCount: faults.length,
      ...hasThreads && { threads: { ...twoThreads, movePauseMs: 400 } },
      config: {
        ...archiveConfig,
        archiveGraceMs: pick<number | ''>(0, 0, '', 2000),
        logSegmentBytes: pick(1024, 4096),
        enableFollowerRead: oneIn(2)
      },
      diskMs: pick(0.1, 1),
      changePauseMs: loss === 'moves' ? 800 : Infinity,
      groupProtocols: {
        ...plainLoad,
        transactionPauseMs: keepsCommits && oneIn(2) ? 500 : Infinity,
        delayedShare: keepsCommits && oneIn(4) ? 0.3 : 0,
        share: keepsCommits && oneIn(4)
          ? { ...plainShare, isOrdered: oneIn(2), lockMs: 1000, failingShare: 0.1, consumers: 1 }
          : undefined
      },
      archive: {
        store: { latencyMs: pick(1, 10, 40), faultShare: pick(0, 0, 0.05) },
        requestMs: 800,
        chunkBytes: pick(300, 1000),
        uploadBytes: pick(1500, 1 << 20),
        extendsExtents: oneIn(2),
        settings: {
          'remote.storage.enable': !oneIn(4),
          'segment.ms': pick(400, 1500),
          ...pick<Settings>({ 'local.retention.ms': pick(1, 700) }, { 'local.retention.bytes': pick(1, 1500) }),
          ...pick<Settings>({}, {}, { 'retention.ms': pick(2500, 5000) }, { 'retention.bytes': pick(3000, 6000) })
        },
        pauseMs: pick(100, 200),
        changes: (['pause', 'disable', 'delete-records', 'recreate'] as const).filter(() => oneIn(4))
      }
    }
  })
}
