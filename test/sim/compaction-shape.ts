/**
 * The shape and the faults of a seed with a compacted topic. That topic takes the place of the seed's other features.
 *
 * With `--compaction`, producers write hot keys and delete cold ones, while cleaners run late, copies stall, and
 * replicas move or lose their log. The invariants use the original committed log as their reference.
 */
import type { Battlefield } from './faults/fault-kind.ts'
import type { GroupView } from './group-view.ts'
import { faultKindOf, type Nemesis } from './nemesis.ts'
import type { SimBroker } from './sim-broker.ts'
import { type Shape, shapeOf } from './swarm.ts'
import type { World } from './world.ts'

/** A compacted topic with one partition, and its clients. */
export interface CompactionShape {
  /** The number of keys that are written again and again. Other keys are written once, and most are then deleted. */
  readonly hotKeys: number
  /** Whether each of the steady producers is idempotent. */
  readonly producers: readonly boolean[]
  readonly transactionalIds: number
  /** The mean time between two requests of a client. */
  readonly pauseMs: number
  /** The mean time between two producers that write a few batches and leave. Infinity if there are none. */
  readonly visitPauseMs: number
  /** The mean time between two fetches of the slow reader. */
  readonly readPauseMs: number
  readonly deleteRetentionMs: number
  readonly dirtyRatioMin: number
  readonly lagMsMin: number
  readonly lagMsMax: number
  /** With a limit, the policy is `compact,delete`. */
  readonly retentionBytes: number | undefined
  /** The number of keys that fit into the map of a round. */
  readonly mapKeysMax: number
  /** The shares of the brokers whose cleaner is late and whose copies stall, for most of the time of the faults. */
  readonly lateShare: number
  readonly stalledShare: number
  /** Whether a replica loses its log once tombstones have been purged. */
  readonly losesLog: boolean
}

export function compactedShapeOf (world: World): Shape {
  const random = world.random('compaction')
  const pick = <T>(...items: readonly T[]): T => items[Math.floor(random.next() * items.length)]!
  const shape = shapeOf(world)
  const { apart, flush, faults } = shape
  const replicas = apart ? 1 : shape.replicas === 2 ? 2 : 3
  // A replica may lose its log only while the other two stay.
  const losesLog = replicas === 3 && flush === 'always' && pick(true, false)
  return {
    ...shape,
    brokers: apart || losesLog ? replicas : 4,
    replicas,
    insyncMin: Math.min(shape.insyncMin, replicas),
    partitions: 1,
    internalPartitions: 1,
    producers: shape.producers.slice(0, 1).map(producer => ({ ...producer, pauseMs: 1000 })),
    consumers: 0,
    operationsMin: 0,
    config: { ...shape.config, logSegmentBytes: pick(1024, 1024, 4096) },
    valueBytesMax: pick(10, 100),
    faults: faults.filter(({ once }) => once !== true),
    changePauseMs: losesLog || apart ? Infinity : pick(1000, 2000),
    settingsPauseMs: Infinity,
    prunePauseMs: Infinity,
    leadersStay: false,
    deduplicated: false,
    ordered: false,
    groups: undefined,
    delays: undefined,
    jobs: undefined,
    transactions: undefined,
    workflows: undefined,
    compaction: {
      hotKeys: pick(1, 3, 10),
      producers: pick([true], [true, false], [true, true]),
      transactionalIds: pick(0, 1, 2),
      pauseMs: pick(150, 300),
      visitPauseMs: pick(Infinity, 1500),
      readPauseMs: pick(50, 200),
      deleteRetentionMs: pick(0, 100, 100, 500, 1500),
      dirtyRatioMin: pick(0, 0, 0.1, 0.5),
      lagMsMin: pick(0, 0, 0, 500),
      lagMsMax: pick(500, 1000),
      retentionBytes: pick(undefined, undefined, undefined, undefined, 4096),
      mapKeysMax: pick(Infinity, Infinity, Infinity, 8),
      lateShare: pick(0, 0.5, 0.5, 0.7),
      stalledShare: pick(0, 1, 1, 1),
      losesLog
    }
  }
}

/** A partition needs about this long until its first purge. */
const preludeMs = 4000

/**
 * Plans the faults of compaction, and lets the partition purge once before the seed's other faults begin. Generations
 * matter only if the leader changes during a copy and one of the leaders has compacted late, so these faults last long.
 */
export function playPrelude (field: Battlefield, nemesis: Nemesis, group: GroupView, shape: Shape): void {
  const { world, brokers, random } = field
  const { lateShare, stalledShare, losesLog } = shape.compaction!
  const between = (from: number, to: number): number =>
    preludeMs + shape.faultsMs * (from + (to - from) * random.next())
  const plan = (fault: string, brokerOf: () => SimBroker, fromMs: number, toMs: number): void => {
    const strength = 1 - random.next() ** 3
    world.plan(fromMs, 'fault', undefined, () => {
      const end = nemesis.strike({ ...field, partition: group.name }, faultKindOf(fault), brokerOf(), strength)
      world.plan(toMs - fromMs, 'fault-over', undefined, end)
    })
  }
  const leader = (): SimBroker => brokers[(group.leaders.get(Math.max(...group.leaders.keys())) ?? 1) - 1]!
  for (const broker of brokers) {
    const lateMs = broker === leader() ? between(0, 0.5) : preludeMs * random.next()
    if (random.next() < lateShare) plan('late-cleaner', () => broker, lateMs, between(0.6, 1))
    if (random.next() < stalledShare) plan('stalled-copy', () => broker, 0, between(0.9, 1))
  }
  if (losesLog) {
    const [lostMs, stopMs] = [between(0.1, 0.3), between(0.5, 0.8)]
    plan('lost-folder', () => brokers[Math.floor(random.next() * brokers.length)]!, lostMs, lostMs + 100)
    plan('stop', leader, stopMs, stopMs + 100)
  }
  world.run(world.nowMs + preludeMs)
}
