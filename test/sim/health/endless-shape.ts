/**
 * A simulator that heals every fault cannot see a broker that stays half alive. With `--endless`, three or five brokers
 * first go through a few ordinary faults. The run then chooses a *core* that holds a majority of every Raft group, and
 * gives each other broker a fault for good:
 *
 * - **Disks** hang, take 5 s for a sync, stall twice a minute, fail all writes, or are full. A full disk either loses
 *   all space that its broker frees, or keeps it.
 * - **Processes** are dead or frozen, or are killed or paused again and again.
 * - **Links** are cut in one or both directions, to one peer or to all, or they flap. One bulk connection, or every
 *   one, loses its frames while beats still arrive. A *far* broker's links have a round trip of 250 ms.
 *
 * The usual clients and checks continue under these faults. In addition, *errands* repeat each kind of work up to its
 * visible result: a send and its delivery, a commit, a transaction, a delayed message and a job. One creates a topic.
 * Like Kafka's clients, all of them keep asking one broker for metadata until its connection ends or it omits itself.
 * The files in `test/sim/health` watch the cluster for 45 s, or 150 s in one seed of ten.
 *
 * The shape syncs every write. Its endless faults begin only when no replica has log loss. A fifth of its seeds have
 * wrong clocks, and a fifth have moves; `--clocks` and `--moves` run only those.
 *
 * With `--clocks`, the wall clocks of a minority are a month ahead or behind: from the cluster's founding, from a
 * restart or by a jump, for a minute or without end. In one seed of seven, all clocks jump together. Two seeds of three
 * add brief faults of any broker at that moment. The errands continue, unless all clocks are wrong. A client keeps
 * storing things whose time has not come, on one or three replicas, and judges them by the true time for 70 s.
 *
 * No run outlasts the wait of deletions after a jump. Tombstones, deduplication and schedules are not judged here.
 *
 * With `--moves`, operators move partitions to one, two or three brokers, plan and cancel rebalances, cancel moves, and
 * drain and undo, while one broker has an endless fault. They move the partitions that the errands use, so `CoreServes`
 * requires that no move stops a working partition. A target may depend on the faulty broker once the cluster can know
 * of the fault, and never if the fault pauses. A new topic with one replica must avoid that broker too.
 *
 * Other seeds start 4 or 101 moves to the faulty broker, replace a second broker by one with an empty disk, and may
 * drain a third.
 */
import type { RandomSource } from '../../../src/base/prng.ts'
import { groupShapeOf } from '../groups/group-shape.ts'
import { faultKindOf } from '../nemesis.ts'
import { producers } from '../scenarios/clients.ts'
import { shapeOfScenario } from '../scenarios/scenario.ts'
import { type Shape, shapeOf } from '../swarm.ts'
import type { World } from '../world.ts'
import { type EndlessFault, endlessFaults, outages, writeFaults } from './endless-faults.ts'
import { founderCount, manyMoves, type ReplacementShape } from './replacement.ts'
import { monthMs, type WrongClocksShape } from './wrong-clocks.ts'

export interface EndlessShape {
  /** One for each broker outside the core. A fault is left out if the core cannot spare another broker. */
  readonly faults: readonly EndlessFault[]
  /** The time between the end of the ordinary faults and the beginning of these. */
  readonly afterMs: number
  /** How long the run watches the cluster with them, at least. */
  readonly watchMs: number
  readonly clocks?: WrongClocksShape
  /** Whether machines boot with an old date. */
  readonly hasOldBoots?: boolean
  /** Whether operators move and drain during the faults. */
  readonly hasOperators?: boolean
  readonly replacement?: ReplacementShape
}

/** Long enough for a preferred leader to return twice. */
export const shortWatchMs = 45_000
/** Long enough for an unfit broker to be tried again. */
const longWatchMs = 150_000
const longShare = 0.1
const groupProtocolsShare = 0.15
const clocksShare = 0.2
const movesShare = 0.2
/** Long enough for an errand that a fault has stopped to be noticed. The work beside the errands takes longer. */
export const briefWatchMs = 20_000
const names = Object.keys(endlessFaults) as EndlessFault[]

const pickerOf = (random: RandomSource) => <const T>(...items: readonly T[]): T =>
  items[Math.floor(random.next() * items.length)]!

export function endlessShapeOf (world: World): Shape {
  const kind = world.random('endless-kind').next()
  if (kind < clocksShare) return clocksShapeOf(world)
  if (kind < clocksShare + movesShare) return movesShapeOf(world)
  const random = world.random('endless-shape')
  const pick = pickerOf(random)
  const endless = {
    // Consecutive seeds take the faults in turn.
    faults: [names[world.seed % names.length]!, pick(...names)],
    afterMs: pick(0, 1000, 4000) * random.next(),
    watchMs: random.next() < longShare ? longWatchMs : shortWatchMs
  }
  if (random.next() < groupProtocolsShare) return { ...withGroupProtocols(world), endless }
  return drawCluster(world, random, pick(3, 3, 3, 5), endless)
}

