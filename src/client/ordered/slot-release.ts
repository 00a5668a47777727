/**
 * Clears a topic's mapping from slots (hash buckets of message groups) to partitions, so added partitions get used.
 *
 * A message group may move to another partition only if no consumer can then read its messages out of order. So the
 * partitions first reject producers that use the old mapping. Next, no message may still await delivery, and every
 * consumer group must have read to the end. Finally the messages must be deleted, or a consumer group that starts later
 * would read the old and the new partition side by side. If any step fails, all slots keep their partitions.
 */
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import { lacksRight } from '../../protocol/domain/refusal-texts.ts'
import type { RequestToWrite, ResponseToRead } from '../../protocol/api.ts'
import { orderedRelease, ReleaseStep } from '../../protocol/apis/ordered-release.ts'
import { GroupAdmin } from '../admin/group-admin.ts'
import { ageOfNext, positionsOf } from '../admin/group-lag.ts'
import { checkDeletable, deleteBelow } from '../admin/topic-admin.ts'
import type { BrokerInfo, TopicInfo } from '../cluster/cluster.ts'
import type { Connection } from '../cluster/connection.ts'
import { requestExtension } from '../cluster/extension-apis.ts'
import type { TopicRouter } from '../cluster/topic-router.ts'
import { retrying } from '../deadlines.ts'
import { BrokerError, checkTopic } from '../errors/broker-error.ts'
import { askEach } from '../cluster/shared-lookups.ts'

/** Options of `admin.releaseSlots`. */
export interface ReleaseSlotsOptions {
  /** Deletes the topic's messages if all consumer groups have read them. If unset, the topic must be empty. */
  readonly deleteMessages?: boolean | undefined
  /**
   * Confirms that no ordered producer of an earlier version, or of another library, is still running. Such producers
   * never refresh their routing, and brokers cannot stop them. The first release after one used the topic needs this.
   */
  readonly oldProducersStopped?: boolean | undefined
}

/** The result of `admin.releaseSlots`. */
export interface ReleasedSlots {
  /** The number of slots (hash buckets of message groups) that were freed to be assigned to a partition anew. */
  readonly freed: number
  /** The number of slots that keep their partitions, because producers used them during the release. */
  readonly kept: number
}

type Step = Omit<RequestToWrite<typeof orderedRelease>, 'name' | 'topicId'>
type Response = ResponseToRead<typeof orderedRelease>

const feature = 'release of slots'
const requestsAtOnce = 20

export async function releaseSlots (
  router: TopicRouter,
  name: string,
  options: ReleaseSlotsOptions
): Promise<ReleasedSlots> {
  return await new SlotRelease(router, await router.findFor('Alter', name, false), options).run()
}

class SlotRelease {
  readonly #router: TopicRouter
  readonly #topic: TopicInfo
  readonly #options: ReleaseSlotsOptions

  constructor (router: TopicRouter, topic: TopicInfo, options: ReleaseSlotsOptions) {
    this.#router = router
    this.#topic = topic
    this.#options = options
  }

