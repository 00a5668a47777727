/** The asynchronous operations with which the controller starts, stops and removes partitions on this broker. */
import type {
  PartitionsPlaced,
  PartitionsRemoved,
  PartitionsStopped,
  PlacementFailed
} from '../../actors/controller/placement-messages.ts'
import type { PartitionSpec } from '../../actors/controller/partition-spec.ts'
import type { Placer as PartitionPlacer } from '../../actors/controller/options.ts'
import type { Effect, Post } from '../../base/effect.ts'
import type { ActorId, PartitionIndex, TopicId } from '../../base/ids.ts'
import { isInternal, jobsTopic } from '../../protocol/domain/internal-topics.ts'
import type { Logger } from '../../base/logging/logger.ts'
import { jobsThread, partitionName, type ReactorSpec } from '../actor-specs.ts'
import { stoppedBeforeStart } from '../../runtime/actors/actor-lifecycle.ts'
import type { ActorSpec, Placer } from '../../runtime/program.ts'
import type { Scheduler } from '../../runtime/actors/scheduler.ts'

/** Started partitions are reported to the controller together, but wait at most this long for a slow one. */
const reportMsMax = 1000

/**
 * Returns a key for the partitions that are spread evenly over the threads: same topic and same preferred leader. With
 * three brokers, each leads every third partition, and by topic alone these could all land on one of three threads.
 */
function familyOf ({ topicId, voters }: PartitionSpec): string {
  return `${topicId}/${voters[0]}`
}

/**
 * @param files    checks whether a partition has files, and removes the files of stopped partitions
 * @param packing  tells where new partitions go, and starts threads for many; undefined if they go to all threads
 */
export function partitionPlacer (
  placer: Placer,
  scheduler: Pick<Scheduler, 'later'>,
  logger: Logger,
  files: {
    exists(topicId: TopicId, partition: PartitionIndex): Promise<boolean>
    remove(topicId: TopicId, partitions: readonly PartitionIndex[]): Promise<void>
  },
  countOpening = (_change: number): void => {},
  packing?: { where(): ActorSpec['packing'], startThreads(isNew: boolean): Promise<void> }
): PartitionPlacer {
  const exists = async (topicId: TopicId, partition: PartitionIndex): Promise<boolean> =>
    await files.exists(topicId, partition).catch(() => false)
  const stop = async (topicId: TopicId, partitions: readonly PartitionIndex[]): Promise<void> => {
    for (const partition of partitions) await placer.remove(partitionName(topicId, partition))
  }
  const start = async (topicId: TopicId, specs: readonly PartitionSpec[], post: Post): Promise<void> => {
    const started = new Map<PartitionIndex, ActorId>()
    const failed = new Map<PartitionIndex, unknown>()
    // All threads share the recovery of partitions with files, and the copying of added replicas, which cannot move
    // until they have caught up. The first partition stands for the rest.
    const [first] = specs
    const isNew = packing !== undefined && first?.mayBegin === true && first.initial.length > 0 && !isInternal(first) &&
      !await exists(topicId, first.partition)
    await packing?.startThreads(isNew)
    const where = isNew && { packing: packing.where() }
    let cancelReport: (() => void) | undefined
    const report = (): void => {
      cancelReport?.()
      cancelReport = undefined
      if (started.size > 0) {
        const partitions = [...started.keys()].sort((a, b) => a - b)
        const actors = partitions.map(partition => started.get(partition)!)
        post<PartitionsPlaced>({ kind: 'partitions-placed', topicId, partitions, actors })
      }
      if (failed.size > 0) {
        const [error] = failed.values()
        // Do not log an error if the partitions failed to start only because the broker is stopping. That error is
        // recognized by its text, because errors lose their class when they pass between threads.
        if (!String(error).includes(stoppedBeforeStart)) logger.error({ topicId, error }, 'cannot start partitions')
        post<PlacementFailed>({
          kind: 'placement-failed',
          topicId,
          partitions: [...failed.keys()],
          reason: String(error)
        })
      }
      countOpening(-started.size - failed.size)
      started.clear()
      failed.clear()
    }
    await Promise.all(specs.map(async spec => {
      await placer.place(
        partitionName(topicId, spec.partition),
        { type: 'partition', family: familyOf(spec), ...where, ...spec } as ReactorSpec,
        spec.topic === jobsTopic.name ? jobsThread : undefined
      ).then(actor => started.set(spec.partition, actor), error => failed.set(spec.partition, error))
      cancelReport ??= scheduler.later(reportMsMax, report)
    }))
    report()
  }
  const effect = (work: (post: Post) => Promise<void>): Effect => ({
    run: post => {
      work(post).catch(error => logger.error({ error }, 'a task of the controller failed'))
    }
  })
  return {
    place: (topicId, wanted) => effect(async post => {
      countOpening(wanted.length)
      const partitions: PartitionSpec[] = []
      const absent: PartitionIndex[] = []
      for (const spec of wanted) {
        if (spec.mayBegin || await exists(topicId, spec.partition)) partitions.push(spec)
        else absent.push(spec.partition)
      }
      if (absent.length > 0) {
        post<PlacementFailed>({ kind: 'placement-failed', topicId, partitions: absent, reason: 'there is no log yet' })
      }
      countOpening(-absent.length)
      await start(topicId, partitions, post)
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
