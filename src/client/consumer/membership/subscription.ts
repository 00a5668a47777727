/**
 * Resolves a consumer's `topics` to names, and keeps them current. The client matches patterns itself with both group
 * protocols. A coordinator would match whole names with RE2, which lacks some of JavaScript's syntax, and it would not
 * leave out retry and dead-letter topics.
 *
 * The setting `ringmq.retry.of` identifies those topics. Without the right to read it, the consumer leaves out names
 * that end in `.dlq`, and those for which a topic with the same stem and the suffix `.retry` exists.
 *
 * A named topic that is missing is left out until it exists and is prepared, so the others are read meanwhile.
 */
import {
  retrySourceKey,
  derivedName,
  nameCharsMax,
  parseRetrySource,
  retrySuffix
} from '../../../protocol/domain/dead-letters.ts'
import type { TopicInfo } from '../../cluster/cluster.ts'
import { awaitTopic, topicToRead } from '../../cluster/missing-topics.ts'
import type { TopicRouter } from '../../cluster/topic-router.ts'
import { retrying } from '../../deadlines.ts'
import { isDenial } from '../../errors/broker-error.ts'
import { defaultDeadSuffix } from '../../retries/retry-policy.ts'
import { sleep } from '../../timers.ts'
import { warnOnce } from '../../warnings.ts'
import { pauseAfter } from '../failure-policy.ts'
import { Changes } from './changes.ts'
import { matchesAny } from './topic-patterns.ts'
import { UsableTopics, type UsableTopicsOptions } from './usable-topics.ts'

export interface SubscriptionOptions extends UsableTopicsOptions {
  readonly topics: readonly string[]
  readonly patterns: readonly RegExp[]
  /** Those of `topics` that the caller has found missing, and so has not prepared. */
  readonly missing?: readonly string[]
  /**
   * Returns further topics to read, such as retry topics. They are read from their beginning.
   * @param matched  all topics that only the patterns select, and the deleted ones of {@link retriesOf}
   */
  readonly companions?: (matched: readonly string[]) => readonly string[]
  /** The group whose retries of a matching topic are still read after its deletion: they are the only copies. */
  readonly retriesOf?: string
}

/** A search lists all partitions of the cluster, so it is repeated less often in a large one. */
const searchPause = { msMin: 2000, msAPartition: 5, msMax: 30_000 }

export class Subscription {
  /** Announces that {@link names} has changed. */
  readonly changes = new Changes()
  readonly #router: TopicRouter
  readonly #options: SubscriptionOptions
  readonly #usable: UsableTopics
  readonly #missing: Set<string>
  /** The usable topics that only the patterns select. */
  #matched: readonly string[] = []
  #names: readonly string[] = []
  /** Whether each topic that matched in the last search holds failed messages, by its id. */
  #holdsFailures = new Map<string, boolean>()
  /** The deleted topic of each retry topic that the last search found without one, by the retry topic's name. */
  #orphans = new Map<string, string>()
  #pauseMs = searchPause.msMin
  #refreshing: Promise<void> | undefined

  constructor (router: TopicRouter, options: SubscriptionOptions) {
    this.#router = router
    this.#options = options
    this.#missing = new Set(options.missing)
    this.#usable = new UsableTopics(router.cluster, {
      onError: options.onError,
      prepare: async names => await options.prepare?.(names.map(this.#originOf))
    })
  }

  readonly #originOf = (name: string): string => this.#orphans.get(name) ?? name

  get hasPatterns (): boolean {
    return this.#options.patterns.length > 0
  }

  /** The topics to read. It is the same list until they change. */
  get names (): readonly string[] {
    return this.#names
  }

