/**
 * From the first byte of a transaction to the read that brings its messages: one producer commits at a steady rate, and
 * a consumer of what is committed waits on another connection. Both are in this process, so there is one clock.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { percentiles, type Percentiles } from '../harness.ts'
import { batchField, fetchRequest } from '../../test/support/wire/wire.ts'
import { Client } from '../../test/support/wire/client.ts'
import { Fetcher, forRecords, walkBatches } from './fetch.ts'
import { TransactionalProducer } from './kafka-transactions.ts'
import { type Observed, observe } from './observe.ts'

export interface TransactionLatencyLoad {
  readonly port: number
  readonly serverPid: number
  /** Of one partition. */
  readonly topic: string
  /** The messages of a transaction. */
  readonly batch: Buffer<ArrayBuffer>
  readonly perSecond: number
  readonly warmupTransactions: number
  readonly transactions: number
}

const controlFlag = 0x20
const responseTimeoutMsMax = 30_000

/** @throws when a transaction fails, or does not reach the consumer within half a minute */
export async function transactionLatency (
  load: TransactionLatencyLoad
): Promise<Observed & { latencyMs: Percentiles }> {
  const client = await Client.connect(load.port)
  const fetcher = await Fetcher.connect(load.port)
  const producer = new TransactionalProducer(client, load.topic, { ...load, partitions: 1 })
  let offset = 0
  /** Resolves with the next read that brings messages. */
  const arrival = async (): Promise<void> => {
    const deadline = performance.now() + responseTimeoutMsMax
    for (let isThere = false; !isThere;) {
      if (performance.now() > deadline) {
        throw new Error(`a committed transaction is not readable after ${responseTimeoutMsMax} ms`)
      }
      const response = await fetcher.fetch(
        fetchRequest(load.topic, [{ partition: 0, offset }], 2 ** 20, 500, 'committed')
      )
      forRecords(response, (_, records) => {
        offset = walkBatches(records, offset, at => {
          isThere ||= (records.readInt16BE(at + batchField.attributes) & controlFlag) === 0
        })
      })
    }
  }
  const run = async (transactions: number): Promise<Float64Array> => {
    const latencies = new Float64Array(transactions)
    const began = performance.now()
    for (let i = 0; i < transactions; i++) {
      await sleep(Math.max(0, began + i * 1000 / load.perSecond - performance.now()))
      const started = performance.now()
      const [, arrived] = await Promise.all([producer.commitOne(), arrival().then(() => performance.now())])
      latencies[i] = arrived - started
    }
    return latencies
  }
  try {
    await producer.begin()
    await run(load.warmupTransactions)
    let latencies!: Float64Array
    const observed = await observe(load.serverPid, async () => {
      latencies = await run(load.transactions)
    })
    return { ...observed, latencyMs: percentiles(latencies) }
  } finally {
    client.close()
    fetcher.close()
  }
}