/** Wall clocks are wrong by a month. */
export function clocksShapeOf (world: World): Shape {
  const random = world.random('clocks-shape')
  const pick = pickerOf(random)
  const brokers = pick(3, 3, 3, 3, 5)
  const drawErrorMs = (): number => pick(monthMs, -monthMs)
  const drawFault = (): string => pick('kill', 'crash', 'stop', 'pause', 'isolated', 'split', 'blackout')
  const faults = Array.from({ length: pick(0, 2, 3) }, drawFault)
  const isShared = random.next() < 0.15
  const clocks: WrongClocksShape = isShared
    ? { errorsMs: Array<number>(brokers).fill(drawErrorMs()), begins: 'jump', lastsMs: pick(40_000, Infinity), faults }
    : {
      errorsMs: Array.from({ length: brokers >> 1 }, drawErrorMs),
      begins: pick('founding', 'restart', 'jump'),
      lastsMs: pick(60_000, Infinity),
      faults
    }
  const endless = { faults: [], afterMs: 1000 * random.next(), watchMs: briefWatchMs, clocks }
  // The general shape's workers would take the jobs that wait for their time.
  const drawn = { ...drawCluster(world, random, brokers, endless), pingMs: pick(100, 250, 250), jobs: undefined }
  // Without a retention, no clock could expire offsets.
  const shape = { ...drawn, config: { ...drawn.config, offsetsRetentionMs: 7 * 86_400_000 } }
  return isShared ? { ...shape, delays: undefined, transactions: undefined } : shape
}

/** Operators move replicas while a broker is faulty or far away, or a broker is replaced meanwhile. */
export function movesShapeOf (world: World): Shape {
  const random = world.random('moves-shape')
  const pick = pickerOf(random)
  const story = pick('operators', 'operators', 'operators', 'replacement', 'far')
  const common = { afterMs: 1000 * random.next(), watchMs: briefWatchMs }
  const steady = pick(pick(...outages), pick(...writeFaults), 'full-disk')
  if (story === 'far') return drawCluster(world, random, 3, { ...common, faults: ['far'] })
  const three = { replicas: 3, insyncMin: 1, pingMs: pick(100, 250, 250) }
  if (story === 'operators') {
    const faults = [pick(steady, steady, steady, pick(...names), 'far')]
    return { ...drawCluster(world, random, pick(3, 4, 4), { ...common, faults, hasOperators: true }), ...three }
  }
  const replacement = { moves: pick(4, 4, manyMoves), drains: pick(true, false) }
  const shape = drawCluster(world, random, replacement.drains ? 6 : 5, { ...common, faults: [steady], replacement })
  // An ordinary fault would start the broker that waits to replace another.
  const quiet = { faults: [], faultCount: 0, faultsMs: 0 }
  return { ...shape, ...three, ...quiet, founders: founderCount, config: { ...shape.config, controllerVoters: 3 } }
}

function drawCluster (world: World, random: RandomSource, brokers: number, endless: EndlessShape): Shape {
  const pick = pickerOf(random)
  const { groups, delays, jobs, transactions, diskMs, weather: { latencyMs }, config } = shapeOf(world)
  const faults = [
    pick('crash', 'kill', 'stop', 'pause'),
    pick('isolated', 'mute', 'deaf', 'split', 'link-cut'),
    pick('failed-sync', 'full-disk', 'slow-disk', 'stalled-disk')
  ].filter(() => random.next() < 0.6)
  return shapeOfScenario({
    shape: {
      endless,
      brokers,
      replicas: pick(3, brokers),
      insyncMin: pick(1, 2),
      pingMs: 100,
      faultsMs: 5000,
      faults: faults.map(faultKindOf),
      faultCount: faults.length,
      config: { logSegmentBytes: 32_768, enableFollowerRead: config.enableFollowerRead!, controllerVoters: pick(3, 5) },
      diskMs,
      weather: { latencyMs, loses: 0, doubles: 0, delays: 0 },
      producers: producers(1, pick(100, 500)),
      groups,
      delays,
      jobs,
      transactions
    }
  })
}

/** It leaves out what needs all brokers, such as moves. */
function withGroupProtocols (world: World): Shape {
  const shape = groupShapeOf(world, false)
  const load = shape.groupProtocols!
  return {
    ...shape,
    replicas: 3,
    pingMs: 100,
    changePauseMs: Infinity,
    config: { ...shape.config, raftCheckQuorum: true },
    faults: shape.faults.slice(0, 2),
    faultCount: 2,
    groupProtocols: { ...load, members: load.members && { ...load.members, changesCoordinator: false } }
  }
}
