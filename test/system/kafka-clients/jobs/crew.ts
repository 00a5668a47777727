/** Producers and workers of one client that connect to the next broker when theirs fails, and what they were told. */
import assert from 'node:assert/strict'
import { setTimeout } from 'node:timers/promises'
import { until } from '../../../support/until.ts'
import { Rejection } from '../client-process.ts'
import { Connection, type Job, type JobClient } from './connection.ts'

const producers = 2
const workers = 3
/** Long enough to do a job on a machine that does much else. */
const ttr = 10
const pauseMs = 10

export class Crew {
  readonly client: JobClient
  readonly #servers: readonly string[]
  readonly #tube: string
  readonly #members: Array<Promise<void>> = []
  readonly #connections = new Set<Connection>()
  /** How often each member has put or deleted a job. */
  readonly #successes: number[] = []
  /** Jobs whose `put` was acknowledged. */
  readonly #put: number[] = []
  /** Jobs whose `delete` was acknowledged, once for each time. */
  readonly #deleted: number[] = []
  /** Jobs with a `delete` of which nobody knows whether it had its effect. */
  readonly #unsure = new Set<number>()
  #isProducing = true
  #isClosed = false
  #lastError: unknown

  /** @param servers  HOST:PORT of each broker */
  constructor (client: JobClient, servers: readonly string[]) {
    this.client = client
    this.#servers = servers
    this.#tube = `tube-of-${client.name}`
  }

  start (): void {
    for (let member = 0; member < producers + workers; member++) {
      this.#successes.push(0)
      this.#members.push(
        member < producers
          ? this.#stay(member, this.#produce, () => this.#isProducing)
          : this.#stay(member, this.#work, () => true)
      )
    }
  }

  /** Connects to one broker after the other. */
  async #stay (
    member: number,
    work: (connection: Connection, member: number) => Promise<void>,
    isNeeded: () => boolean
  ): Promise<void> {
    for (let next = member; isNeeded() && !this.#isClosed; next++) {
      const connection = this.#connect(next)
      await connection.usesOnly(this.#tube).then(async () => await work.call(this, connection, member)).catch(
        (error: unknown) => {
          this.#lastError = error
        }
      )
      this.#connections.delete(connection)
      await connection.close()
    }
  }

  #connect (server: number): Connection {
    const connection = new Connection(this.client, this.#servers[server % this.#servers.length]!)
    this.#connections.add(connection)
    return connection
  }

  async #produce (connection: Connection, member: number): Promise<void> {
    while (this.#isProducing) {
      this.#put.push(await connection.put('work', { ttr }))
      this.#successes[member]!++
      await setTimeout(pauseMs)
    }
  }

  async #work (connection: Connection, member: number): Promise<void> {
    for (;;) {
      const [id] = await connection.ask('reserve') as Job
      await connection.ask('delete', id).catch((error: unknown) => {
        if (!(error instanceof Rejection && error.message === 'NOT_FOUND')) this.#unsure.add(id)
        throw error
      })
      this.#deleted.push(id)
      this.#successes[member]!++
    }
  }

  /** Waits until each member has put or deleted some more jobs. */
  async goesOn (): Promise<void> {
    const before = [...this.#successes]
    await this.#until(
      'each member goes on',
      () => this.#successes.every((count, member) => count >= before[member]! + 10)
    )
  }

  /** Waits until no job is left. @throws when a job was lost, or deleted twice */
  async finish (): Promise<void> {
    this.#isProducing = false
    await Promise.all(this.#members.slice(0, producers))
    const connection = this.#connect(0)
    await this.#until('no job is left', async () => {
      const counts = await connection.stats('stats-tube', this.#tube)
      return ['ready', 'delayed', 'reserved', 'buried'].every(state => counts[`current-jobs-${state}`] === '0')
    })
    const isGone = (id: number): boolean => this.#deleted.includes(id) || this.#unsure.has(id)
    await this.#until('workers had every job', () => this.#put.every(isGone))
    assert.equal(new Set(this.#deleted).size, this.#deleted.length, 'no job is deleted twice')
  }

  async #until (what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
    await until(holds, what).catch((error: unknown) => {
      throw new Error(String(error), { cause: this.#lastError })
    })
  }

  async close (): Promise<void> {
    this.#isClosed = true
    await Promise.all([...this.#connections].map(async connection => await connection.close()))
    await Promise.all(this.#members)
  }
}
