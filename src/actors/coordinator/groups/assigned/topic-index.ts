/** A coordinator's view of the topics that members can subscribe to, and of the names that match their patterns. */
import { assert } from '../../../../base/assert.ts'
import type { TopicId } from '../../../../base/ids.ts'
import { longPatterns, Pattern } from '../../../../base/text/pattern.ts'
import type { AuditedClient } from '../../../../security/audit.ts'

export interface KnownTopic {
  readonly id: TopicId
  readonly name: string
  readonly partitionCount: number
}

/** The copies of the metadata and the ACLs on the coordinator's thread. They may lag behind the cluster. */
export interface TopicCatalog {
  /** Returns an object that is replaced whenever the metadata changes, or undefined until it has been loaded. */
  revision(): object | undefined
  /** Returns all topics except the internal ones. */
  topics(): Iterable<KnownTopic>
  readonly nameOf: (topicId: TopicId) => string | undefined
  /** Names the broker and thread that lead a partition. Clients see a thread with its own port as a broker. */
  leaderOf(topicId: TopicId, partition: number): string
  /** Returns the longest retention of offsets among the brokers, -1 if any has none, or Infinity while unknown. */
  offsetsRetentionMs(): number
  /** Returns the cluster's feature level, or 0 while that is unknown. */
  featureLevel(): number
  /** Returns a number that changes whenever the ACLs do. */
  aclVersion(): number
  /** Whether the ACLs are current enough to decide about this caller. Right after startup, they may be stale. */
  canDecide(caller: AuditedClient): boolean
  mayDescribe(caller: AuditedClient, topic: string): boolean
}

/** The most searches in progress. Each holds a compiled pattern, which can take a megabyte. */
const searchesMax = 32

interface Matches {
  /** The number of members that subscribe to the pattern. */
  users: number
  names: readonly string[]
  /** The topics for which `names` is complete, or undefined until the first search has ended. */
  tried: ReadonlyMap<string, KnownTopic> | undefined
  search: Generator<void, void> | undefined
}

export class TopicIndex {
  readonly catalog: TopicCatalog
  /** Rises whenever a subscription may have come to mean other partitions. Leader changes do not affect it. */
  version = 0
  readonly #patterns = new Map<string, Matches>()
  /** The patterns that have not been tried on all topics, in the order in which they get their next slice. */
  readonly #due = new Set<string>()
  #topics: ReadonlyMap<string, KnownTopic> = new Map()
  #revision: object | undefined
  #aclVersion = -1
  #isShortestNext = false

  constructor (catalog: TopicCatalog) {
    this.catalog = catalog
  }

  get patternCount (): number {
    return this.#patterns.size
  }
  /** Whether {@link matchSlice} has work to do. */
  get isMatching (): boolean {
    return this.#due.size > 0 && this.#revision !== undefined
  }

  /** Catches up with the catalog. Returns false if that has no metadata yet. */
  refresh (): boolean {
    const [revision, aclVersion] = [this.catalog.revision(), this.catalog.aclVersion()]
    if (revision === undefined) return false
    if (aclVersion !== this.#aclVersion) this.version++
    if (revision !== this.#revision) this.#setTopics([...this.catalog.topics()])
    this.#aclVersion = aclVersion
    this.#revision = revision
    return true
  }

  byName (name: string): KnownTopic | undefined {
    return this.#topics.get(name)
  }

  hasPattern (source: string): boolean {
    return this.#patterns.has(source)
  }

  /** Returns the names that match a pattern, or undefined until its first search has ended. */
  matching (source: string): readonly string[] | undefined {
    const matches = this.#patterns.get(source)
    return source === '' ? [] : matches?.tried === undefined ? undefined : matches.names
  }

  /** Whether {@link matching} accounts for the topic with this name. */
  hasTried (source: string, name: string): boolean {
    return source === '' || this.#patterns.get(source)?.tried?.has(name) === true
  }

  /** Whether {@link matching} may still lack some of the known topics. */
  isDue (source: string): boolean {
    return this.#due.has(source)
  }

  /** Notes that a member has started or stopped subscribing to a pattern. */
  countUser (source: string, change: 1 | -1): void {
    if (source === '') return
    if (!this.#patterns.has(source)) {
      this.#patterns.set(source, { users: 0, names: [], tried: undefined, search: undefined })
      this.#due.add(source)
    }
    const matches = this.#patterns.get(source)!
    matches.users += change
    if (matches.users > 0) return
    this.#patterns.delete(source)
    this.#due.delete(source)
  }

  /**
   * Does a bounded amount of matching. Patterns take turns, so an expensive one does not hold up the others. But while
   * memory is short, a search begins only after the others have ended.
   */
  matchSlice (isMemoryShort = false): void {
    const started = [...this.#due].filter(source => this.#patterns.get(source)!.search !== undefined)
    const source = isMemoryShort
      ? started[0] ?? this.#nextSingleSearch()
      : started.length < searchesMax
      ? this.#due.values().next().value
      : started[0]
    if (source === undefined) return
    const matches = this.#patterns.get(source)!
    matches.search ??= search(source, matches, this.#topics)
    if (matches.search.next().done === true) matches.search = undefined
    this.#due.delete(source)
    if (matches.tried !== this.#topics) this.#due.add(source)
  }

  /** @param patterns  the pattern of each member of the coordinator's groups */
  checkInvariants (patterns: readonly string[]): void {
    const users = Map.groupBy(patterns.filter(source => source !== ''), source => source)
    assert(users.size === this.#patterns.size && this.#due.isSubsetOf(users), 'a pattern is kept while it is used')
    for (const [source, matches] of this.#patterns) {
      assert(matches.users === users.get(source)?.length, 'the users of a pattern are counted')
      assert(this.#due.has(source) === (matches.tried !== this.#topics), 'a pattern is due until it is up to date')
    }
  }

  /** The oldest and the shortest pattern alternate, so that a simple one does not wait for all the expensive ones. */
  #nextSingleSearch (): string | undefined {
    const due = [...this.#due]
    this.#isShortestNext = !this.#isShortestNext
    return this.#isShortestNext ? due[0] : due.sort((a, b) => a.length - b.length)[0]
  }

  #setTopics (topics: readonly KnownTopic[]): void {
    const isKnown = ({ id, name, partitionCount }: KnownTopic): boolean =>
      this.byName(name)?.id === id && this.byName(name)?.partitionCount === partitionCount
    if (topics.length === this.#topics.size && topics.every(isKnown)) return
    this.#topics = new Map(topics.map(topic => [topic.name, topic]))
    for (const source of this.#patterns.keys()) this.#due.add(source)
    this.version++
  }
}

/** Tries a pattern on the names that are new to it. The compiled pattern is not kept, because it can be large. */
function* search (source: string, matches: Matches, topics: ReadonlyMap<string, KnownTopic>): Generator<void, void> {
  const untried = topics.keys().filter(name => matches.tried?.has(name) !== true)
  const pattern = Pattern.compile(source, longPatterns)
  const found = pattern === undefined ? [] : yield* pattern.filter(untried, name => name)
  matches.names = matches.names.filter(name => topics.has(name)).concat(found)
  matches.tried = topics
}
