/** Sends and cancels the reminders of run.ts in all ways, and keeps what was promised. A value identifies a reminder. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { RingMQ, RingMQError, Transaction } from '../../../../src/index.ts'
import type { Client, Target } from '../client.ts'
import { java } from '../java.ts'
import { pythonClients } from '../python.ts'

export const topic = 'reminders'
const librdkafka = pythonClients.find(({ name }) => name === 'confluent-kafka')!
const aborted = new Error('aborted on purpose')

type Outcome = 'cancelled' | 'missed' | 'failed' | 'unknown'

const every = (names: readonly string[], nth: number, from: number): string[] =>
  names.filter((_, index) => index % nth === from)

async function inChunks (names: string[], size: number, pauseMs: number, work: (chunk: string[]) => Promise<unknown>) {
  for (let at = 0; at < names.length; at += size) await Promise.all([work(names.slice(at, at + size)), sleep(pauseMs)])
}

export class Reminders {
  /** The values that must arrive, and those that must not. One whose outcome is unknown is in neither set. */
  readonly expected = new Set<string>()
  readonly cancelled = new Set<string>()
  /** Reported as missed, although they were stored and not due. */
  readonly missed = new Set<string>()
  readonly counts = new Map<string, number>()
  readonly dueMs: number
  readonly #client: RingMQ
  readonly #target: Target

  private constructor (client: RingMQ, broker: string, dueMs: number) {
    this.#client = client
    this.#target = { broker, topic }
    this.dueMs = dueMs
  }

  static async open (client: RingMQ, broker: string, delayMs: number): Promise<Reminders> {
    await java.prepare()
    await librdkafka.prepare()
    return new Reminders(client, broker, Date.now() + delayMs)
  }

  get #delay (): `${number}ms` {
    return `${Math.max(1, this.dueMs - Date.now())}ms`
  }

  async send (names: readonly string[]): Promise<void> {
    const producer = this.#client.producer({ transactionalId: 'remind' })
    const message = (name: string) => ({ topic, key: name, value: name, delayName: name, delay: this.#delay })
    const headers = (name: string) => [['ringmq-delay-id', name], ['ringmq-deliver-at', `${this.dueMs}`]] as const
    const byJava = every(names, 3, 0).map(name => ({ key: name, value: name, headers: headers(name) }))
    await Promise.all([
      java.produce(this.#target, byJava, { idempotent: true }),
      inChunks(every(names, 3, 1), 2000, 0, chunk => this.#client.producer().sendBatch(chunk.map(message))),
      inChunks(
        every(names, 3, 2),
        500,
        0,
        chunk => producer.transaction(tx => Promise.all(chunk.map(name => tx.send(message(name)))))
      )
    ])
    for (const name of names) this.expected.add(name)
  }

  /** Takes a few seconds, so that a fault meets all of the ways. */
  async cancel (names: readonly string[]): Promise<void> {
    const paced = async (from: number, nth: number, work: (chunk: string[]) => Promise<unknown>): Promise<void> => {
      const own = every(names, nth, from)
      await inChunks(own, Math.ceil(own.length / 10), 400, work)
    }
    const byOption = (name: string) => ({ topic, key: name, value: 'paid', cancelDelayed: { topic, delayName: name } })
    const byHeader = (name: string) => ({ topic, value: null, headers: { 'ringmq-delay-cancel': name } })
    await Promise.all([
      this.#cancelWith(java, every(names, 4, 0), true),
      this.#cancelWith(librdkafka, every(names, 4, 1), false),
      paced(2, 4, chunk =>
        Promise.all(chunk.map(async name => {
          const outcome = await this.#client.producer().send(byOption(name)).then(outcomeOf, () => 'unknown' as const)
          this.#record('the SDK', name, outcome)
        }))),
      paced(3, 8, chunk => this.#transact('transactions', chunk, async (tx, name) => await tx.send(byOption(name)))),
      paced(7, 8, chunk =>
        this.#transact('headers in transactions', chunk, async (tx, name) => {
          await tx.send(byHeader(name))
          return { matched: true }
        }))
    ])
  }

  async #cancelWith (client: Client, names: string[], idempotent: boolean): Promise<void> {
    const samples = names.map(name => ({ key: name, value: 'paid', headers: [['ringmq-delay-cancel', name] as const] }))
    await client.produce(this.#target, samples, { idempotent })
    for (const name of names) this.#record(client.name, name, 'cancelled')
    if (idempotent) await this.#sendAgain(every(names, 10, 0))
  }

  /** The first name gets a transaction of its own, which aborts. */
  async #transact (
    way: string,
    names: string[],
    cancel: (tx: Transaction, name: string) => Promise<{ readonly matched?: boolean }>
  ): Promise<void> {
    const producer = this.#client.producer({ transactionalId: way.replaceAll(' ', '-') })
    const run = async (chunk: string[], aborts: boolean): Promise<void> => {
      const outcomes = await producer.transaction(async tx => {
        const sent = await Promise.all(chunk.map(name => cancel(tx, name)))
        if (aborts) throw aborted
        return sent.map(outcomeOf)
      }).catch(({ code }: RingMQError) => chunk.map((): Outcome => code === 'OUTCOME_UNKNOWN' ? 'unknown' : 'failed'))
      for (const [index, name] of chunk.entries()) this.#record(way, name, outcomes[index]!)
    }
    await run(names.slice(0, 1), true)
    await run(names.slice(1), false)
    await this.#sendAgain(names.slice(1, 3).filter(name => this.cancelled.has(name)))
  }

  /** The cancellation of a transaction may still be on its way, so the new reminder replaces the old one if need be. */
  async #sendAgain (names: string[]): Promise<void> {
    await Promise.all(names.map(async name => {
      const message = { topic, key: name, value: `${name} again`, delayName: name, replace: true }
      await this.#client.producer().send({ ...message, delay: this.#delay })
      this.expected.add(message.value)
      this.#count('names used again')
    }))
  }

  #record (way: string, name: string, reported: Outcome): void {
    const outcome = reported !== 'failed' && Date.now() > this.dueMs - 5000 ? 'too late' : reported
    this.#count(`${way}, ${outcome}`)
    if (outcome === 'missed') this.missed.add(name)
    else if (outcome !== 'failed') this.expected.delete(name)
    if (outcome === 'cancelled') this.cancelled.add(name)
  }

  #count (what: string): void {
    this.counts.set(what, (this.counts.get(what) ?? 0) + 1)
  }
}

const outcomeOf = ({ matched }: { readonly matched?: boolean }): Outcome =>
  matched === undefined ? 'unknown' : matched ? 'cancelled' : 'missed'
