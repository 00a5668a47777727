/**
 * Producers that commit one transaction after the other, as clients of version 2 do: Produce 12 makes the partitions
 * take part, EndTxn 5 brings the next epoch. Each has a connection and a transactional id of its own, and one request
 * in flight.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { percentiles, type Percentiles } from '../harness.ts'
import {
  apiKey,
  batchField,
  findCoordinatorRequest,
  type Reader,
  request,
  sealBatch,
  type Writer
} from '../../test/support/wire/wire.ts'
import { Client } from '../../test/support/wire/client.ts'
import { type Observed, observe } from './observe.ts'

export interface TransactionLoad {
  readonly port: number
  readonly serverPid: number
  readonly topic: string
  readonly partitions: number
  readonly connections: number
  readonly warmupTransactions: number
  readonly transactions: number
  readonly secondsMax: number
  /** One for each partition, written in each transaction. */
  readonly batch: Buffer<ArrayBuffer>
}

export interface TransactionOutcome extends Observed {
  readonly transactions: number
  /** From the first byte that is sent to the answer that it is committed. */
  readonly latencyMs: Percentiles
}

const transactionalFlag = 0x10
/**
 * What clients answer by sending the same again: the markers of the last transaction are not everywhere yet (51), or
 * the partition or the coordinator is on its way to another thread (6, 16).
 */
const passing: ReadonlySet<number> = new Set([51, 6, 16])
const pauseMs = 1

export class TransactionalProducer {
  readonly #client: Client
  readonly #id: string
  readonly #topic: string
  readonly #produce: Buffer<ArrayBuffer>
  /** Where in the request each partition's batch begins. */
  readonly #batches: readonly Buffer<ArrayBuffer>[]
  #producerId = -1
  #epoch = -1

  constructor (
    client: Client,
    id: string,
    { topic, partitions, batch }: Pick<TransactionLoad, 'topic' | 'partitions' | 'batch'>
  ) {
    this.#client = client
    this.#id = id
    this.#topic = topic
    const starts: number[] = []
    this.#produce = flexible(apiKey.produce, 12, writer => {
      writer.compact(id).int16(-1).int32(30_000).uvarint(2).compact(topic).uvarint(partitions + 1)
      for (let partition = 0; partition < partitions; partition++) {
        writer.int32(partition).uvarint(batch.length + 1)
        starts.push(writer.end)
        writer.raw(batch).int8(0)
      }
      writer.int8(0).int8(0)
    })
    this.#batches = starts.map(start => this.#produce.subarray(start, start + batch.length))
    for (const one of this.#batches) {
      one.writeInt16BE(one.readInt16BE(batchField.attributes) | transactionalFlag, batchField.attributes)
    }
  }

  async begin (): Promise<void> {
    for (let attempt = 0;; attempt++) {
      const found = await this.#client.call(findCoordinatorRequest(this.#id, 'transaction'))
      found.int32()
      if (found.int16() === 0) {
        const ready = respond(
          await this.#client.call(
            flexible(
              apiKey.initProducerId,
              4,
              writer => writer.compact(this.#id).int32(60_000).int64(-1).int16(-1).int8(0)
            )
          )
        )
        ready.int32()
        if (ready.int16() === 0) return this.#take(ready)
      }
      if (attempt === 500) throw new Error(`${this.#id} has no coordinator after 10 s`)
      await new Promise(resolve => setTimeout(resolve, 20))
    }
  }

  #take (reader: Reader): void {
    this.#producerId = reader.int64()
    this.#epoch = reader.int16()
    for (const batch of this.#batches) {
      batch.writeBigInt64BE(BigInt(this.#producerId), batchField.producerId)
      batch.writeInt16BE(this.#epoch, batchField.producerEpoch)
      batch.writeInt32BE(0, batchField.baseSequence)
      sealBatch(batch)
    }
  }

  async commitOne (): Promise<void> {
    while (!await this.#write()) await sleep(pauseMs)
    while (!await this.#end()) await sleep(pauseMs)
  }

  /** @returns false: it has to be sent again */
  async #end (): Promise<boolean> {
    const ended = respond(
      await this.#client.call(
        flexible(
          apiKey.endTxn,
          5,
          writer => writer.compact(this.#id).int64(this.#producerId).int16(this.#epoch).int8(1).int8(0)
        )
      )
    )
    ended.int32()
    const error = ended.int16()
    if (passing.has(error)) return false
    if (error !== 0) throw new Error(`${this.#id}: a commit failed with error ${error}`)
    this.#take(ended)
    return true
  }

  /** @returns false: it has to be sent again */
  async #write (): Promise<boolean> {
    const written = respond(await this.#client.call(this.#produce))
    let isTaken = true
    written.uvarint()
    written.compact()
    for (let left = written.uvarint() - 1; left > 0; left--) {
      written.int32()
      const error = written.int16()
      written.at += 24
      if (written.uvarint() > 1) throw new Error(`${this.#topic}: a record was refused`)
      written.compact()
      skipTags(written)
      if (passing.has(error)) isTaken = false
      else if (error !== 0) throw new Error(`${this.#id}: a batch failed with error ${error}`)
    }
    return isTaken
  }
}

/** A request of the flexible encoding. */
function flexible (key: number, version: number, body: (writer: Writer) => void): Buffer<ArrayBuffer> {
  return request(key, version, writer => body(writer.int8(0)))
}

/** Behind the tagged fields of the answer's header. */
function respond (reader: Reader): Reader {
  skipTags(reader)
  return reader
}

function skipTags (reader: Reader): void {
  for (let left = reader.uvarint(); left > 0; left--) {
    reader.uvarint()
    const bytes = reader.uvarint()
    reader.at += bytes
  }
}

/** Runs warm-up and load. @throws when a transaction fails */
export async function runTransactions (load: TransactionLoad): Promise<TransactionOutcome> {
  const clients = await Promise.all(
    Array.from({ length: load.connections }, async () => await Client.connect(load.port))
  )
  const producers = clients.map((client, index) => new TransactionalProducer(client, `${load.topic}-${index}`, load))
  const run = async (transactions: number): Promise<Float64Array> => {
    const latencies = new Float64Array(transactions)
    const end = performance.now() + load.secondsMax * 1000
    let begun = 0
    let done = 0
    await Promise.all(producers.map(async producer => {
      while (begun < transactions && performance.now() < end) {
        begun++
        const started = performance.now()
        await producer.commitOne()
        latencies[done++] = performance.now() - started
      }
    }))
    return latencies.subarray(0, done)
  }
  try {
    for (const producer of producers) await producer.begin()
    await run(load.warmupTransactions)
    let latencies!: Float64Array
    const observed = await observe(load.serverPid, async () => {
      latencies = await run(load.transactions)
    })
    return { ...observed, transactions: latencies.length, latencyMs: percentiles(latencies) }
  } finally {
    for (const client of clients) client.close()
  }
}
