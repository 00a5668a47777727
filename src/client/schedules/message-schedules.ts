/** Sends the requests that manage the message schedules of topics. Each may be retried after a change of leader. */
import { askEach, topicsAtOnce } from '../cluster/shared-lookups.ts'
import { bytesOrNull } from '../../base/buffers.ts'
import { keyPartition } from '../../base/encoding/murmur2.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import { scheduleExistsText } from '../../protocol/domain/refusal-texts.ts'
import type { Timing } from '../../protocol/domain/schedules/timing.ts'
import type { RequestToWrite, ResponseToRead } from '../../protocol/api.ts'
import { apiVersions, ownSoftware } from '../../protocol/apis/api-versions.ts'
import { scheduleControl } from '../../protocol/apis/schedule-control.ts'
import { scheduleDelete } from '../../protocol/apis/schedule-delete.ts'
import { scheduleList } from '../../protocol/apis/schedule-list.ts'
import { scheduleSet } from '../../protocol/apis/schedule-set.ts'
import type { Admission } from '../admission.ts'
import type { RawMessage } from '../arguments.ts'
import { requireNewBroker } from '../cluster/api-version.ts'
import { requestExtension } from '../cluster/extension-apis.ts'
import type { TopicRouter } from '../cluster/topic-router.ts'
import { retrying } from '../deadlines.ts'
import { BrokerError, checkTopic, isDenial } from '../errors/broker-error.ts'
import { invalidArgument, RingMQError } from '../errors/error.ts'
import { retryTokens } from '../jobs/retry-tokens.ts'
import { namedPartition } from '../producer/message-to-send.ts'
import {
  allPages,
  type Condition,
  conditionFeature,
  type Part,
  partOf,
  type PartQuery,
  type ScheduleApi,
  type ScheduleEntry,
  type SchedulePage,
  stateOf,
  wasFound
} from './schedule-pages.ts'
import type { Schedule, ScheduleName, ScheduleWithMessage } from './schedule.ts'