  async run (): Promise<ReleasedSlots> {
    const { name } = this.#topic
    const oldProducersStopped = this.#options.oldProducersStopped === true
    // Check the preconditions first, so that producers are not disturbed by a release that is bound to fail. Generation
    // 0 makes this a dry run, in which the partitions reject no producer.
    await this.#check(0, this.#topic.partitions.length)
    const { generation, partitions, slots } = await this.#askController({
      step: ReleaseStep.begin,
      oldProducersStopped
    })
    const { ends, groups } = await this.#check(generation, partitions)
    if (ends.size > 0) {
      await deleteBelow(this.#router.cluster, name, ends)
      const late = (await this.#readers()).keys().find(group => !groups.has(group))
      if (late !== undefined) throw this.#refusal(`group ${late} has just begun to read it; try again`)
    }
    const { slots: kept } = await this.#askController({ step: ReleaseStep.finish, generation })
    return { freed: Math.max(0, slots - kept), kept }
  }

  /**
   * Makes the partitions reject producers whose slot mapping is older than `generation`, and throws if clearing the
   * mapping is unsafe. Returns the end offsets of the non-empty partitions, and the consumer groups that read them.
   */
  async #check (generation: number, count: number): Promise<{ ends: Map<number, number>, groups: Set<string> }> {
    const logs = await this.#fence(generation, count)
    const readers = await this.#readers()
    const topic = await this.#router.find(this.#topic.name, false)
    const hasMessages = async (partition: number, from: number, end: number): Promise<boolean> =>
      await ageOfNext(this.#router.cluster, topic, partition, from, end, 0) !== undefined
    const ends = new Map<number, number>()
    for (const [partition, { startOffset, endOffset, pending, hasOpenTransaction }] of logs.entries()) {
      if (pending > 0) {
        throw this.#refusal(`partition ${partition} has ${pending} delayed or half messages; wait, or cancel them`)
      }
      if (hasOpenTransaction) throw this.#refusal(`partition ${partition} has an open transaction; wait for its end`)
      if (!await hasMessages(partition, startOffset, endOffset)) continue
      ends.set(partition, endOffset)
      if (readers.size === 0) throw this.#refusal('no consumer group has read its messages')
      for (const [group, offsets] of readers) {
        if (!await hasMessages(partition, Math.max(startOffset, offsets.get(partition) ?? 0), endOffset)) continue
        throw this.#refusal(`group ${group} has not committed all of partition ${partition}; wait, or delete the group`)
      }
    }
    if (ends.size > 0) await this.#checkDeletion()
    return { ends, groups: new Set(readers.keys()) }
  }

  async #checkDeletion (): Promise<void> {
    await checkDeletable(this.#router.cluster, this.#topic.name)
    if (this.#options.deleteMessages === true) return
    throw this.#refusal(
      'a group that starts later would read its messages out of order with newer ones; ' +
        'let the release delete them (--delete-messages, deleteMessages), or wait for their retention to end'
    )
  }

  async #fence (generation: number, count: number): Promise<Response[]> {
    const partitions = Array.from({ length: count }, (_, partition) => partition)
    const fence = async (partition: number): Promise<Response> =>
      await this.#router.requestLeader(
        this.#topic.name,
        partition,
        true,
        async connection => await this.#request(connection, { step: ReleaseStep.fence, generation, partition })
      )
    return await askEach(partitions, requestsAtOnce, async partition => [await fence(partition)])
  }

  /** Returns the committed offsets, by partition, of each consumer group that reads the topic or has offsets in it. */
  async #readers (): Promise<Map<string, Map<number, number | null>>> {
    const admin = new GroupAdmin(this.#router.cluster)
    const readers = new Map<string, Map<number, number | null>>()
    for (const id of await this.#allGroups()) {
      const group = await admin.find(id)
      const positions = positionsOf({ members: group?.members }, await admin.offsets(id))
        .filter(({ topic }) => topic === this.#topic.name)
      if (positions.length === 0) continue
      readers.set(id, new Map(positions.map(({ partition, committed }) => [partition, committed])))
    }
    return readers
  }

  /** Lists all consumer groups. The list must be complete, or messages that a group has not read could be deleted. */
  async #allGroups (): Promise<Set<string>> {
    const { cluster } = this.#router
    const ask = async ({ id }: BrokerInfo): Promise<Response> =>
      await this.#request(await cluster.to(id), { step: ReleaseStep.groups })
    return await retrying(cluster.timeoutMs, async inTime => {
      const responses = await inTime(Promise.all((await inTime(cluster.brokers())).map(ask)))
      const covered = new Set(responses.flatMap(({ coordinated }) => coordinated))
      if (responses.some(({ partitions }) => covered.size < partitions)) {
        throw this.#refusal('some consumer groups have no coordinator; try again', ErrorCode.COORDINATOR_NOT_AVAILABLE)
      }
      return new Set(responses.flatMap(({ groups }) => groups))
    })
  }

  /** Sends the `begin` or `finish` step. Retries are safe: another `begin` only raises the slot table's version. */
  async #askController (step: Step): Promise<Response> {
    const { cluster } = this.#router
    return await retrying(
      cluster.timeoutMs,
      async inTime => await inTime(this.#request(await inTime(cluster.any()), step))
    )
  }

  async #request (connection: Connection, step: Step): Promise<Response> {
    const { name, id } = this.#topic
    const request = { topicId: id.replaceAll('-', ''), ...step }
    const response = await requestExtension(connection, orderedRelease, request, feature)
    const right = lacksRight(response.errorMessage, 'Read') ? 'Read' : 'Alter'
    checkTopic(name, response.errorCode, response.errorMessage, right, this.#router.cluster.username)
    return response
  }

  #refusal (reason: string, errorCode: ErrorCode = ErrorCode.POLICY_VIOLATION): BrokerError {
    return new BrokerError(errorCode, `the slots of ${this.#topic.name} were not released: ${reason}`)
  }
}
