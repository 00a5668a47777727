/** A consumer group with one member at a time, and all that its members have received. */
import type { Test } from 'tap'
import type { Admin } from '../../../../src/index.ts'
import { sleep } from '../../../support/cluster-client.ts'
import { type Client, type Member, type Reading, until } from '../client.ts'
import type { Topic } from './topic.ts'

export type GroupClient = Pick<Client, 'name' | 'join'>

const waitMsMax = 180_000

export class Group {
  readonly id: string
  readonly topic: Topic
  readonly received: string[] = []
  /** Messages that came again because the member had to rejoin before it could commit them, as in Kafka. */
  readonly redelivered: string[] = []
  readonly #client: GroupClient
  readonly #reading: Reading
  #running: Member | undefined

  constructor (client: GroupClient, topic: Topic, reading: Reading) {
    this.id = `${client.name}-${topic.name}-${reading.isolation}`
    this.topic = topic
    this.#client = client
    this.#reading = reading
  }

  async start (brokers: readonly string[]): Promise<void> {
    const member = await this.#client.join!({ broker: brokers.join(), topic: this.topic.name }, this.id, this.#reading)
    this.#running = member
    await until(`${this.id} has its partitions`, [member], () => member.assigned.length > 0, waitMsMax)
  }

  async stop (): Promise<void> {
    await this.#running?.close()
    this.#collect()
    this.#running = undefined
  }

  /** Waits until the group has received and committed every message. */
  async catchUp (admin: Admin): Promise<void> {
    const messages = this.topic.messages(this.#reading.isolation)
    const end = performance.now() + waitMsMax
    for (;; await sleep(200)) {
      const { failure, received } = this.#running!
      if (failure !== undefined) throw new Error(`${this.id} has failed: ${failure.message}`)
      const missing = messages.filter(({ name }) => !received.has(name) && !this.received.includes(name))
      const { offsets = [] } = await admin.getGroupInfo(this.id) ?? {}
      const isCommitted = messages.every(message =>
        offsets.some(({ partition, offset }) => partition === message.partition && offset > message.offset)
      )
      if (missing.length === 0 && isCommitted) return this.#collect()
      if (performance.now() > end) {
        throw new Error(`${this.id} lacks [${missing.map(({ name }) => name)}], and is at ${JSON.stringify(offsets)}`)
      }
    }
  }

  /** Takes what the member has received since all was last committed. */
  #collect (): void {
    const committedCount = this.received.length
    let repeatable = new Set<string>()
    for (const event of this.#running?.history.splice(0) ?? []) {
      if (event === 'assigned') repeatable = new Set(this.received.slice(committedCount))
      else if (repeatable.delete(event)) this.redelivered.push(event)
      else this.received.push(event)
    }
  }

  check (t: Test): void {
    const sent = this.topic.messages(this.#reading.isolation).map(({ name }) => name)
    // The sort is stable, so it keeps the order within each partition.
    const byPartition = (names: string[]): string => names.toSorted((a, b) => parseInt(a) - parseInt(b)).join(' ')
    t.equal(byPartition(this.received), byPartition(sent), `${this.id} has its ${sent.length} messages in order`)
    if (this.redelivered.length > 0) t.comment(`it rejoined before its commit, and repeated ${this.redelivered}`)
  }
}
