/** What a broker's sockets must do, whichever system calls it uses for them. */
import { once } from 'node:events'
import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import type { Test } from 'tap'
import { apis } from '../../../src/protocol/apis.ts'
import { stamp } from '../../../src/protocol/record/record-batch.ts'
import { RawClient } from '../../support/raw-client.ts'
import {
  append,
  batchOf,
  createTopic,
  createTopicFor,
  deleteTopic,
  fetchFrom,
  partitionsOf,
  readAll,
  recordsIn
} from '../../broker/requests.ts'
import { until } from '../../support/until.ts'

export interface Served {
  readonly port: number
  readonly jobsPort: number
}

/** Reads a metric through HTTP, which shares its port with Kafka's protocol. */
export async function metricOf ({ port }: Pick<Served, 'port'>, name: string): Promise<number> {
  const page = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text()
  return Number(new RegExp(`^ringmq_${name} (\\d+)`, 'm').exec(page)![1])
}

const range = (count: number): number[] => Array.from({ length: count }, (_, index) => index)

export async function testSockets (t: Test, broker: Served): Promise<void> {
  const open = async (t: Test, count: number): Promise<RawClient[]> => {
    const clients = await Promise.all(range(count).map(async () => await RawClient.connect(`127.0.0.1:${broker.port}`)))
    t.teardown(() => clients.forEach(client => client.close()))
    return clients
  }

  // This comes first, because it waits for an exact count of the bytes that were fetched.
  await t.test('large fetches', async t => {
    const [client, slow] = await open(t, 2) as [RawClient, RawClient]
    await createTopic(client, 'orders', 2)
    const stored: Buffer[] = []
    for (const partition of [0, 1]) {
      const batches = range(16).map(offset => batchOf([`${partition}-${offset} `.repeat(50_000)]))
      for (const batch of batches) await append(client, 'orders', partition, batch)
      stored.push(Buffer.concat(batches.map((batch, offset) => {
        stamp(batch, 0, offset, 0)
        return batch
      })))
    }
    const bytes = stored[0]!.length + stored[1]!.length
    const from = [0, 1].map(partition => ({ topic: 'orders', partition, bytes }))
    /** Fetches everything, and compares all but the terms. */
    const isServed = async (client: RawClient, version: number): Promise<boolean> =>
      [...partitionsOf(await fetchFrom(client, from, { version })).values()].every(({ records }, partition) => {
        const copy = Buffer.from(records!)
        for (let at = 0; at < copy.length; at += 12 + copy.readInt32BE(at + 8)) copy.writeInt32BE(0, at + 12)
        return copy.equals(stored[partition]!)
      })

    t.same(await Promise.all([4, 12, 12].map(async version => await isServed(client, version))), [true, true, true])
    slow.socket.pause()
    const late = isServed(slow, 12)
    await until(async () => await metricOf(broker, 'fetched_file_bytes_total') === 4 * bytes)
    t.equal(await deleteTopic(client, 'orders'), 0)
    slow.socket.resume()
    t.equal(await late, true, 'a response that has begun outlasts its topic')
  })

  await t.test('pipelined producers, beside clients that reset their connections', async t => {
    const [producers, rude] = [await open(t, 12), await open(t, 6)]
    await createTopicFor(producers, 'events')
    const acknowledged: string[] = []
    for (const round of range(rude.length)) {
      for (let i = 0; i < 20; i++) rude[round]!.send(apis.apiVersions, 0, {})
      rude[round]!.socket.resetAndDestroy()
      await Promise.all(producers.flatMap((client, index) =>
        range(12).map(async number => {
          const value = `${index}-${round}-${number}`
          acknowledged[(await append(client, 'events', 0, batchOf([value]))).baseOffset] = value
        })
      ))
    }
    t.equal(acknowledged.length, 12 * 12 * rude.length)
    t.same((await readAll(producers[0]!, 'events')).map(({ value }) => value), acknowledged)
  })

  await t.test('one record ends the long polls of many consumers', async t => {
    const [producer, ...consumers] = await open(t, 7) as [RawClient, ...RawClient[]]
    await createTopicFor([producer, ...consumers], 'news')
    for (const offset of range(5)) {
      const polls = consumers.map(async client =>
        await fetchFrom(client, [{ topic: 'news', offset }], { maxWaitMs: 50_000, minBytes: 1 })
      )
      await append(producer, 'news', 0, batchOf([`number ${offset}`]))
      const values = (await Promise.all(polls)).map(poll => recordsIn(partitionsOf(poll).get('news/0')!.records))
      t.match(values, consumers.map(() => [{ offset, value: `number ${offset}` }]))
    }
  })

  await t.test('a client that stops reading gets all its short responses later, and delays no other', async t => {
    const [slow, ...others] = await open(t, 3) as [RawClient, RawClient, RawClient]
    const [client] = others
    const value = 'x'.repeat(7000)
    await createTopicFor([slow, ...others], 'notes')
    await append(client, 'notes', 0, batchOf([value]))
    const read = async (client: RawClient): Promise<string | undefined> =>
      recordsIn(partitionsOf(await fetchFrom(client, [{ topic: 'notes' }])).get('notes/0')!.records)[0]?.value
    slow.socket.pause()
    const late: Array<Promise<string | undefined>> = []
    // These responses are more than the kernel buffers for a connection by default.
    for (let i = 0; i < 700; i++) {
      late.push(read(slow))
      await Promise.all(others.map(async other => await other.call(apis.apiVersions, 0, {})))
    }
    slow.socket.resume()
    t.same(new Set(await Promise.all(late)), new Set([value]))
  })

  await t.test('job clients get their responses before the connection ends', async t => {
    const converse = async (index: number): Promise<string> => {
      const socket = connect({ host: '127.0.0.1', port: broker.jobsPort, allowHalfOpen: true })
      await once(socket, 'connect')
      socket.end(`use tube-${index}\r\nput 0 0 60 2\r\nhi\r\n${index % 2 === 0 ? 'quit\r\n' : ''}`)
      return (await text(socket)).replace(/INSERTED \d+/, 'INSERTED')
    }
    t.same(await Promise.all(range(8).map(converse)), range(8).map(index => `USING tube-${index}\r\nINSERTED\r\n`))
  })
}
