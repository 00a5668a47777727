/**
 * Parses the subscriptions and assignments of classic consumers. A classic group needs only the topics, to tell whether
 * an offset is still in use. Numbers are big-endian, and later fields are ignored.
 *
 * ```
 *  subscription  version int16 | topics [name] | user data bytes | from version 1: owned [name, partitions [int32]]
 *  assignment    version int16 | topics [name, partitions [int32]] | user data bytes
 * ```
 */
import type { GroupChanged } from './group-entry.ts'

export interface TopicEntry {
  readonly name: string
  readonly partitions: readonly number[]
}

export interface Subscription {
  readonly topics: ReadonlySet<string>
  readonly hasUserData: boolean
  readonly owned: readonly TopicEntry[]
}

export interface Assignment {
  readonly topics: readonly TopicEntry[]
  readonly hasUserData: boolean
}

/**
 * Returns the topics that the members of a generation subscribe to, or null if there are no members or a subscription
 * cannot be parsed.
 */
export function topicsRead (generation: GroupChanged | undefined): string[] | null {
  if (generation?.protocolType !== 'consumer' || generation.members.length === 0) return null
  const topics = new Set<string>()
  for (const { protocols } of generation.members) {
    const metadata = protocols.find(([name]) => name === generation.protocolName)?.[1]
    const read = metadata === undefined ? null : subscribedTopics(metadata)
    if (read === null) return null
    for (const topic of read) topics.add(topic)
  }
  return [...topics]
}

/** Returns the topics, or null if the bytes are not a subscription. */
export function subscribedTopics (metadata: Uint8Array): Set<string> | null {
  return parse(metadata, fields => fields.names())
}

/** Some clients, such as @platformatic/kafka, announce version 1 and omit its field. */
export function parseSubscription (metadata: Uint8Array): Subscription | null {
  return parse(metadata, (fields, version) => ({
    topics: fields.names(),
    hasUserData: fields.skipUserData(),
    owned: version < 1 || fields.isAtEnd ? [] : fields.entries()
  }))
}

/** A member that its leader has omitted has no bytes at all. */
export function parseAssignment (bytes: Uint8Array): Assignment | null {
  if (bytes.length === 0) return { topics: [], hasUserData: false }
  return parse(bytes, fields => ({ topics: fields.entries(), hasUserData: fields.skipUserData() }))
}

function parse<Value> (bytes: Uint8Array, read: (fields: Fields, version: number) => Value): Value | null {
  const fields = new Fields(bytes)
  const value = read(fields, fields.integer(2))
  return fields.isMalformed ? null : value
}

/** Reads one field after another. Once the bytes have proved malformed, all fields are empty. */
class Fields {
  isMalformed = false
  readonly #bytes: Buffer
  #position = 0

  constructor ({ buffer, byteOffset, length }: Uint8Array) {
    this.#bytes = Buffer.from(buffer, byteOffset, length)
  }

  get isAtEnd (): boolean {
    return this.#position === this.#bytes.length
  }

  integer (bytes: 2 | 4): number {
    return this.#skip(bytes) ? this.#bytes.readIntBE(this.#position - bytes, bytes) : 0
  }

  names (): Set<string> {
    return new Set(this.#list(() => this.#name()))
  }

  entries (): TopicEntry[] {
    return this.#list(() => ({ name: this.#name(), partitions: this.#list(() => this.integer(4)) }))
  }

  /** Returns whether there was any. */
  skipUserData (): boolean {
    const bytes = this.isAtEnd ? 0 : this.integer(4)
    return bytes > 0 && this.#skip(bytes)
  }

  #name (): string {
    const bytes = this.integer(2)
    return this.#skip(bytes) ? this.#bytes.toString('utf8', this.#position - bytes, this.#position) : ''
  }

  #list<Item> (read: () => Item): Item[] {
    const items: Item[] = []
    for (let left = this.integer(4); left > 0 && !this.isMalformed; left--) items.push(read())
    return items
  }

  #skip (bytes: number): boolean {
    this.#position += bytes
    this.isMalformed ||= bytes < 0 || this.#position > this.#bytes.length
    return !this.isMalformed
  }
}
