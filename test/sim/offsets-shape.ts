/**
 * With `--offsets`, one or three brokers serve a topic that gets few messages and then none, because a new message
 * would conceal a wrong end offset. For 6 s, elections, moves, DeleteRecords, delayed messages and compaction add
 * hidden batches to it, while transactions overlap, retention empties logs and brokers restart. Consumers of both
 * isolation levels wait at the end, seek back and read from followers. Finally they must reach the end, and everything
 * is deleted twice. Most seeds shrink the index of hidden runs so that it is pruned.
 */
import { faultKindOf } from './nemesis.ts'
import { shapeOfScenario } from './scenarios/scenario.ts'
import type { Shape } from './swarm.ts'
import type { World } from './world.ts'

/** A topic with few messages, and its clients. All pauses are means, and Infinity leaves that client out. */
export interface SparseShape {
  readonly partitions: number
  readonly replicas: number
  /** The pause between two batches of the producer, and between two transactions of an id. */
  readonly pauseMs: number
  /** The producers begin nothing after this time. */
  readonly writesMs: number
  readonly transactionalIds: number
  readonly delayedShare: number
  readonly deletePauseMs: number
  readonly movePauseMs: number
  readonly policy: 'delete' | 'compact' | 'compact,delete'
  readonly retentionMs: number
  /** The index of hidden runs keeps this many of the newest, and as many of the longest. */
  readonly keptRuns: number
}

/** The other seeds have one broker, which costs a fraction. */
const clusterShare = 0.6

export function offsetsShapeOf (world: World): Shape {
  const random = world.random('offsets')
  const pick = <const T>(...items: readonly T[]): T => items[Math.floor(random.next() * items.length)]!
  const apart = random.next() >= clusterShare
  const flush = pick('always', 'always', 'always', 'interval', 'os')
  const policy = pick('delete', 'delete', 'delete', 'compact', 'compact,delete')
  const kinds = [
    pick('kill', 'stop'),
    flush === 'always' ? pick('crash', 'crash', 'failed-sync', 'failed-io', apart ? 'crash' : 'blackout') : 'kill',
    apart ? pick('stop', 'slow-disk') : pick('isolated', 'isolated', 'mute', 'pause', 'slow-disk')
  ]
  const faults = kinds.map(faultKindOf)
  return shapeOfScenario({
    shape: {
      ...sparseBase,
      apart,
      brokers: apart ? 1 : 3,
      flush,
      faultsMs: 6000,
      faultMsMax: apart ? 500 : 2000,
      faults,
      faultCount: faults.length,
      diskMs: pick(0.1, 1),
      valueBytesMax: pick(10, 400),
      sparse: {
        partitions: pick(1, 1, 1, 2),
        replicas: apart ? 1 : pick(1, 3, 3),
        pauseMs: pick(200, 400, 1000),
        writesMs: pick(1500, 3000, 5000),
        transactionalIds: pick(0, 0, 2, 3),
        delayedShare: policy === 'delete' ? pick(0, 0.5, 0.8) : 0,
        deletePauseMs: policy === 'compact' ? Infinity : pick(Infinity, 500, 1500),
        movePauseMs: apart ? Infinity : pick(Infinity, 700, 1500),
        policy,
        retentionMs: pick(-1, 300, 1500),
        keptRuns: pick(0, 0, 1, 64)
      }
    }
  })
}

/** The main topic takes only the last write, and brokers send few heartbeats. */
export const sparseBase: Partial<Shape> = {
  isBrief: true,
  healMs: 0,
  replicas: 1,
  producers: [],
  consumers: 0,
  config: { logSegmentBytes: 1024, raftRttMs: 50, raftHeartbeatRtt: 4, enableFollowerRead: true }
}
