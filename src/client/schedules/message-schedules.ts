/** Sets, deletes and lists the schedules of topics. Each request may be repeated after a change of leader. */
import { bytesOrNull } from '../../base/buffers.ts'
import type { Timing } from '../../base/timing/timing.ts'
import type { RequestToWrite } from '../../protocol/api.ts'
import { scheduleDelete } from '../../protocol/apis/schedule-delete.ts'
import { scheduleList } from '../../protocol/apis/schedule-list.ts'
import { scheduleSet } from '../../protocol/apis/schedule-set.ts'
import type { Admission } from '../admission.ts'
import type { RawMessage } from '../arguments.ts'
import { requestExtension } from '../cluster/extension-apis.ts'
import type { TopicRouter } from '../cluster/topic-router.ts'
import { retrying } from '../deadlines.ts'
import { BrokerError, checkTopic, isDenial } from '../errors/broker-error.ts'
import { invalidArgument } from '../errors/error.ts'
import { namedPartition } from '../producer/message-to-send.ts'
import {
  allPages,
  type ScheduleApi,
  type SchedulePage,
  type ScheduleRow,
  schedulesFeature,
  tickOf
} from './schedule-pages.ts'
import type { Schedule, ScheduleName } from './schedule.ts'

type Right = 'Read' | 'Write'

/** The number of partitions to which one call has requests in flight. */
const partitionsAtOnce = 64

export class MessageSchedules {
  readonly #router: TopicRouter
  readonly #admission: Admission

  constructor (router: TopicRouter, admission: Admission) {
    this.#router = router
    this.#admission = admission
  }

  /**
   * The key does not choose the partition: after partitions were added, the next deployment would otherwise create a
   * second schedule beside the first.
   */
  async set (name: string, message: RawMessage, timing: Timing): Promise<Schedule> {
    return await this.#admit(async () => {
      const { topic, key = null, value, headers = {} } = message
      const partition = namedPartition(message, 'key') ?? 0
      await this.#partitions('Write', topic, partition, true)
      const { schedules } = await this.#request(scheduleSet, 'Write', {
        topic,
        partition,
        name,
        timing,
        key: bytesOrNull(key),
        value: bytesOrNull(value),
        headers: Object.entries(headers).flatMap(([key, values]) =>
          [values].flat().map(value => ({ key, value: bytesOrNull(value) }))
        )
      })
      return describe(topic, partition, schedules[0]!)
    })
  }

  /** Returns whether there was such a schedule. */
  async delete ({ topic, name, partition }: ScheduleName): Promise<boolean> {
    return await this.#admit(async () => {
      const deleted = await inEach(
        await this.#partitions('Write', topic, partition),
        async partition => (await this.#request(scheduleDelete, 'Write', { topic, partition, name })).schedules
      )
      return deleted.length > 0
    })
  }

  /** Lists the schedules of a topic, or of all topics that the client may read, by topic, partition and name. */
  async list (topic: string | undefined): Promise<Schedule[]> {
    return await this.#admit(async () => {
      if (topic !== undefined) return await this.#listTopic(topic)
      const { cluster } = this.#router
      const all = await retrying(cluster.timeoutMs, async inTime => await inTime(cluster.topics(null)))
      const lists: Schedule[][] = []
      for (const name of all.filter(({ internal }) => !internal).map(({ name }) => name).sort()) {
        try {
          lists.push(await this.#listTopic(name))
        } catch (error) {
          const isDeleted = error instanceof BrokerError && error.code === 'UNKNOWN_TOPIC_OR_PARTITION'
          if (!isDeleted && !isDenial(error)) throw error
        }
      }
      return lists.flat()
    })
  }

  async listPartition (topic: string, partition: number): Promise<Schedule[]> {
    const rows = await allPages(async after => await this.#request(scheduleList, 'Read', { topic, partition, after }))
    return rows.map(row => describe(topic, partition, row))
  }

  async #listTopic (topic: string): Promise<Schedule[]> {
    const partitions = await this.#partitions('Read', topic, undefined)
    return await inEach(partitions, async partition => await this.listPartition(topic, partition))
  }

  /** Returns the given partition, or all of them. The metadata is fetched anew, as partitions may have been added. */
  async #partitions (right: Right, topic: string, partition: number | undefined, creates = false): Promise<number[]> {
    const { partitions } = await this.#router.findFor(right, topic, creates)
    if (partition === undefined) return [...partitions.keys()]
    if (partitions[partition] !== undefined) return [partition]
    throw invalidArgument('partition', partition, `0 to ${partitions.length - 1} in topic ${topic}`)
  }

  async #request<A extends ScheduleApi> (
    api: A,
    right: Right,
    request: RequestToWrite<A> & { readonly topic: string, readonly partition: number }
  ): Promise<SchedulePage> {
    return await this.#router.requestLeader(request.topic, request.partition, true, async connection => {
      const response: SchedulePage = await requestExtension(connection, api, request, schedulesFeature)
      checkTopic(request.topic, response.errorCode, response.errorMessage, right, this.#router.cluster.username)
      return response
    })
  }

  async #admit<T> (work: () => Promise<T>): Promise<T> {
    this.#admission.enter(0)
    try {
      return await work()
    } finally {
      this.#admission.leave(0)
    }
  }
}

async function inEach<T> (partitions: readonly number[], ask: (partition: number) => Promise<T[]>): Promise<T[]> {
  const results: T[][] = []
  for (let start = 0; start < partitions.length; start += partitionsAtOnce) {
    results.push(...await Promise.all(partitions.slice(start, start + partitionsAtOnce).map(ask)))
  }
  return results.flat()
}

function describe (topic: string, partition: number, row: ScheduleRow): Schedule {
  const { name, timing, nextTicks, lastTick, lastRun, droppedTicks, bytes } = row
  return {
    name,
    topic,
    partition,
    timing: timing as Timing,
    nextRuns: nextTicks.map(tickOf),
    lastRun: lastRun < 0 ? null : { ...tickOf(lastTick), offset: lastRun },
    droppedTicks,
    bytes
  }
}
