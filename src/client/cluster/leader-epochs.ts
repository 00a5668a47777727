/**
 * Remembers how far the leader epochs of each topic have advanced, in order to recognise outdated metadata. Epochs only
 * grow, so their sum orders two views of a topic.
 *
 * A restore lowers epochs, so the client accepts lower ones if the cluster's or topic's id has changed, or if no broker
 * confirms the higher ones within 1 s.
 */
import { systemClock } from '../../base/clock.ts'
import type { ResponseToRead } from '../../protocol/api.ts'
import type { metadata } from '../../protocol/apis/metadata.ts'

export type Metadata = ResponseToRead<typeof metadata>
type Topic = Metadata['topics'][number]

interface Known {
  readonly topicId: string
  readonly sum: number
  /** Whether a request has failed since the last lookup. */
  hasFailed: boolean
  comparedAtMs: number
}

const topicsMax = 10_000
/** The least time between two comparisons of a topic, because its partitions all retry by themselves. */
const compareMs = 500

/** An unknown epoch is -1. It still counts, so that added partitions raise the sum. */
const sumOf = ({ partitions }: Topic): number => partitions.reduce((sum, { leaderEpoch }) => sum + leaderEpoch + 2, 0)
const described = ({ topics }: Metadata): Topic[] => topics.filter(({ partitions }) => partitions.length > 0)

/** Whether `a` has higher epochs than `b` for the topics that both describe. */
export function hasHigherEpochs (a: Metadata, b: Metadata): boolean {
  const sums = new Map(described(b).map(topic => [topic.topicId, sumOf(topic)]))
  const common = described(a).filter(({ topicId }) => sums.has(topicId))
  return common.reduce((lead, topic) => lead + sumOf(topic) - sums.get(topic.topicId)!, 0) > 0
}

export class LeaderEpochs {
  readonly #topics = new Map<string | null, Known>()
  #clusterId: string | null = null

  noteFailure (topic: string): void {
    const known = this.#topics.get(topic)
    if (known !== undefined) known.hasFailed = true
  }

  /** Whether the client has seen higher epochs. */
  isOutdated (response: Metadata): boolean {
    return described(response).some(topic => sumOf(topic) < (this.#known(response, topic)?.sum ?? 0))
  }

  /** Whether the response names the leaders with which a request has failed, and it is time to ask other brokers. */
  takeComparison (response: Metadata): boolean {
    const nowMs = systemClock.monotonicMs()
    let isDue = false
    for (const topic of described(response)) {
      const known = this.#known(response, topic)
      if (known?.hasFailed !== true || known.sum !== sumOf(topic) || nowMs - known.comparedAtMs < compareMs) continue
      known.comparedAtMs = nowMs
      isDue = true
    }
    return isDue
  }

  /** Takes the best response that the brokers gave, even one with lower epochs, because a restore lowers them. */
  accept (response: Metadata): void {
    if (response.clusterId !== this.#clusterId) this.#topics.clear()
    this.#clusterId = response.clusterId
    for (const topic of described(response)) {
      const { name, topicId } = topic
      const { comparedAtMs = -Infinity } = this.#topics.get(name) ?? {}
      if (this.#topics.size >= topicsMax && !this.#topics.has(name)) this.#topics.clear()
      this.#topics.set(name, { topicId, sum: sumOf(topic), hasFailed: false, comparedAtMs })
    }
  }

  #known ({ clusterId }: Metadata, { name, topicId }: Topic): Known | undefined {
    const known = this.#topics.get(name)
    return clusterId === this.#clusterId && known?.topicId === topicId ? known : undefined
  }
}