  /** Finds the topics for the first time, and returns them without their companions. */
  async open (): Promise<TopicInfo[]> {
    const { topics, patterns } = this.#options
    const named = await Promise.all(topics.map(async name => {
      const topic = await topicToRead(this.#router.cluster, name)
      if (topic === undefined) this.#missing.add(name)
      return this.#missing.has(name) ? [] : topic!
    }))
    const matched = patterns.length === 0 ? [] : await this.#search()
    await this.#select(matched)
    const found = [...named.flat(), ...matched.filter(({ name }) => !this.#orphans.has(name))]
    for (const pattern of patterns) {
      if (found.some(({ name }) => matchesAny([pattern], name))) continue
      warnOnce(`the pattern ${pattern} matches no topic yet; the consumer keeps looking for one`)
    }
    return found
  }

  /** Looks for new and deleted topics until the signal is aborted. */
  async follow (until: AbortSignal): Promise<void> {
    for (const name of this.#missing) this.#addOnceCreated(name, until)
    while (this.#options.patterns.length > 0 && !until.aborted) {
      await sleep(this.#pauseMs, until)
      await this.refresh(until)
    }
  }

  async #addOnceCreated (name: string, until: AbortSignal): Promise<void> {
    const { prepare, onError } = this.#options
    for (let failures = 1; this.#missing.has(name) && !until.aborted; failures++) {
      try {
        await awaitTopic(this.#router.cluster, name, onError, until)
        await prepare?.([name])
        this.#missing.delete(name)
        this.#update()
      } catch (error) {
        if (!until.aborted) onError(error)
        await pauseAfter(failures, until)
      }
    }
  }

  /** Looks for new and deleted topics once. A failure is reported, and leaves the names as they are. */
  async refresh (until: AbortSignal): Promise<void> {
    if (this.#options.patterns.length === 0 || until.aborted) return
    await (this.#refreshing ??= this.#search().then(async matched => await this.#select(matched)).catch(error => {
      if (!until.aborted) this.#options.onError(error)
    }).finally(() => (this.#refreshing = undefined)))
  }

  async #select (matched: readonly TopicInfo[]): Promise<void> {
    this.#matched = (await this.#usable.among(matched)).map(({ name }) => name).sort()
    this.#update()
  }

  #update (): void {
    const { topics, companions } = this.#options
    const named = topics.filter(name => !this.#missing.has(name))
    const names = [...new Set([...named, ...this.#matched, ...companions?.(this.#matched.map(this.#originOf)) ?? []])]
    if (names.join() === this.#names.join()) return
    this.#names = names
    this.changes.announce()
  }

  async #search (): Promise<TopicInfo[]> {
    const { cluster } = this.#router
    const { topics, patterns } = this.#options
    return await retrying(cluster.timeoutMs, async inTime => {
      const all = await inTime(cluster.userTopics())
      const { msMin, msAPartition, msMax } = searchPause
      this.#pauseMs = Math.min(all.reduce((ms, { partitions }) => ms + partitions.length * msAPartition, msMin), msMax)
      const matched = all.filter(({ name }) => matchesAny(patterns, name) && !topics.includes(name))
      const kinds = matched.map(async ({ id, name }) =>
        [id, this.#holdsFailures.get(id) ?? await this.#isForFailures(name, all)] as const
      )
      this.#holdsFailures = new Map(await inTime(Promise.all(kinds)))
      const ordinary = matched.filter(({ id }) => !this.#holdsFailures.get(id))
      this.#orphans = await inTime(this.#orphansAmong(all))
      for (const { name } of ordinary) this.#orphans.delete(name)
      return [...ordinary, ...all.filter(({ name }) => this.#orphans.has(name))]
    })
  }

  async #orphansAmong (all: readonly TopicInfo[]): Promise<Map<string, string>> {
    const { retriesOf: group, topics, patterns } = this.#options
    if (group === undefined) return new Map()
    const names = new Set(all.map(({ name }) => name))
    const retriesOf = (topic: string): string => derivedName({ topic, group }, retrySuffix)
    const suffix = retriesOf('')
    const orphans = new Map<string, string>()
    for (const name of names) {
      // Only its setting reveals the topic of a name that was truncated.
      const mayBeTruncated = name.length === nameCharsMax && name.endsWith(retrySuffix)
      if (!mayBeTruncated && !name.endsWith(suffix)) continue
      const topic = name.endsWith(suffix) ? name.slice(0, -suffix.length) : await this.#sourceTopic(name)
      const isOrphan = retriesOf(topic) === name && !names.has(topic) && !topics.includes(topic)
      if (isOrphan && matchesAny(patterns, topic)) orphans.set(name, topic)
    }
    return orphans
  }

  async #sourceTopic (name: string): Promise<string> {
    const settings = await this.#router.cluster.effectiveSettings(name, [retrySourceKey]).catch(error => {
      if (!isDenial(error)) throw error
    })
    return parseRetrySource(settings?.get(retrySourceKey) ?? '')?.topic ?? ''
  }

  /** Whether this is a retry or dead-letter topic. A client that may not read its settings judges by the name. */
  async #isForFailures (topic: string, all: readonly TopicInfo[]): Promise<boolean> {
    const dotAt = topic.lastIndexOf('.')
    if (dotAt < 0) return false
    try {
      return Boolean((await this.#router.cluster.effectiveSettings(topic, [retrySourceKey])).get(retrySourceKey))
    } catch (error) {
      if (!isDenial(error)) throw error
      const retries = topic.slice(0, dotAt) + retrySuffix
      return topic.endsWith(defaultDeadSuffix) || all.some(({ name }) => name === retries)
    }
  }
}
