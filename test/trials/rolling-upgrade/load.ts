/** Steady work of four kinds on a cluster, and the check that no call has failed and nothing is missing. */
import type { Test } from 'tap'
import type { RingMQ } from '../../../src/index.ts'
import type { JobQueue } from '../../../src/jobs/index.ts'
import { sleep } from '../../support/cluster-client.ts'
import { until } from '../../support/until.ts'
import type { Package } from '../../compat/kit/installation.ts'

const partitions = 6
const topics = ['messages', 'debits', 'credits', 'shared']
const kinds = ['messages', 'transactions', 'shares', 'jobs'] as const
type Kind = typeof kinds[number]

export class Load {
  readonly #client: RingMQ
  readonly #queue: JobQueue
  readonly #pauseMs: number
  /** The numbers whose writes were acknowledged. */
  readonly #acknowledged = Object.fromEntries(kinds.map(kind => [kind, new Set()])) as Record<Kind, Set<number>>
  readonly #aborted = new Set<number>()
  readonly #handled = { shares: [] as number[], jobs: [] as number[] }
  readonly #failures: string[] = []
  /** What the share consumer reports while it goes on, such as an outage that it waits through. */
  readonly #reports: string[] = []
  #writers: Array<Promise<void>> = []
  #readers: Array<Promise<unknown>> = []
  #isWriting = true
  #isWorking = true

  /** @param pauseMs  how long each of the seven writers rests after a write */
  constructor ({ client, library }: Package, brokers: string[], pauseMs: number) {
    this.#pauseMs = pauseMs
    this.#client = new client.RingMQ({ brokers, timeout: '60s' })
    this.#queue = new library.JobQueue({ storage: new library.BrokerStorage({ brokers, timeout: '60s' }) })
  }

  async start (): Promise<void> {
    const [client, queue] = [this.#client, await this.#queue.start()]
    for (const name of topics) await client.admin().ensureTopic({ name, partitions, replicas: 3 })
    const [producer, transactional] = [client.producer(), client.producer({ transactionalId: 'transfers' })]
    const message = (topic: string, number: number) => ({ topic, partition: number % partitions, value: `${number}` })
    const abort = new Error('aborted on purpose')
    this.#writers = [
      ...[0, 1, 2, 3].map(lane =>
        this.#repeat('messages', number => producer.send(message('messages', number)), lane, 4)
      ),
      this.#repeat('shares', number => producer.send(message('shared', number))),
      // Jobs of the second tube stay in the queue throughout the upgrade.
      this.#repeat('jobs', number => queue.put(number % 4 === 0 ? 'kept' : 'worked', `${number}`, { ttr: '10s' })),
      this.#repeat('transactions', number =>
        transactional.transaction(async tx => {
          await Promise.all([tx.send(message('debits', number)), tx.send(message('credits', number))])
          if (number % 5 !== 4) return
          this.#aborted.add(number)
          throw abort
        }).catch(error => {
          if (error === abort) return false
          throw error
        }))
    ]
    const onError = (error: unknown): number => this.#reports.push(String(error))
    this.#readers = [
      client.shareConsumer({ group: 'sharing', topics: ['shared'], onError })
        .run(({ value }) => {
          this.#handled.shares.push(Number(value))
        }, { concurrency: 10 }),
      this.#work('worked')
    ]
  }

  /** Waits until every kind of work has made progress. */
  async goesOn (): Promise<void> {
    const counts = (): number[] => [
      ...kinds.map(kind => this.#acknowledged[kind].size),
      this.#handled.shares.length,
      this.#handled.jobs.length
    ]
    const before = counts()
    await until(() => counts().every((count, index) => count > before[index]! + 10), 'all kinds of work go on')
  }

  async check (t: Test): Promise<void> {
    this.#isWriting = false
    await Promise.all(this.#writers)
    const { messages, transactions } = this.#acknowledged
    const [stored, debits, credits] = [
      await this.#read('messages'),
      await this.#read('debits'),
      await this.#read('credits')
    ]
    t.same([...messages.difference(new Set(stored))], [], `all ${messages.size} acknowledged messages are there`)
    t.equal(new Set(stored).size, stored.length, 'none is there twice')
    t.same(
      [...transactions.difference(new Set(debits))],
      [],
      `all ${transactions.size} committed transactions are there`
    )
    t.same([debits, new Set(debits).size], [credits, debits.length], 'each is there whole, and once')
    t.same(
      debits.filter(number => this.#aborted.has(number)),
      [],
      `none of ${this.#aborted.size} aborted ones is there`
    )
    this.#readers.push(this.#work('kept'))
    for (const kind of ['shares', 'jobs'] as const) {
      const [acknowledged, handled] = [this.#acknowledged[kind], this.#handled[kind]]
      await until(() => acknowledged.isSubsetOf(new Set(handled)), `all ${kind} are handled`)
      const name = kind === 'shares' ? 'share records' : kind
      t.pass(`all ${acknowledged.size} ${name} were handled, ${handled.length - new Set(handled).size} of them again`)
    }
    t.same(this.#failures, [], 'no call has failed')
    t.comment(`the share consumer made ${this.#reports.length} reports ${[...new Set(this.#reports)].join('; ')}`)
  }

  async close (): Promise<void> {
    this.#isWriting = this.#isWorking = false
    await Promise.all([this.#client.close({ timeout: '5s' }), this.#queue.close({ timeout: '5s' })])
    await Promise.allSettled([...this.#writers, ...this.#readers])
  }

  /** @param write  resolves to false if it has written nothing on purpose */
  async #repeat (kind: Kind, write: (number: number) => Promise<unknown>, first = 0, step = 1): Promise<void> {
    for (let number = first; this.#isWriting; number += step) {
      try {
        if (await write(number) !== false) this.#acknowledged[kind].add(number)
      } catch (error) {
        this.#failures.push(`${kind}: ${error}`)
      }
      await sleep(this.#pauseMs)
    }
  }

  async #work (tube: string): Promise<void> {
    while (this.#isWorking) {
      try {
        const job = await this.#queue.reserve(tube, { timeout: '1s' })
        if (job === undefined) continue
        this.#handled.jobs.push(Number(job.body))
        await this.#queue.delete(job)
      } catch (error) {
        this.#failures.push(`worker: ${error}`)
        await sleep(this.#pauseMs)
      }
    }
  }

  /** Returns the committed numbers of a topic, in ascending order. */
  async #read (topic: string): Promise<number[]> {
    const reader = this.#client.reader({ topic })
    const numbers: number[] = []
    for (const [partition, { start, end }] of (await this.#client.admin().getTopicInfo(topic)).partitions.entries()) {
      let offset = start
      await until(async () => {
        const { messages, nextOffset } = await reader.fetch({ partition, offset })
        numbers.push(...messages.map(({ value }) => Number(value)))
        offset = nextOffset
        return offset >= end
      }, `${topic}/${partition} is read to its end`)
    }
    return numbers.sort((a, b) => a - b)
  }
}
