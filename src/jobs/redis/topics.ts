/** The topics of a Redis storage: their keys, the scripts that run on them, and what they share. */
import type { Commands, RedisConnection } from './connection.ts'
import { keyNames } from './lua.ts'
import type { scripts } from './scripts.ts'

export type Argument = string | number | Buffer
export type ScriptName = keyof typeof scripts
/** ioredis defines a method for each script, and a `…Buffer` variant that returns raw bytes. */
type Scripts = Record<string, (keys: readonly string[], words: readonly Argument[]) => Promise<unknown>>

export class RedisTopics {
  readonly prefix: string
  readonly #connection: RedisConnection
  /** The keys of the last script, which the next one usually needs too. */
  #last = { base: '', keys: [] as readonly string[] }

  constructor (connection: RedisConnection, prefix: string) {
    this.#connection = connection
    this.prefix = prefix
  }

  /** The hash tag is never empty, and ends at the same place for all keys of a topic, whatever the topic's name is. */
  baseOf (topic: string): string {
    return `${this.prefix}:{topic:${topic}}:`
  }

  topicAt (base: string): string {
    return base.slice(`${this.prefix}:{topic:`.length, -'}:'.length)
  }

  /** The methods on the path of every job avoid `async` where they can, because its promises cost measurable time. */
  request<T> (command: (client: Commands) => Promise<T>): Promise<T> {
    return this.#connection.run(command)
  }

  run (name: ScriptName, topic: string, words: readonly Argument[]): Promise<unknown> {
    return this.runAt(name, this.baseOf(topic), words)
  }

  runAt (name: ScriptName, base: string, words: readonly Argument[]): Promise<unknown> {
    if (base !== this.#last.base) this.#last = { base, keys: keyNames.map(name => base + name) }
    const { keys } = this.#last
    return this.#connection.run(client => (client as unknown as Scripts)[`${name}Buffer`]!(keys, words))
  }

  /** Returns ids for new jobs. */
  async newIds (count: number): Promise<number[]> {
    const last = await this.request(client => client.incrby(`${this.prefix}:ids`, count))
    const ids: number[] = []
    for (let id = last - count + 1; id <= last; id++) ids.push(id)
    return ids
  }

  /** Returns the topics that may have jobs or results. */
  async list (): Promise<string[]> {
    return await this.request(async client => await client.smembers(`${this.prefix}:topics`))
  }

  /** Adds topics to the list. Send it just after the script that gives them jobs, or a client could remove them. */
  remember (topics: readonly string[]): Promise<unknown> {
    return this.request(client => client.sadd(`${this.prefix}:topics`, ...topics))
  }

  /** Removes an empty topic from the list. Another client may put a job concurrently, so it checks again afterwards. */
  async forget (topic: string): Promise<void> {
    await this.request(async client => await client.srem(`${this.prefix}:topics`, topic))
    if (await this.request(async client => await client.exists(`${this.baseOf(topic)}jobs`)) === 1) {
      await this.remember([topic])
    }
  }

  /** Returns the topic of a job or a result. It searches every topic, because there is no index of ids across them. */
  async topicOf (id: number): Promise<string | undefined> {
    const topics = await this.list()
    const isThere = await Promise.all(
      topics.map(async topic =>
        await this.request(async client => await client.hexists(`${this.baseOf(topic)}jobs`, textOf(id)))
      )
    )
    return topics[isThere.indexOf(1)]
  }
}

export const textOf = (id: number): string => String(id).padStart(16, '0')
