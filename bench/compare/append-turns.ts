/** Short turns of prebuilt produce requests. */
import { Codec, compress, decompress } from '../../src/protocol/record/compression.ts'
import { median } from '../harness.ts'
import { openAppends } from '../loads/append.ts'
import { Client } from '../../test/support/wire/client.ts'
import { KafkaAppend, OffsetLedger, sharesOf } from '../loads/kafka-append.ts'
import { batchField, recordBatch, sealBatch } from '../../test/support/wire/wire.ts'
import type { BenchCase, Turn } from './case.ts'

interface Load {
  readonly connections: number
  readonly inFlight: number
  readonly partitions?: number
  readonly recordsPerBatch: number
  readonly requests: number
  readonly compressed?: boolean
}

const turnsMax = 2000

/** The connections last through all turns, so that logins and moves between threads fall into the warm-up. */
export function appendCase (name: string, load: Load): BenchCase {
  const { connections, inFlight, partitions = 1, recordsPerBatch, requests } = load
  const batch = batchOf(load)
  return {
    name,
    bytes: requests * batch.length,
    open: async ({ port, pids, login, topicSettings }) => {
      const client = await Client.connect(port, login)
      await client.createTopic(name, partitions, topicSettings)
      const ledger = new OffsetLedger(await client.offsets(name, partitions, -1), turnsMax * requests, recordsPerBatch)
      const appends = await openAppends(
        { ...load, port, login, warmupRequests: 0, secondsMax: 60, serverPid: pids[0]! },
        sharesOf(await client.leaderPorts(name), connections)
          .map(share => new KafkaAppend(ledger, name, share, batch, inFlight))
      )
      const details: Turn['details'] = load.compressed === true ? { 'µs to unpack a batch': unpackingOf(batch) } : {}
      return {
        turn: async () => {
          const outcome = await appends.run()
          return { ...outcome, count: outcome.requests, details }
        },
        close: async () => {
          appends.close()
          ledger.verify(await client.offsets(name, partitions, -1))
          await client.deleteTopic(name)
          client.close()
        }
      }
    }
  }
}

/** Half of the values' bytes are random, so that they shrink as text does. */
function batchOf ({ recordsPerBatch, compressed = false }: Load): Buffer<ArrayBuffer> {
  let state = 0x5eed
  const random = (): number => compressed ? (state = state * 1_103_515_245 + 12_345 & 0x7fffffff) >>> 8 & 0xffff : state
  const batch = recordBatch({ count: recordsPerBatch, valueBytes: 1024, timestamp: Date.now(), random })
  if (!compressed) return batch
  const packed = Buffer.concat([
    batch.subarray(0, batchField.records),
    compress(Codec.lz4, batch.subarray(batchField.records))
  ])
  packed.writeInt16BE(Codec.lz4, batchField.attributes)
  sealBatch(packed)
  return packed
}

/** Returns the CPU µs that it takes to unpack a batch. */
function unpackingOf (batch: Buffer): number {
  const records = batch.subarray(batchField.records)
  const times = Array.from({ length: 2000 }, () => {
    const start = performance.now()
    decompress(Codec.lz4, records, 1 << 20)
    return performance.now() - start
  })
  return 1000 * median(times.slice(1000))
}
