/**
 * Stores things whose time has not come, before and while clocks are wrong, and judges them by the true time.
 *
 * NothingExpiresEarly: under wrong clocks, every message, committed offset and job result stays.
 * All of them are kept for days.
 * ReplicasKeepAll: no replica removes such a message, so an in-sync replica holds all that its leader does.
 * NothingComesEarly: no delayed message or job is delivered before it is due.
 * DueComes: each one that was due 20 s ago has been delivered.
 */
import { jobsTopic } from '../../../src/protocol/domain/internal-topics.ts'
import { fetch } from '../../../src/protocol/apis/fetch.ts'
import { jobFind, jobFinish, jobPut, jobReserve } from '../../../src/protocol/apis/jobs.ts'
import { listOffsets } from '../../../src/protocol/apis/list-offsets.ts'
import { offsetCommit } from '../../../src/protocol/apis/offset-commit.ts'
import { offsetFetch } from '../../../src/protocol/apis/offset-fetch.ts'
import type { Caller } from '../clients/caller.ts'
import { readTexts } from '../clients/fetched.ts'
import { connect, createTopic } from './cluster.ts'
import type { Siege } from './siege.ts'

const indexes = [0, 1, 2]
const dayMs = 86_400_000
const delaysMs = [10_000, 3 * dayMs]
/** A broker that follows its peers' time knows it to about half a round trip. */
const earlyMsMax = 1000
const lateMsMax = 20_000
const maxBytes = 1 << 20
const earliest = -2

interface Delayed {
  readonly earliestMs: number
  /** It is Infinity until the broker has acknowledged it. */
  latestMs: number
}

export class Keepsakes {
  /** Is added to the true time, when all clocks have been wrong for so long that the brokers must believe them. */
  believedMs = 0
  readonly #siege: Siege
  readonly #kept: Caller
  readonly #later: Caller
  readonly #jobs: Caller
  /** The offset of each partition's first message. */
  readonly #firsts: number[] = []
  readonly #positions = indexes.map(() => 0)
  readonly #committers: Caller[] = []
  readonly #results: number[] = []
  readonly #delayed = new Map<string, Delayed>()
  #token = 1e6
  #round = 0

  constructor (siege: Siege) {
    this.#siege = siege
    this.#kept = connect(siege, 'keeper', 'kept')
    this.#later = connect(siege, 'keeper-delays', 'postponed')
    this.#jobs = connect(siege, 'keeper-jobs', jobsTopic.name)
  }

  /** With one replica, a leader with a wrong clock has no successor. */
  async prepare (config: Record<string, number> = {}): Promise<void> {
    const { client } = this.#kept
    const cluster = { ...this.#siege, shape: { ...this.#siege.shape, replicas: client.pick(1, 3, 3), insyncMin: 1 } }
    const stamps = client.pick('CreateTime', 'LogAppendTime')
    await createTopic(cluster, this.#kept, indexes.length, {
      ...config,
      'message.timestamp.type': stamps,
      'segment.ms': 5000
    })
    await createTopic(cluster, this.#later, indexes.length, { ...config, 'ringmq.delay': true })
  }

  /** Stores one more of each kind. */
  async add (): Promise<void> {
    const round = this.#round++
    await Promise.all([
      ...indexes.map(async index => {
        const offset = await this.#kept.write(index, `kept ${round}`)
        this.#firsts[index] ??= offset
      }),
      ...delaysMs.flatMap(delayMs => [
        this.#delay(
          `message ${round} after ${delayMs} ms`,
          delayMs,
          text => this.#later.write(round % indexes.length, text, [{ key: 'ringmq-delay-ms', value: String(delayMs) }])
        ),
        this.#delay(`job ${round} after ${delayMs} ms`, delayMs, text => this.#put('postponed', text, { delayMs }))
      ]),
      this.#commit(connect(this.#siege, `keeper-${round}`, 'kept')),
      this.#storeResult(`results-${round}`)
    ])
  }

