/** The topics of a Redis storage: their keys, the scripts that run on them, and what they share. */
import { isRetriable } from '../../client/deadlines.ts'
import type { RedisConnection } from './connection.ts'
import { keyNamesOf } from './lua.ts'
import { RedisRegistry } from './registry.ts'
import { Attempt, type Call, kindOf, Receipts } from './receipts.ts'
import type { Argument, Commands, Kind } from './request.ts'
import type { scripts } from './scripts.ts'

export type ScriptName = keyof typeof scripts
/** The response of the script `claim`. */
export type Claimed = readonly [answers: number[], jobs: unknown[][]]
export type Recall = () => Promise<Claimed>
/** ioredis defines a method for each script, and a `…Buffer` variant that returns raw bytes. */
type Scripts = Record<string, (keys: readonly string[], words: readonly Argument[]) => Promise<unknown>>

/** The most topics in which one script looks for jobs, because it blocks Redis meanwhile. */
const lookupTopicsMax = 100

export class RedisTopics {
  readonly prefix: string
  readonly registry: RedisRegistry
  readonly #connection: RedisConnection
  readonly #receipts: Receipts
  /** The latest unanswered put of each topic, which the next must not overtake when it draws its ids. */
  readonly #lastPuts = new Map<string, Call>()
  /** The keys of the last script, which the next one usually needs too. */
  #last = { base: '', keys: [] as readonly string[] }

  constructor (connection: RedisConnection, prefix: string) {
    this.#connection = connection
    this.#receipts = new Receipts(connection.timeoutMs)
    this.prefix = prefix
    this.registry = new RedisRegistry(connection, prefix)
  }

  /** Returns a topic's key prefix. For any name, the hash tag in braces puts all its keys in one cluster slot. */
  baseOf (topic: string): string {
    return `${this.prefix}:{topic:${topic}}:`
  }

  topicAt (base: string): string {
    return base.slice(`${this.prefix}:{topic:`.length, -'}:'.length)
  }

  /** Sends a command. This and the next methods are not `async`, because extra promises would slow down every job. */
  request<T> (kind: Kind, key: string, command: (client: Commands, key: string) => Promise<T>): Promise<T> {
    return this.#connection.run(kind, key, client => command(client, key))
  }

  run (name: ScriptName, topic: string, words: readonly Argument[]): Promise<unknown> {
    return this.runAt(name, this.baseOf(topic), words)
  }

  /** @param onLost  is called if a claim may have reserved jobs for nobody, with a function that fetches them */
  runAt (
    name: ScriptName,
    base: string,
    words: readonly Argument[],
    onLost?: (recall: Recall) => void
  ): Promise<unknown> {
    const kind = kindOf(name)
    if (kind === 'read') return this.#connection.run(kind, base, client => this.#send(client, name, base, words))
    const call = this.#receipts.begin()
    const earlier = kind === 'put' ? this.#lastPuts.get(base) : undefined
    if (kind === 'put' && !this.#connection.isCluster) this.#lastPuts.set(base, call)
    const end = (isLost: boolean): void => {
      if (this.#lastPuts.get(base) === call) this.#lastPuts.delete(base)
      if (onLost === undefined || !isLost) return this.#receipts.end(call)
      let found: Claimed | undefined
      onLost(async () => {
        if (found !== undefined) return found
        // The outcomes stay behind, because their size may be why the claim was lost.
        found = await this.#runOnce(call, name, base, words.slice(0, 2), undefined, Attempt.recall) as Claimed
        this.#receipts.end(call)
        return found
      })
    }
    const response = this.#runOnce(call, name, base, words, earlier)
    response.then(
      found => end(call.sends > 1 && onLost !== undefined && (found as Claimed)[1].length === 0),
      error => end(call.sends > 0 && isRetriable(error))
    )
    return response
  }

  #runOnce (
    call: Call,
    name: ScriptName,
    base: string,
    words: readonly Argument[],
    earlier: Call | undefined,
    as?: Attempt
  ): Promise<unknown> {
    return this.#connection.run(
      kindOf(name),
      base,
      client => {
        const attempt = as ?? (call.sends++ > 0 ? Attempt.again : Attempt.first)
        // A retry must know the ids that were given out since the first attempt, because the server may have lost them.
        const drawing = name === 'put' || name === 'putFlow' ? this.registry.drawingWords : []
        const follows = earlier?.hasEnded === false ? ` ${earlier.slot} ${earlier.sequence}` : ''
        return this.#send(client, name, base, [...words, ...drawing, `${call.text} ${attempt}${follows}`])
      },
      words,
      name === 'extend' // a reservation would expire while its renewal waits
    )
  }

  #send (client: Commands, name: ScriptName, base: string, words: readonly Argument[]): Promise<unknown> {
    if (base !== this.#last.base) {
      this.#last = { base, keys: keyNamesOf(this.#connection.isCluster).map(name => base + name) }
    }
    return (client as unknown as Scripts)[`${name}Buffer`]!(this.#last.keys, words)
  }

  /** Splits items into one group per script call: by topic in a Redis Cluster, and otherwise all in one group. */
  groups<T> (items: readonly T[], topicOf: (item: T) => string): Array<readonly T[]> {
    if (items.length === 0) return []
    return this.#connection.isCluster ? [...Map.groupBy(items, topicOf).values()] : [items]
  }

  /** Finds the topic of each job id. No index maps ids to topics, so this searches every topic's jobs and results. */
  async locate (ids: readonly number[]): Promise<Map<number, string>> {
    const found = new Map<number, string>()
    const topics = await this.registry.list()
    const texts = ids.map(textOf)
    const size = this.#connection.isCluster ? 1 : lookupTopicsMax
    await Promise.all(Array.from({ length: Math.ceil(topics.length / size) }, async (_, index) => {
      const group = topics.slice(index * size, (index + 1) * size)
      const words = [ids.length, ...texts, ...group.map(topic => this.baseOf(topic))]
      for (const [job, topic] of await this.run('locate', group[0]!, words) as Array<[number, number]>) {
        found.set(ids[job]!, group[topic]!)
      }
    }))
    return found
  }
}

export const textOf = (id: number): string => String(id).padStart(16, '0')
