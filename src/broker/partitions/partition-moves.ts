/** Connects a thread's balancer to its partitions, the supervisor, the metrics and the log. */
import type { PartitionSpec } from '../../actors/controller/partition-spec.ts'
import type { Clock } from '../../base/clock.ts'
import type { ThreadIndex } from '../../base/ids.ts'
import type { Logger } from '../../base/logging/logger.ts'
import { type Metric, type ThreadCounters, metrics } from '../../runtime/metrics/metrics.ts'
import type { ActorSpec, ThreadContext } from '../../runtime/program.ts'
import { partitionName, type ReactorInit } from '../actor-specs.ts'
import { Balancer, type MovablePartition } from '../thread-balance/balancer.ts'
import { ThreadDemand } from '../thread-balance/demand.ts'
import type { Backoff } from '../thread-balance/lanes.ts'
import { LoadBoard } from '../../runtime/threads/load-board.ts'
import { heapBytesMax } from '../../runtime/threads/heap-guard.ts'
import { packedSizeMax } from '../main/capacity.ts'
import { isPacking, openedPerThread, openingThreadsMax } from '../main/first-threads.ts'

/** Returns what the placer of partitions needs to pack them, or undefined if they go to all threads. */
export function packingOf ({ init, placer }: ThreadContext<ReactorInit>, total: (metric: Metric) => number) {
  if (!isPacking(init)) return undefined
  const board = new LoadBoard(init.loadBoard, init.threads)
  const actorsMax = packedSizeMax(heapBytesMax())
  return {
    where: (): ActorSpec['packing'] => ({ threads: board.activeThreads, actorsMax }),
    startThreads: async (isNew: boolean): Promise<void> => {
      const opening = total(metrics.openingPartitions)
      const toOpen = isNew ? 0 : Math.min(opening / openedPerThread, openingThreadsMax(init.memoryBytes))
      const count = Math.max((total(metrics.partitions) + opening) / actorsMax, toOpen)
      if (total(metrics.startedThreads) < Math.min(count, init.threads)) {
        await placer.startThreads?.(Math.ceil(count), 4)
      }
    }
  }
}

/** Publishes the number of active threads, and logs a change. Thread 0 calls it once a second. */
export function reportActiveThreads (
  active: number,
  init: ReactorInit,
  counters: ThreadCounters,
  logger: Logger
): void {
  const before = counters.at(metrics.activeThreads) || 1
  counters.set(metrics.activeThreads, active)
  if (active === before || !isPacking(init)) return
  logger.info({ active, before }, `partitions are active on ${active} of ${init.threads} threads`)
}

interface BalancerIo extends Pick<Backoff, 'sleep'> {
  readonly clock: Clock
  readonly memory: { readonly threads: number }
  readonly watchStarvation?: () => Backoff['starvedShare']
}

export function openBalancer (
  { init, system, thread, threads, placer }: ThreadContext<ReactorInit>,
  { clock, memory, sleep, watchStarvation }: BalancerIo,
  logger: Logger,
  clients: () => { readonly count: number, busyCount(nowMs: number): number } | undefined
): Balancer {
  const startedThreads = (): number => memory.threads
  const connections = (): number => clients()?.count ?? 0
  const [board, now] = [new LoadBoard(init.loadBoard, threads), (): number => clock.monotonicMs()]
  const startThreads = async (count: number): Promise<void> => await placer.startThreads?.(count, count)
  const balancer = new Balancer({
    thread,
    board,
    demand: isPacking(init)
      ? new ThreadDemand({ threads, board, now, connections, startedThreads, startThreads })
      : undefined,
    sizeMax: isPacking(init) ? packedSizeMax(heapBytesMax()) : undefined,
    busyConnections: () => clients()?.busyCount(now()) ?? 0,
    now,
    backoff: watchStarvation && { starvedShare: watchStarvation(), sleep },
    onShed: (utilization, moves) =>
      logger.info(
        { utilization: Number(utilization.toFixed(2)), moves },
        'thread is overloaded; moving partitions to less busy threads'
      )
  })
  system.onLongTurn.set('moves', () => balancer.noteLongTurn(system.now))
  return balancer
}

/** Returns a function that tells for how long a busy thread has held up this thread's messages, or a move. */
export function lagOf ({ init, system, threads }: ThreadContext<ReactorInit>): (nowMs: number) => number {
  const board = new LoadBoard(init.loadBoard, threads)
  return nowMs => Math.max(system.lagMs(nowMs), board.moveLagMs(nowMs))
}

export function moverOf (
  { topicId, topic, partition }: PartitionSpec,
  { context, logger, metrics: counters }: { context: ThreadContext, logger: Logger, metrics: ThreadCounters }
): MovablePartition['move'] {
  return async (to, reason) => {
    try {
      await context.placer.move(partitionName(topicId, partition), to as ThreadIndex)
      counters.add(metrics.partitionMoves)
      if (reason === 'load') counters.add(metrics.partitionsShed)
      logger.debug({ topic, partition, to, reason }, 'moved the partition to another thread')
    } catch (error) {
      logger.warn({ topicId, partition, to, error }, 'cannot move the partition to another thread')
    }
  }
}
