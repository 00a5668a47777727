/**
 * With `--threads`, a broker draws one to three threads at each start. The product's supervisor places and moves the
 * actors, and each thread has its own actor system, journal, links and rings. Every wake-up and every call between
 * threads is an event with a random delay. Connections land on any thread.
 *
 * A seed takes its clients and faults from a shortened general shape, or from `--journal`, `--offsets`, `--groups`,
 * `--workflows`, `--backups` or `--compaction`. Several times a second, partitions for which `canMove` holds change
 * their thread: one, many of a broker, or all replicas of a group. Half of the faults begin within 100 ms after their
 * broker has begun to move all its partitions. In half of the seeds, partitions also crash around their moves. All
 * other invariants apply, and every move must end. A leader may keep its term only if its log still has all its
 * entries, and a replica must keep its vote.
 *
 * Three seeds in twenty have no faults, and nobody may notice their moves.
 *
 * The mutants of these moves drop a journal's tail, a vote, a watch or the role.
 */
import { backupShapeOf } from '../backups/backup-shape.ts'
import { compactedShapeOf } from '../compaction-shape.ts'
import { denseShapeOf } from '../dense-shape.ts'
import { dateFaults } from '../faults/date-faults.ts'
import { amidMoves, crashesAmidMoves } from '../faults/thread-faults.ts'
import { groupShapeOf } from '../groups/group-shape.ts'
import { journalShapeOf } from '../journal-shape.ts'
import { offsetsShapeOf } from '../offsets-shape.ts'
import { producers } from '../scenarios/clients.ts'
import { shapeOfScenario } from '../scenarios/scenario.ts'
import { type Shape, shapeOf } from '../swarm.ts'
import type { World } from '../world.ts'

export interface ThreadsShape {
  /** Each start of a broker draws its number of threads from these. */
  readonly counts: readonly number[]
  /** The usual time until a thread wakes up, or gets a call. */
  readonly wakeMs: number
  /** The share of those that take up to 100 times as long, as on a machine whose cores are all busy. */
  readonly lateShare: number
  readonly ringBytes: number
  readonly spillBytes: number
  /** The mean time between two rounds of moves. With Infinity, only faults move partitions. */
  readonly movePauseMs: number
  /** Whether the moves are the only trouble, which clients must not notice; see `calm.ts`. */
  readonly isCalm: boolean
}

/** The threads that scenarios begin with. */
export const twoThreads: ThreadsShape = {
  counts: [2],
  wakeMs: 0.1,
  lateShare: 0,
  ringBytes: 16_384,
  spillBytes: 0,
  movePauseMs: Infinity,
  isCalm: false
}

type Picker = <const T>(...items: readonly T[]) => T

/** Each shape with its number of seeds in 20. */
const mix: ReadonlyArray<readonly [draw: (world: World, pick: Picker) => Shape, seeds: number]> = [
  [briefShapeOf, 7],
  [calmShapeOf, 3],
  [journalShapeOf, 3],
  [offsetsShapeOf, 2],
  [world => groupShapeOf(world), 2],
  [denseShapeOf, 1],
  [backupShapeOf, 1],
  [world => ({ ...compactedShapeOf(world), ...brief }), 1]
]

const brief = { faultsMs: 4000, faultMsMax: 2000, faultCount: 4, healMs: 0, operationsMin: 0, ages: false }

export function threadsShapeOf (world: World): Shape {
  const random = world.random('threads-shape')
  const pick: Picker = (...items) => items[Math.floor(random.next() * items.length)]!
  const draw = pick(...mix.flatMap(([draw, seeds]) => Array<typeof draw>(seeds).fill(draw)))
  const shape = draw(world, pick)
  const isCalm = draw === calmShapeOf
  const crashes = isCalm ? [] : pick([], [crashesAmidMoves, crashesAmidMoves])
  return {
    ...shape,
    config: { ...shape.config, threadPlacement: pick('packed', 'spread') },
    faults: [...crashes, ...shape.faults.map(amidMoves)],
    faultCount: crashes.length + shape.faultCount,
    threads: {
      counts: isCalm ? [2, 3] : pick([2], [2, 2, 3], [1, 2, 2, 3]),
      wakeMs: pick(0.02, 0.1, isCalm ? 0.3 : 1),
      lateShare: isCalm ? 0 : pick(0, 0.02),
      // The smallest rings fill up, and take larger batches in fragments.
      ringBytes: pick(2048, 16_384, 16_384),
      spillBytes: pick(0, 1 << 18),
      movePauseMs: pick(50, 100, 300),
      isCalm
    }
  }
}

/** The general shape with a third of its time, and with busier producers. Workflows have their own shape. */
function briefShapeOf (world: World, pick: Picker): Shape {
  const shape = shapeOf(world)
  const pauseMs = pick(50, 150, 300)
  return {
    ...shape,
    ...brief,
    brokers: shape.apart ? 1 : Math.max(shape.replicas, Math.min(shape.brokers, 4)),
    internalPartitions: 1,
    workflows: undefined,
    faults: shape.faults.filter(kind => !dateFaults.includes(kind)),
    producers: shape.producers.slice(0, 2).map(producer => ({ ...producer, pauseMs })),
    changePauseMs: shape.changePauseMs / 2,
    settingsPauseMs: 10 * shape.settingsPauseMs
  }
}

function calmShapeOf (world: World, pick: Picker): Shape {
  const { delays, transactions, deduplicated } = shapeOf(world)
  const apart = pick(true, false, false, false, false)
  const pauseMs = pick(30, 100, 400)
  return shapeOfScenario({
    shape: {
      faultsMs: 3000,
      healMs: 0,
      apart,
      brokers: apart ? 1 : 3,
      replicas: apart ? 1 : pick(1, 2, 3, 3, 3),
      partitions: pick(1, 2, 3),
      flush: pick('always', 'always', 'interval', 'os'),
      diskMs: pick(0.1, 1),
      weather: { latencyMs: pick(0.1, 1, 5), loses: 0, doubles: 0, delays: 0 },
      config: { logSegmentBytes: pick(4096, 32_768), raftHeartbeatRtt: pick(2, 4) },
      producers: [...producers(1, pauseMs), { idempotent: false, acks: pick(-1, 1, 0), inFlightMax: 1, pauseMs }],
      deduplicated,
      delays,
      transactions
    }
  })
}