  /** Takes the messages and jobs that the brokers have delivered. */
  async collect (): Promise<void> {
    const beganMs = this.#nowMs
    const texts = (await Promise.all([...indexes.map(index => this.#read(index)), this.#work('postponed')])).flat()
    for (const text of texts) {
      const delayed = this.#delayed.get(text)!
      const earlyMs = Math.round(delayed.earliestMs - this.#nowMs)
      if (earlyMs > earlyMsMax) this.#siege.violate('NothingComesEarly', `${text} came ${earlyMs} ms early`)
      delayed.latestMs = NaN
    }
    for (const [text, { latestMs }] of this.#delayed) {
      if (beganMs > latestMs + lateMsMax) this.#siege.violate('DueComes', `${text} has not come`)
    }
  }

  /** Stops expecting what is delayed now, because a clock that all brokers believe has been put back. */
  excuseLateness (): void {
    for (const delayed of this.#delayed.values()) delayed.latestMs = NaN
  }

  checkReplicas (): void {
    for (const [index, first] of this.#firsts.entries()) {
      const { replicas } = this.#siege.watch.groupIn(`${this.#kept.client.topicId}-${index}`)!
      for (const { broker, role, log: { wantedStartOffset: start } } of replicas.values()) {
        if (start <= first) continue
        this.#siege.violate('ReplicasKeepAll', `broker ${broker}, a ${role}, has removed kept-${index} up to ${start}`)
      }
    }
  }

  async checkAll (): Promise<void> {
    const lose = (what: string): void => this.#siege.violate('NothingExpiresEarly', `${what} is gone`)
    for (const [index, first] of this.#firsts.entries()) {
      const topics = [{ name: 'kept', partitions: [{ index, timestamp: earliest }] }]
      const response = await this.#kept.insist(index, listOffsets, 7, { topics })
      if (response.topics[0]!.partitions[0]!.offset > first) lose(`message ${first} of kept-${index}`)
    }
    for (const caller of this.#committers) {
      const { groups } = await caller.insist('group', offsetFetch, 9, {
        groups: [{ groupId: caller.name, topics: null }]
      })
      if (groups[0]!.topics[0]?.partitions[0]?.committedOffset !== 1) lose(`the offset of ${caller.name}`)
    }
    for (const id of this.#results) {
      const { jobs } = await this.#jobs.insist(0, jobFind, 0, { id, allStates: true })
      if (jobs.length === 0) lose(`the result of job ${id}`)
    }
  }

  get #nowMs (): number {
    return this.#siege.world.nowMs + this.believedMs
  }

  async #delay (text: string, delayMs: number, store: (text: string) => Promise<unknown>): Promise<void> {
    const delayed = { earliestMs: this.#nowMs + delayMs, latestMs: Infinity }
    this.#delayed.set(text, delayed)
    await store(text)
    if (delayed.latestMs === Infinity) delayed.latestMs = this.#nowMs + delayMs
  }

  async #commit (caller: Caller): Promise<void> {
    const topics = [{ name: 'kept', partitions: [{ index: 0, committedOffset: 1 }] }]
    await caller.insist('group', offsetCommit, 9, { groupId: caller.name, memberId: '', topics })
    this.#committers.push(caller)
  }

  async #put (tube: string, text: string, more: { delayMs?: number, keepMs?: number }): Promise<number> {
    const job = { tube, priority: 0, ttrMs: 2000, ownId: text, body: Buffer.from(text), ...more }
    return (await this.#jobs.insist(0, jobPut, 1, { jobs: [job] })).ids[0]!
  }

  /** The result is judged whether or not the job has finished, because an unfinished job stays too. */
  async #storeResult (tube: string): Promise<void> {
    this.#results.push(await this.#put(tube, tube, { keepMs: 3 * dayMs }))
    await this.#work(tube)
  }

  async #work (tube: string): Promise<string[]> {
    const token = ++this.#token
    const { jobs } = await this.#jobs.insist(0, jobReserve, 0, { tubes: [tube], token, limit: 100 })
    const ends = jobs.map(({ id }) => ({ id, token, to: 'deleted' as const, value: Uint8Array.of(1) }))
    if (ends.length > 0) await this.#jobs.attempt(0, jobFinish, 1, { jobs: ends })
    return jobs.map(({ body }) => Buffer.from(body).toString())
  }

  async #read (index: number): Promise<readonly string[]> {
    const fetchOffset = this.#positions[index]!
    const topics = [{ name: 'postponed', partitions: [{ index, fetchOffset, partitionMaxBytes: maxBytes }] }]
    const response = await this.#later.insist(index, fetch, 12, { maxWaitMs: 0, minBytes: 0, maxBytes, topics })
    const { texts, next } = readTexts(
      this.#later.client,
      index,
      fetchOffset,
      response.topics[0]!.partitions[0]!,
      () => {}
    )
    this.#positions[index] = next
    return texts
  }
}
