/** Kafka 3 accepts any timestamp, so an import may bring some in nanoseconds. */
import t from 'tap'
import { crc32c } from '../../../src/base/encoding/crc32c.ts'
import { frameBatch } from '../../../src/protocol/record/records.ts'
import { runHere } from '../../cli/in-process.ts'
import { timestamp } from './scripted-kafka.ts'
import { openSite } from './site.ts'

function batchAt (times: readonly bigint[]): Uint8Array {
  const records = times.flatMap((time, index) => {
    const [delta, fields] = [time - times[0]!, [0]]
    let raw = delta << 1n ^ delta >> 63n
    for (; raw > 0x7fn; raw >>= 7n) fields.push(Number(raw & 0x7fn) | 0x80)
    // The offset, no key, an empty value and no headers follow the time.
    fields.push(Number(raw), 2 * index, 1, 0, 0)
    return [2 * fields.length, ...fields]
  })
  const batch = Buffer.from(frameBatch({ records: times.map(() => ({})) }, Uint8Array.from(records)))
  batch.writeBigInt64BE(times[0]!, 27)
  batch.writeBigInt64BE(times.reduce((a, b) => a > b ? a : b), 35)
  batch.writeUInt32BE(crc32c(batch.subarray(21)), 17)
  return batch
}

t.test('times in nanoseconds are named, read beside exact neighbours, and found as late ones', async t => {
  const { kafka, run, restore } = await openSite(t)
  const [ms, ns] = [BigInt(timestamp + 1), BigInt(timestamp) * 1_000_000n + 1n]
  const topics = { inside: [ms, ns, ms + 2n], first: [ns, ms], all: [ns, ns + 5000n], negative: [ms, ns, -ns] }
  for (const [name, times] of Object.entries(topics)) kafka.create(name).append(batchAt(times))
  kafka.create('plain').write('a')
  const { id, stderr } = await run('--final')
  t.same(stderr.match(/\w+(?= has timestamps)/g)?.sort(), Object.keys(topics).sort())
  const { address } = await restore(id)
  const cli = async (...words: string[]) => await runHere(t, [...words, '--broker', address])
  const timesIn = async (...words: string[]): Promise<number[]> =>
    (await cli('consume', '--json', ...words)).stdout.trim().split('\n').map(line => JSON.parse(line).timestamp)
  for (const [name, times] of Object.entries(topics)) {
    t.same(await timesIn(name), times.map(Number), name)
    t.same(await timesIn(name, '--from', '2026-01-02T00:00:00Z'), times.slice(times.indexOf(ns)).map(Number))
  }
  t.match(await cli('backup', 'compare', '--full', '--kafka', `127.0.0.1:${kafka.port}`), { code: 0 })
})
