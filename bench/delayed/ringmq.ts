/** RingMQ as its users start it, with one topic whose messages are delayed by a header. Its log is never synced. */
import { Client } from '../../test/support/wire/client.ts'
import { Fetcher, forRecords } from '../loads/fetch.ts'
import { startRingmq } from '../../test/support/programs/subjects.ts'
import { fetchRequest, produceRequest } from '../../test/support/wire/wire.ts'
import { Pipeline } from '../../test/support/wire/pipeline.ts'
import type { DelayedQueue, MessageId, QueueOptions } from './queue.ts'
import { RingMQ } from '../../src/client/ringmq.ts'
import { DelayedBatch, marksIn, pendingIn, totalsRequest } from './ringmq-wire.ts'

const topic = 'delayed'
const fetchBytes = 1 << 20

const endOfResponse = (bytes: Buffer, at: number): number => {
  const end = at + 4 + (bytes.length - at < 4 ? Infinity : bytes.readInt32BE(at))
  return end > bytes.length ? -1 : end
}

export async function openRingmq (
  { valueBytes, partitions }: QueueOptions,
  nodeOptions: string | undefined
): Promise<DelayedQueue> {
  const env = nodeOptions === undefined ? {} : { env: { NODE_OPTIONS: nodeOptions } }
  let subject = await startRingmq({ flush: 'os', ...env })
  const setUp = await Client.connect(subject.port)
  await setUp.createTopic(topic, partitions, { 'ringmq.delay': 'true', 'ringmq.pending.max': '10000000' })
  setUp.close()
  let connection = await Pipeline.connect(subject.port, endOfResponse)
  const fetchers: Fetcher[] = []
  const batches = new Map<number, DelayedBatch>()
  let puts = 0

  // Programs ask and cancel with it: it puts what is asked at the same time into one request.
  const client = new RingMQ({ brokers: [`127.0.0.1:${subject.port}`] })
  let idPrefix: string | undefined
  const countOf = async (ids: readonly MessageId[], action: 'query' | 'cancel', wanted: string): Promise<number> => {
    const delayed = client.delayedProducer()
    idPrefix ??= (await delayed.list({ topic }).next()).value!.id!.split('-')[0]
    const messages = await Promise.all(ids.map(async id => await delayed[action](`${idPrefix}-${id}`)))
    return messages.filter(({ state }) => state === wanted).length
  }
  return {
    name: 'ringmq',
    get port () {
      return subject.port
    },
    get server () {
      return subject.server
    },
    putMessages: 500,
    putsMax: 8,
    put: async (first, count, dues) => {
      let batch = batches.get(count)
      if (batch === undefined) batches.set(count, batch = new DelayedBatch(count, valueBytes))
      const partition = puts++ % partitions
      const response = await connection.ask(produceRequest(topic, [{ partition, batch: batch.fill(first, dues) }]))
      const at = 22 + Buffer.byteLength(topic)
      if (response.readInt16BE(at) !== 0) throw new Error(`produce failed with error ${response.readInt16BE(at)}`)
      const baseOffset = Number(response.readBigInt64BE(at + 2))
      return Array.from({ length: count }, (_, index) => `${partition}-${baseOffset + index}`)
    },
    consume: async arrived => {
      const fetcher = await Fetcher.connect(subject.port)
      fetchers.push(fetcher)
      const offsets = new Array<number>(partitions).fill(0)
      const take = async (): Promise<void> => {
        for (;;) {
          const response = await fetcher.fetch(
            fetchRequest(topic, offsets.map((offset, partition) => ({ partition, offset })), fetchBytes, 500)
          )
          forRecords(response, (partition, records) => {
            offsets[partition] = marksIn(records, offsets[partition]!, arrived)
          })
        }
      }
      // It ends with its connection.
      take().catch(() => {})
    },
    query: async ids => await countOf(ids, 'query', 'waiting'),
    cancel: async ids => await countOf(ids, 'cancel', 'cancelled'),
    pending: async () => {
      const counts = await Promise.all(
        Array.from(
          { length: partitions },
          async (_, partition) => pendingIn(await connection.ask(totalsRequest(topic, partition)), topic)
        )
      )
      return counts.reduce((sum, count) => sum + count, 0)
    },
    restart: async signal => {
      connection.close()
      await subject.stop(signal)
      subject = await startRingmq({ flush: 'os', keepData: true, ...env })
      connection = await Pipeline.connect(subject.port, endOfResponse)
    },
    stop: async () => {
      await client.close()
      connection.close()
      for (const fetcher of fetchers) fetcher.close()
      await subject.stop()
    }
  }
}
