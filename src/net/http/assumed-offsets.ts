/**
 * Gives a consumer group an offset in each partition that it reads without having committed there, so that alerts cover
 * those too. Many of Kafka's clients commit only after a message.
 *
 * The group may have begun at the end, so only the messages count that have arrived since it was last active. The
 * offset is found once and then kept, because the group may go on committing in other partitions.
 */
import type { TopicImage } from '../../actors/controller/messages.ts'
import type { CommittedGroup } from '../../actors/coordinator/groups/messages.ts'
import { offsetQuery } from '../../actors/partition/messages.ts'
import type { Clock } from '../../base/clock.ts'
import { forEach } from '../../base/overlap.ts'
import { isInternal } from '../../protocol/domain/internal-topics.ts'
import type { Gateway } from '../gateway/gateway.ts'
import { askLeader } from '../gateway/partition-leaders.ts'

const offsetsMax = 100_000
/** How long one reading goes on looking for new offsets. The others wait for the next one. */
const askingMsMax = 500
const silenceMsMax = 500
const requestsAtOnce = 16

export class AssumedOffsets {
  readonly #gateway: Gateway
  readonly #clock: Clock
  #earlier = new Map<string, number>()
  #current = new Map<string, number>()
  #askedMs = 0

  constructor (gateway: Gateway, clock: Clock) {
    this.#gateway = gateway
    this.#clock = clock
  }

  /** Ends a reading, and forgets the offsets that it has not needed, unless it may have missed groups. */
  endReading (isPartial: boolean): void {
    this.#askedMs = 0
    if (!isPartial) [this.#earlier, this.#current] = [this.#current, new Map()]
  }

  async addTo (group: CommittedGroup): Promise<CommittedGroup> {
    if (group.readsWholeTopics !== true) return group
    const { metadata } = this.#gateway
    const read = group.subscribed?.map(name => metadata.byName(name)) ?? group.topics.map(({ id }) => metadata.byId(id))
    const topics = new Map(group.topics.map(({ id, offsets }) => [id, offsets]))
    for (const topic of read) {
      if (topic === undefined || isInternal(topic)) continue
      const offsets = (topics.get(topic.id) ?? []).filter(([, offset]) => offset >= 0)
      const committed = new Set(offsets.map(([index]) => index))
      await forEach(
        [...topic.partitions.keys()].filter(index => !committed.has(index)),
        requestsAtOnce,
        async index => {
          const key = `${topic.id}/${index}/${group.groupId}`
          if (!this.#current.has(key) && this.#current.size >= offsetsMax) return
          const offset = this.#current.get(key) ?? this.#earlier.get(key) ??
            await this.#find(topic, index, group)
          if (offset === undefined) return
          this.#current.set(key, offset)
          offsets.push([index, offset])
        }
      )
      topics.set(topic.id, offsets)
    }
    return { ...group, topics: Array.from(topics, ([id, offsets]) => ({ id, offsets })) }
  }

  async #find (topic: TopicImage, index: number, { members, idleMs }: CommittedGroup): Promise<number | undefined> {
    if (this.#askedMs >= askingMsMax) return undefined
    const offsetAt = async (timestamp: number): Promise<number | undefined> => {
      const query = { kind: 'list-offset', timestamp, leaderEpoch: -1, visibleOnly: true } as const
      return (await askLeader(this.#gateway, topic, index, query, silenceMsMax))?.offset
    }
    const [askedMs, startMs] = [this.#askedMs, this.#clock.monotonicMs()]
    // The end comes first, so that a message that arrives between the two requests counts.
    const end = await offsetAt(offsetQuery.latest)
    const first = members > 0 || end === undefined ? -1 : await offsetAt(Math.max(0, this.#clock.wallMs() - idleMs))
    this.#askedMs = Math.max(this.#askedMs, askedMs + this.#clock.monotonicMs() - startMs)
    return first === -1 ? end : first
  }
}
