/**
 * With `--backups`, the product's backup code copies one, three or four brokers for 3 to 5 s, during three faults and,
 * in half of the seeds, moves of replicas. Runs extend earlier backups, overlap, prune, stand still between the steps
 * of a cut, and are killed. Requests to the store fail, hang, repeat or take effect late. The store's clock advances by
 * a day between rounds of runs, so that pruning removes chunks.
 *
 * The load makes a bad cut visible. Each transaction writes to two partitions and commits an offset, and other clients
 * write a message before they commit an offset or delete a job. Each seed adds one of compaction, delayed messages with
 * retention, DeleteRecords, consumer groups and workflows.
 *
 * Every backup is compared with the committed logs when its manifest arrives. One of them is then restored into a
 * cluster of another size, whose founders crash while they write, or name different backups at first. A fifth of the
 * seeds restore a salvage of all disks, or of at most half of them, instead. The new cluster inherits the original logs
 * up to the cut as its history, so the invariants of logs and responses apply to it too.
 *
 * A salvage that lacks some disks need not keep transactions whole or progress behind data. The soak ends with counts
 * of backups, repeated cuts, crashes and checked items, which show what its seeds have reached.
 */
import type { RandomSource } from '../../../src/base/prng.ts'
import { compactedShapeOf } from '../compaction-shape.ts'
import { faultKindOf } from '../nemesis.ts'
import { delays, jobs, producers } from '../scenarios/clients.ts'
import { shapeOfScenario } from '../scenarios/scenario.ts'
import type { Shape } from '../swarm.ts'
import { drawWorkflows } from '../workflow-shape.ts'
import type { World } from '../world.ts'
import type { RunPlan } from './backup-run.ts'
import type { PipelineName } from './backups.ts'
import type { StoreWeather } from './faulty-store.ts'

export interface BackupsShape {
  /** The runs of a round overlap. The next round begins when they have ended, and a day later by the store's clock. */
  readonly rounds: ReadonlyArray<readonly RunPlan[]>
  readonly store: StoreWeather
  readonly chunkBytes: number
  /** How long a hold lasts without renewal. */
  readonly holdMs: number
  readonly pipelines: readonly PipelineName[]
  /** The mean time between two pieces of work of a pipeline. */
  readonly pauseMs: number
  /** Whether the only broker loses its unsynced writes after the first round, although it has committed them. */
  readonly losesWrites?: boolean
  /** Whose folders are salvaged and restored, in place of one of the backups. */
  readonly survivors?: 'all' | 'minority' | undefined
  /** The size of the restored cluster. */
  readonly founders: number
  /** How often a founder is killed or loses its power during its start. */
  readonly crashes: number
  /** Whether the last founder names another backup at first. */
  readonly mixesUp: boolean
}

const pickerOf = (random: RandomSource) => <const T>(...items: readonly T[]): T =>
  items[Math.floor(random.next() * items.length)]!

export function backupShapeOf (world: World): Shape {
  const random = world.random('backup-shape')
  const pick = pickerOf(random)
  const brokers = pick(1, 1, 1, 3, 3, 3, 4)
  const apart = brokers === 1
  const faults = [
    pick('crash', 'kill', 'stop', 'stop'),
    apart ? 'clients-cut-off' : pick('isolated', 'isolated', 'mute', 'deaf', 'split', 'pause', 'clients-cut-off'),
    pick('failed-sync', 'failed-io', 'full-disk', 'slow-disk', 'stalled-disk', 'clock-step', 'clock-drift')
  ]
  const compaction = {
    ...compactedShapeOf(world).compaction!,
    transactionalIds: pick(0, 1),
    readPauseMs: 1000,
    deleteRetentionMs: 0,
    dirtyRatioMin: 0,
    lagMsMin: 0,
    lagMsMax: 200
  }
  const retention = pick(undefined, { name: 'retention.bytes', value: '1024' }, { name: 'retention.ms', value: '1000' })
  // One feature at a time, beside the pipelines, keeps a seed short.
  const common: Array<Partial<Shape>> = [
    // A partition needs several rounds until it purges tombstones.
    { compaction, faultsMs: 4500 },
    { delays: { ...delays, producers: [true], requesters: 1, pauseMs: 250, retention } }
  ]
  const feature = pick<Partial<Shape>>(
    ...common,
    ...common,
    ...common,
    { prunePauseMs: 80, deduplicated: pick(true, false), producers: producers(1, 300) },
    { groups: { groups: 1, members: 2, pauseMs: 400, restless: true }, jobs: { ...jobs, workers: 1, pauseMs: 400 } },
    { workflows: drawWorkflows(random, 500) }
  )
  const shape: Partial<Shape> = {
    brokers,
    apart,
    replicas: apart ? 1 : pick(1, 2, 3, 3),
    isBrief: true,
    faultsMs: 3000,
    faultMsMax: 1500,
    faults: faults.map(faultKindOf),
    faultCount: faults.length,
    internalPartitions: apart ? 2 : pick(1, 1, 1, 2),
    snapshotBytesMin: pick(2048, 256 << 10),
    config: { logSegmentBytes: pick(2048, 4096, 8192), raftHeartbeatRtt: 4, raftCheckQuorum: pick(true, true, false) },
    diskMs: pick(0.1, 1),
    changePauseMs: pick(Infinity, 1500),
    producers: [],
    consumers: 0,
    ...feature,
    backups: drawBackups(random, brokers, feature)
  }
  return shapeOfScenario({ shape })
}

function drawBackups (random: RandomSource, brokers: number, { compaction, workflows }: Partial<Shape>): BackupsShape {
  const pick = pickerOf(random)
  const drawRun = (): RunPlan => ({
    afterMs: Math.floor(700 * random.next()),
    lagMs: pick(0, 0, 10, 40),
    full: random.next() < 0.15,
    keep: pick(undefined, 1, 2, 2),
    requestsMax: random.next() < 0.25 ? Math.floor(100 * random.next()) : undefined,
    stall: random.next() < 0.3
      ? {
        before: pick('hold', 'mark', 'mark groups', 'mark data', 'confirm', 'manifest'),
        ms: pick(200, 200, 600, 1600)
      }
      : undefined
  })
  return {
    rounds: Array.from({ length: 5 }, () => Array.from({ length: pick(1, 1, 2) }, drawRun)),
    store: { latencyMs: pick(1, 5), faultShare: pick(0, 0.01, 0.03) },
    chunkBytes: pick(512, 2048, 16_384),
    holdMs: pick(1000, 6000),
    pipelines: [
      'relay',
      // The invariants of workflows expect a result from every job.
      ...workflows === undefined ? ['worker'] as const : [],
      pick('transfers-1', 'transfers-2'),
      pick('transfers-1', 'transfers-2', 'reminders'),
      ...pick([], [], ['slow-key'])
    ],
    pauseMs: compaction === undefined ? pick(150, 300) : 500,
    founders: pick(...[1, 1, 1, 1, 1, 2, 2, 2, 3, 3, 4].filter(count => count !== brokers)),
    crashes: pick(0, 1, 2),
    mixesUp: random.next() < 0.15,
    survivors: random.next() < 0.2 ? pick('all', brokers === 1 ? 'all' : 'minority') : undefined
  }
}
