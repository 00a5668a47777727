/**
 * A short shape in which every seed has schedules, conditions and flows, on three brokers whose leaders change often.
 * Everything else is left out or slowed down, so that thousands of seeds take minutes.
 *
 * With `--workflows`, three synced brokers use all of those features at once, through four or five faults in 2.5 s, and
 * with different zone tables.
 */
import { compactedShapeOf } from './compaction-shape.ts'
import { faultKindOf } from './nemesis.ts'
import { type Shape, shapeOf } from './swarm.ts'
import { drawWorkflows } from './workflow-shape.ts'
import type { World } from './world.ts'

/** The shares of these seeds with consumer groups, and with a compacted topic. Both cost several times more. */
const groupsShare = 0.03
const compactionShare = 0.01
/** The share with a date that is wrong by hours, after which brokers may need two minutes. */
const wrongDateShare = 0.02
const keyLimitsShare = 0.5

export function denseShapeOf (world: World): Shape {
  const random = world.random('dense')
  const pick = <T>(...items: readonly T[]): T => items[Math.floor(random.next() * items.length)]!
  const shape = shapeOf(world)
  const kinds = [
    pick('crash', 'crash', 'kill', 'blackout'),
    pick('isolated', 'isolated', 'mute', 'deaf', 'split', 'link-cut', 'pause'),
    pick('failed-sync', 'dying-disk', 'failed-io', 'full-disk', 'slow-disk', 'stalled-disk'),
    random.next() < wrongDateShare ? pick('wrong-date', 'clock-jump') : pick('clock-step', 'clock-step', 'clock-drift'),
    ...random.next() < 0.4 ? ['stop'] : []
  ]
  const compaction = random.next() < compactionShare ? compactedShapeOf(world).compaction : undefined
  return {
    ...shape,
    faultsMs: 2500,
    faultMsMax: 1000,
    healMs: 0,
    operationsMin: 0,
    isBrief: true,
    ages: false,
    apart: false,
    brokers: 3,
    replicas: 3,
    insyncMin: pick(1, 2),
    partitions: 1,
    internalPartitions: 1,
    pingMs: 250,
    flush: 'always',
    config: {
      ...shape.config,
      logFlush: 'always',
      logSegmentBytes: pick(4096, 4096, 8192),
      raftRttMs: 50,
      raftHeartbeatRtt: 4
    },
    weather: { latencyMs: shape.weather.latencyMs, loses: 0, doubles: 0, delays: 0 },
    faults: kinds.map(faultKindOf),
    faultCount: kinds.length,
    producers: [],
    consumers: 0,
    changePauseMs: Infinity,
    settingsPauseMs: Infinity,
    prunePauseMs: Infinity,
    leadersStay: false,
    deduplicated: false,
    ordered: false,
    groups: random.next() < groupsShare ? { groups: 1, members: 2, pauseMs: 400, restless: true } : undefined,
    delays: undefined,
    jobs: undefined,
    transactions: undefined,
    workflows: {
      ...drawWorkflows(random, 150),
      ...random.next() < keyLimitsShare && { keyLimits: { keyRate: pick(2, 5), keyPerMs: 1000, keyBurst: pick(0, 3) } }
    },
    ...compaction && { compaction: { ...compaction, losesLog: false } }
  }
}
