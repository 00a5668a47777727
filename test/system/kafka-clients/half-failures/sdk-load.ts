/** The SDK with its default timeouts. It does the work of the other clients, and delayed messages and jobs too. */
import { setTimeout as sleep } from 'node:timers/promises'
import { RingMQ } from '../../../../src/index.ts'
import { type Ledger, partitions } from './ledger.ts'

const pauseMs = 300
const value = Buffer.alloc(1000, 'x')

export class SdkLoad {
  /** How long each acknowledged send took, in the order of the acknowledgements. */
  readonly latenciesMs: number[] = []
  readonly #client: RingMQ
  readonly #ledger: Ledger
  readonly #loops: Array<Promise<void>> = []
  readonly #onError = (error: unknown): void => this.#ledger.failed(error)
  #isClosed = false

  constructor (brokers: string[], rate: number, ledger: Ledger) {
    this.#client = new RingMQ({ brokers })
    this.#ledger = ledger
    this.#send(rate)
    this.#consume()
    this.#transact()
    this.#delay()
    this.#runJobs()
  }

  async close (): Promise<void> {
    this.#isClosed = true
    await this.#client.close({ timeout: '1s' }).catch(this.#onError)
    await Promise.all(this.#loops)
  }

  #repeat (step: (number: number) => Promise<unknown>, everyMs = pauseMs): void {
    const loop = async (): Promise<void> => {
      for (let number = 0; !this.#isClosed; number++, await sleep(everyMs)) await step(number).catch(this.#onError)
    }
    this.#loops.push(loop())
  }

  #send (rate: number): void {
    const producer = this.#client.producer()
    const startMs = performance.now()
    let next = 0
    this.#repeat(async () => {
      const nowMs = performance.now()
      while (next < (nowMs - startMs) * rate / 1000) {
        const number = next++
        producer.send({ topic: 'load', partition: number % partitions, key: `sdk ${number}`, value }).then(() => {
          this.#ledger.succeeded('sends', number)
          this.latenciesMs.push(performance.now() - nowMs)
        }, this.#onError)
      }
    }, 40)
  }

  #consume (): void {
    const topics = ['load', 'reminders']
    const consumer = this.#client.consumer({ group: 'sdk', topics, commit: 'manual', onError: this.#onError })
    let last: { topic: string, partition: number, offset: number } | undefined
    this.#repeat(() =>
      consumer.forEach(message => {
        const [sender, number] = String(message.key).split(' ')
        if (sender === 'sdk') {
          this.#ledger.succeeded(message.topic === 'load' ? 'deliveries' : 'delayed', Number(number))
        }
        last = message
      })
    )
    this.#repeat(async () => {
      if (last === undefined) return
      await consumer.commitOffset(last.topic, last.partition, last.offset + 1)
      this.#ledger.succeeded('commits', 0)
    })
  }

  #transact (): void {
    const producer = this.#client.producer({ transactionalId: 'sdk' })
    this.#repeat(async number => {
      await producer.transaction(tx => {
        tx.send({ topic: 'payments', partition: number % 3, key: `sdk ${number}`, value: '' })
      })
      this.#ledger.succeeded('transactions', number)
    })
  }

  #delay (): void {
    const producer = this.#client.producer()
    this.#repeat(async number => {
      await producer.send({ topic: 'reminders', key: `sdk ${number}`, value: '', delay: 500 })
      this.#ledger.promised.delayed.add(number)
    })
  }

  #runJobs (): void {
    const queue = this.#client.jobs()
    this.#repeat(async number => {
      // A job whose reservation never reached the worker comes back after this time.
      await queue.put('mail', String(number), { ttr: '20s' })
      this.#ledger.promised.jobs.add(number)
    })
    this.#repeat(async () => {
      const job = await queue.reserve('mail')
      if (job === undefined) return
      await queue.delete(job)
      this.#ledger.succeeded('jobs', Number(String(job.body)))
    }, 10)
  }
}
