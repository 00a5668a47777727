/** Connects a thread's balancer to its partitions, the supervisor, the metrics and the log. */
import type { PartitionSpec } from '../../actors/controller/partition-spec.ts'
import type { Clock } from '../../base/clock.ts'
import type { ThreadIndex } from '../../base/ids.ts'
import type { Logger } from '../../base/logging/logger.ts'
import { type MetricRow, metrics } from '../../base/metrics/metrics.ts'
import type { ThreadContext } from '../../runtime/program.ts'
import { partitionName, type ReactorInit } from '../actor-specs.ts'
import { Balancer, type MovablePartition } from '../../balance/balancer.ts'
import { LoadBoard } from '../../runtime/threads/load-board.ts'

export function openBalancer (
  { init, thread, threads }: ThreadContext<ReactorInit>,
  clock: Clock,
  logger: Logger
): Balancer {
  return new Balancer({
    thread,
    threads,
    board: new LoadBoard(init.loadBoard, threads),
    now: () => clock.monotonicMs(),
    onShed: (utilization, moves) =>
      logger.info(
        { utilization: Number(utilization.toFixed(2)), moves },
        'thread is overloaded; moving partitions to less busy threads'
      )
  })
}

export function moverOf (
  { topicId, topic, partition }: PartitionSpec,
  { context, logger, metrics: row }: { context: ThreadContext, logger: Logger, metrics: MetricRow }
): MovablePartition['move'] {
  return async (to, reason) => {
    try {
      await context.placer.move(partitionName(topicId, partition), to as ThreadIndex)
      row.add(metrics.partitionMoves)
      if (reason === 'load') row.add(metrics.partitionsShed)
      logger.debug({ topic, partition, to, reason }, 'moved the partition to another thread')
    } catch (error) {
      logger.warn({ topicId, partition, to, error }, 'cannot move the partition to another thread')
    }
  }
}
