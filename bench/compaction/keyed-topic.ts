/** A topic of one partition that is filled with keyed records, and that knows which of them compaction must leave. */
import { seededRandom } from '../../src/base/prng.ts'
import { readRecords } from '../../src/protocol/record/records.ts'
import { seed } from '../harness.ts'
import type { Client } from '../../test/support/wire/client.ts'
import { type Fetcher, forRecords } from '../loads/fetch.ts'
import {
  batchField,
  crcFits,
  fetchRequest,
  produceRequest,
  recordBatch,
  sealBatch
} from '../../test/support/wire/wire.ts'

/** A key is as long as the text of a UUID. Its last four bytes hold its number. */
export const keyBytes = 36
/** With values of 1 KiB, a batch is a little below the default size limit. */
const recordsPerBatch = 800
const controlBit = 0x20
/** The smallest size that Kafka accepts, and the default of both brokers. */
const segmentBytes = { min: 2 ** 20, usual: 2 ** 30 }

export interface Shape {
  /** Rounded up to whole batches. */
  readonly records: number
  readonly keys: number
  /** At least 4, because a value begins with the number of its record. */
  readonly valueBytes: number
}

/** Sends a Produce request of one batch, and returns the batch's offset. @throws if it is rejected */
export async function append (client: Client, frame: Uint8Array): Promise<number> {
  const response = await client.call(frame)
  response.int32()
  const topic = response.string()
  response.int32()
  response.int32()
  const error = response.int16()
  if (error !== 0) throw new Error(`a write to ${topic} failed with error ${error}`)
  return response.int64()
}

export class KeyedTopic {
  readonly name = 'table'
  readonly #client: Client
  readonly #shape: Shape
  /** The number of the newest record of each key. */
  readonly #newest: Int32Array
  /** The offset behind the records of the shape, all of which are in closed segments. */
  end = 0

  constructor (client: Client, shape: Shape) {
    this.#client = client
    this.#shape = shape
    this.#newest = new Int32Array(shape.keys)
  }

  /** Writes each key once and then random keys, while the policy is still `delete`. */
  async fill (settings: Readonly<Record<string, string>>): Promise<void> {
    const { records, keys } = this.#shape
    const random = seededRandom(seed)
    await this.#client.createTopic(this.name, 1, settings)
    const template = this.#batch(recordsPerBatch)
    const frame = produceRequest(this.name, [{ partition: 0, batch: template }])
    const batch = frame.subarray(-template.length)
    const slots = [...readRecords(batch.subarray(batchField.records), recordsPerBatch)].map(({ key, value }) => ({
      keyAt: key!.byteOffset - batch.byteOffset + keyBytes - 4,
      valueAt: value!.byteOffset - batch.byteOffset
    }))
    for (let record = 0; record < records;) {
      for (const { keyAt, valueAt } of slots) {
        const key = record < keys ? record : random.uint32() % keys
        batch.writeInt32BE(key, keyAt)
        batch.writeInt32BE(record, valueAt)
        this.#newest[key] = record++
      }
      sealBatch(batch)
      this.end = await append(this.#client, frame) + recordsPerBatch
    }
  }

  /** Closes the active segment by writing to it under a lower size limit. */
  async closeSegment (settle: () => Promise<void>): Promise<void> {
    await this.#client.setTopic(this.name, 'segment.bytes', String(segmentBytes.min))
    await settle()
    await this.#touch()
    await this.#client.setTopic(this.name, 'segment.bytes', String(segmentBytes.usual))
  }

  /** Changes the policy. The write spares RingMQ the wait for its next retention check. */
  async compact (): Promise<void> {
    await this.#client.setTopic(this.name, 'cleanup.policy', 'compact')
    await this.#touch()
  }

  /** Reads the topic. @throws unless it holds the newest record of each key, and no other */
  async verify (fetcher: Fetcher): Promise<void> {
    let count = 0
    let last = -1
    for await (const batch of this.#batches(fetcher)) {
      const payload = batch.subarray(batchField.records)
      for (const { key, value } of readRecords(payload, batch.readInt32BE(batchField.count))) {
        const keyNumber = batch.readInt32BE(key!.byteOffset - batch.byteOffset + keyBytes - 4)
        const record = batch.readInt32BE(value!.byteOffset - batch.byteOffset)
        if (record <= last || record !== this.#newest[keyNumber] || value!.length !== this.#shape.valueBytes) {
          throw new Error(`record ${record} follows ${last}, and the newest of its key is ${this.#newest[keyNumber]}`)
        }
        last = record
        count++
      }
    }
    if (count !== this.#shape.keys) throw new Error(`${count} of ${this.#shape.keys} keys are left`)
  }

  /** Yields the data batches below {@link end}. */
  async *#batches (fetcher: Fetcher): AsyncGenerator<Buffer> {
    for (let offset = 0; offset < this.end;) {
      const from = offset
      const response = await fetcher.fetch(fetchRequest(this.name, [{ partition: 0, offset }], 2 ** 22, 10_000))
      let rest: Buffer = Buffer.alloc(0)
      forRecords(response, (_, records) => {
        rest = records
      })
      while (offset < this.end && rest.length >= batchField.records) {
        const bytes = 12 + rest.readInt32BE(batchField.length)
        if (bytes > rest.length) break
        const batch = rest.subarray(0, bytes)
        rest = rest.subarray(bytes)
        if (!crcFits(batch)) throw new Error(`the batch after offset ${offset} has a wrong CRC`)
        const base = Number(batch.readBigInt64BE(0))
        offset = base + batch.readInt32BE(batchField.lastOffsetDelta) + 1
        if (base < this.end && (batch.readInt16BE(batchField.attributes) & controlBit) === 0) yield batch
      }
      if (offset === from) throw new Error(`a fetch at offset ${from} returned nothing`)
    }
  }

  /** Appends a record whose key is none of the shape's. */
  async #touch (): Promise<void> {
    await append(this.#client, produceRequest(this.name, [{ partition: 0, batch: this.#batch(1, 'other') }]))
  }

  #batch (count: number, keyFill = 'k'): Buffer {
    const random = seededRandom(seed)
    return recordBatch({
      count,
      key: Buffer.alloc(keyBytes, keyFill),
      valueBytes: this.#shape.valueBytes,
      timestamp: Date.now(),
      random: () => random.uint32()
    })
  }
}
