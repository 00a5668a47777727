/** The effects with which the controller places, stops and removes partitions through the supervisor. */
import type {
  PartitionsPlaced,
  PartitionsRemoved,
  PartitionsStopped,
  PlacementFailed
} from '../actors/controller/placement-messages.ts'
import type { PartitionSpec } from '../actors/controller/partition-spec.ts'
import type { Placer as PartitionPlacer } from '../actors/controller/options.ts'
import type { Effect, Post } from '../base/effect.ts'
import type { PartitionIndex, TopicId } from '../base/domain/ids.ts'
import { jobsTopic } from '../base/domain/internal-topics.ts'
import type { Logger } from '../base/logging/logger.ts'
import { jobsThread, partitionName, type ReactorSpec } from './actor-specs.ts'
import { stoppedBeforeStart } from '../runtime/actor-lifecycle.ts'
import type { Placer } from '../runtime/program.ts'

/**
 * Returns the family of partitions that are spread over the threads together: same topic and same preferred leader.
 * With three brokers, each leads every third partition, and by topic alone these could all land on one of three
 * threads.
 */
function familyOf ({ topicId, voters }: PartitionSpec): string {
  return `${topicId}/${voters[0]}`
}

/** @param files  checks whether a partition has files, and removes the files of stopped partitions */
export function partitionPlacer (placer: Placer, logger: Logger, files: {
  exists(topicId: TopicId, partition: PartitionIndex): Promise<boolean>
  remove(topicId: TopicId, partitions: readonly PartitionIndex[]): Promise<void>
}): PartitionPlacer {
  const exists = async (topicId: TopicId, partition: PartitionIndex): Promise<boolean> =>
    await files.exists(topicId, partition).catch(() => false)
  const stop = async (topicId: TopicId, partitions: readonly PartitionIndex[]): Promise<void> => {
    for (const partition of partitions) await placer.remove(partitionName(topicId, partition))
  }
  const effect = (work: (post: Post) => Promise<void>): Effect => ({
    run: post => {
      work(post).catch(error => logger.error({ error }, 'a task of the controller failed'))
    }
  })
  return {
    place: (topicId, wanted) => effect(async post => {
      const partitions: PartitionSpec[] = []
      const absent: PartitionIndex[] = []
      for (const spec of wanted) {
        if (spec.mayBegin || await exists(topicId, spec.partition)) partitions.push(spec)
        else absent.push(spec.partition)
      }
      if (absent.length > 0) {
        post<PlacementFailed>({ kind: 'placement-failed', topicId, partitions: absent, reason: 'there is no log yet' })
      }
      if (partitions.length === 0) return
      try {
        const actors = await Promise.all(
          partitions.map(async spec =>
            await placer.place(
              partitionName(topicId, spec.partition),
              { type: 'partition', family: familyOf(spec), ...spec } as ReactorSpec,
              spec.topic === jobsTopic.name ? jobsThread : undefined
            )
          )
        )
        post<PartitionsPlaced>({
          kind: 'partitions-placed',
          topicId,
          partitions: partitions.map(spec => spec.partition),
          actors
        })
      } catch (error) {
        // The broker was stopped while its partitions were still opening. An error loses its class between threads.
        if (!String(error).includes(stoppedBeforeStart)) logger.error({ topicId, error }, 'cannot start partitions')
        post<PlacementFailed>({
          kind: 'placement-failed',
          topicId,
          partitions: partitions.map(spec => spec.partition),
          reason: String(error)
        })
      }
    }),
    stop: (topicId, partitions) => effect(async post => {
      let stopped = true
      try {
        await stop(topicId, partitions)
      } catch (error) {
        stopped = false
        logger.error({ topicId, partitions, error }, 'cannot stop partitions that were moved away or deleted')
      }
      post<PartitionsStopped>({ kind: 'partitions-stopped', topicId, partitions, stopped })
    }),
    remove: (topicId, partitions) => effect(async post => {
      let removed = true
      try {
        await stop(topicId, partitions)
        await files.remove(topicId, partitions)
      } catch (error) {
        removed = false
        logger.error(
          { topicId, partitions, error },
          'cannot remove the files of partitions that were moved away or deleted'
        )
      }
      post<PartitionsRemoved>({ kind: 'partitions-removed', topicId, partitions, removed })
    })
  }
}