type Place = { topic: string, partition: number, name: string } & Condition
type Content = Pick<RequestToWrite<typeof scheduleSet>, 'key' | 'value' | 'headers'>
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

  /** Creates or replaces a schedule. */
  async set (name: string, message: RawMessage, timing: Timing, condition: Condition = {}): Promise<Schedule> {
    return await this.#admission.run(async () => {
      const { topic, key = null, value, headers = {} } = message
      const named = namedPartition(message, 'key')
      const partitions = await this.#partitions('Write', topic, named, condition.ifVersion === undefined)
      // A leader knows only its own partition.
      if (condition.ifVersion === '' && (await this.#control({ topic, name }, 'find')).length > 0) {
        throw new BrokerError(ErrorCode.DUPLICATE_RESOURCE, scheduleExistsText)
      }
      const partition = named ?? await this.#partitionOf(topic, name, partitions, bytesOrNull(key))
      return await this.setIn({ topic, partition, name, ...condition }, timing, {
        key: bytesOrNull(key),
        value: bytesOrNull(value),
        headers: Object.entries(headers).flatMap(([key, values]) =>
          [values].flat().map(value => ({ key, value: bytesOrNull(value) }))
        )
      })
    })
  }

  /** Like {@link set}, for a known partition and a message whose headers keep their order. */
  async setIn (place: Place, timing: Timing, content: Content): Promise<Schedule> {
    const { schedules } = await this.#request(scheduleSet, 'Write', { ...place, timing, ...content })
    return describe(place.topic, place.partition, schedules[0]!)
  }

  /** A schedule stays where it is, or it would get a twin whenever its key or the number of partitions changes. */
  async #partitionOf (topic: string, name: string, all: readonly number[], key: Uint8Array | null): Promise<number> {
    const ofKey = key === null ? 0 : keyPartition(key, all.length)
    const find = async (partition: number): Promise<number[]> =>
      wasFound(await this.#request(scheduleControl, 'Write', { topic, partition, name, action: 'find' }))
        ? [partition]
        : []
    try {
      if (all.length === 1 || (await find(ofKey)).length > 0) return ofKey
      return (await askEach(all.filter(partition => partition !== ofKey), partitionsAtOnce, find))[0] ?? ofKey
    } catch (error) {
      // A broker of 0.7.0 lacks this action, and its SDK keeps schedules in partition 0.
      if (error instanceof BrokerError && error.code === 'INVALID_REQUEST') return 0
      throw error
    }
  }

  /** Deletes a schedule, and returns whether it existed. */
  async delete (schedule: ScheduleName, condition?: Condition): Promise<boolean> {
    const remove = async (place: Place) => await this.#request(scheduleDelete, 'Write', { ...place, ...condition })
    return (await this.#inAll('Write', schedule, remove)).length > 0
  }

  /** Pauses or resumes a schedule, and returns whether it exists. */
  async setPaused (schedule: ScheduleName, isPaused: boolean, condition?: Condition): Promise<boolean> {
    return (await this.#control(schedule, isPaused ? 'pause' : 'resume', condition)).length > 0
  }

  /** Runs a schedule now in each partition that has it, and returns where the resulting messages are stored. */
  async trigger (schedule: ScheduleName, condition?: Condition): Promise<Array<{ partition: number, offset: number }>> {
    const runs = await this.#control(schedule, 'trigger', condition)
    return runs.map(({ partition, run }) => ({ partition, offset: run }))
  }

  /** @throws RingMQError  INVALID_ARGUMENT if several partitions have the schedule, and none is given */
  async find (schedule: ScheduleName): Promise<ScheduleWithMessage | undefined> {
    return (await this.read(schedule))?.schedule
  }

  /** Like {@link find}, but also returns the version for a {@link Condition}. */
  async read (schedule: ScheduleName): Promise<{ schedule: ScheduleWithMessage, version: string } | undefined> {
    const [found, other] = await this.#control(schedule, 'show')
    if (found === undefined) return undefined
    if (other !== undefined) {
      const both = `partitions ${found.partition} and ${other.partition}`
      throw new RingMQError('INVALID_ARGUMENT', `${both} have a schedule ${schedule.name}: name the partition`)
    }
    const { key, value, headers } = found.template!
    const content = {
      key: key && Buffer.from(key),
      value: value && Buffer.from(value),
      headers: headers.map(({ key, value }) => ({ key, value: value && Buffer.from(value) }))
    }
    const described = describe(schedule.topic, found.partition, found.schedules[0]!)
    return { schedule: { ...described, ...content }, version: found.version }
  }

  /** Lists the schedules of a topic, or of all topics that the client may read, by topic, partition and name. */
  async list (topic: string | undefined): Promise<Schedule[]> {
    return await this.#admission.run(async () => {
      if (topic !== undefined) return await this.#listTopic(topic)
      const { cluster } = this.#router
      const all = await retrying(cluster.timeoutMs, async inTime => await inTime(cluster.topics(null)))
      const names = all.filter(({ internal }) => !internal).map(({ name }) => name).sort()
      return await askEach(names, topicsAtOnce, async name => {
        try {
          return await this.#listTopic(name)
        } catch (error) {
          const isDeleted = error instanceof BrokerError && error.code === 'UNKNOWN_TOPIC_OR_PARTITION'
          if (isDeleted || isDenial(error)) return []
          throw error
        }
      })
    })
  }

  async listPart (topic: string, partition: number, query: PartQuery): Promise<Part<Schedule>> {
    const response = await this.#request(scheduleList, 'Read', { topic, partition, ...query })
    return partOf(response, entry => describe(topic, partition, entry))
  }

  async #listPartition (topic: string, partition: number): Promise<Schedule[]> {
    const entries = await allPages(async last =>
      await this.#request(scheduleList, 'Read', { topic, partition, ...last })
    )
    return entries.map(entry => describe(topic, partition, entry))
  }

  async #control (
    schedule: ScheduleName,
    action: string,
    condition?: Condition
  ): Promise<Array<ResponseToRead<typeof scheduleControl> & { partition: number }>> {
    const right = action === 'show' ? 'Read' : 'Write'
    return await this.#inAll(
      right,
      schedule,
      async place => await this.#request(scheduleControl, right, { ...place, ...condition, action })
    )
  }

  /** Asks the given partition, or all partitions if none is given. Keeps the responses that found the schedule. */
  async #inAll<Page extends SchedulePage> (
    right: Right,
    { topic, name, partition }: ScheduleName,
    ask: (place: Place) => Promise<Page>
  ): Promise<Array<Page & { partition: number }>> {
    return await this.#admission.run(async () =>
      await askEach(
        await this.#partitions(right, topic, partition),
        partitionsAtOnce,
        async partition => [{ ...await ask({ topic, partition, name }), partition }].filter(wasFound)
      )
    )
  }

  async #listTopic (topic: string): Promise<Schedule[]> {
    const partitions = await this.#partitions('Read', topic, undefined)
    return await askEach(partitions, partitionsAtOnce, async partition => await this.#listPartition(topic, partition))
  }

  /** Returns the given partition, or all if none is given. Fetches fresh metadata in case partitions were added. */
  async #partitions (right: Right, topic: string, partition: number | undefined, creates = false): Promise<number[]> {
    const { partitions } = await this.#router.findFor(right, topic, creates)
    if (partition === undefined) return [...partitions.keys()]
    if (partitions[partition] !== undefined) return [partition]
    throw invalidArgument('partition', partition, `0 to ${partitions.length - 1} in topic ${topic}`)
  }

  async #request<A extends ScheduleApi> (
    api: A,
    right: Right,
    request: RequestToWrite<A> & Condition & { readonly topic: string, readonly partition: number }
  ): Promise<ResponseToRead<A>> {
    const { timeoutMs, username } = this.#router.cluster
    const tokens = retryTokens(timeoutMs)
    const newFeature = conditionFeature(request)
    let attempts = 0
    return await this.#router.requestLeader(request.topic, request.partition, true, async connection => {
      if (newFeature) requireNewBroker(await connection.request(apiVersions, 3, ownSoftware), newFeature)
      const response = await requestExtension(
        connection,
        api,
        { ...request, retry: tokens(attempts++ > 0) },
        'schedules'
      )
      const { errorCode, errorMessage }: SchedulePage = response
      checkTopic(request.topic, errorCode, errorMessage, right, username)
      return response
    })
  }
}

function describe (topic: string, partition: number, entry: ScheduleEntry): Schedule {
  return { name: entry.name, topic, partition, ...stateOf(entry, { offset: entry.lastRun }) }
}
