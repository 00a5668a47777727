/** Short turns of fetches. */
import { fetchRequest, produceRequest, recordBatch } from '../../test/support/wire/wire.ts'
import { Client } from '../../test/support/wire/client.ts'
import { Fetcher, forRecords, walkBatches } from '../loads/fetch.ts'
import { observe } from '../loads/observe.ts'
import type { Target, Turn } from './case.ts'

const connections = 8

export interface FetchTurn {
  readonly name: string
  readonly recordsPerBatch: number
  readonly batches: number
  readonly maxBytes: number
}

/** Reads a topic of 1 KiB records from its start on each connection. The first turn writes it. */
export async function fetchTurn ({ port, pids }: Target, turn: FetchTurn): Promise<Turn> {
  const { name, recordsPerBatch: count, batches, maxBytes } = turn
  const client = await Client.connect(port)
  await client.createTopic(name, 1)
  const batch = recordBatch({ count, valueBytes: 1024, timestamp: Date.now(), random: () => 0x5eed })
  for (let i = (await client.offsets(name, 1, -1))[0]! / count; i < batches; i++) {
    await client.call(produceRequest(name, [{ partition: 0, batch }]))
  }
  client.close()
  const fetchers = await Promise.all(Array.from({ length: connections }, async () => await Fetcher.connect(port)))
  let requests = 0
  const readAll = async (fetcher: Fetcher): Promise<void> => {
    for (let offset = 0; offset < count * batches; requests++) {
      forRecords(await fetcher.fetch(fetchRequest(name, [{ partition: 0, offset }], maxBytes, 500)), (_, records) => {
        if (records.length === 0) throw new Error(`a fetch at ${offset} returned nothing`)
        offset = walkBatches(records, offset)
      })
    }
  }
  const observed = await observe(pids[0]!, async () => {
    await Promise.all(fetchers.map(readAll))
  })
  for (const fetcher of fetchers) fetcher.close()
  return { ...observed, count: requests }
}
