/** Waiting messages that are stored compressed. */
import { createHash } from 'node:crypto'
import t from 'tap'
import { unpack } from '../../../../src/storage/pending/packs.ts'
import { Codec, compress } from '../../../../src/protocol/record/compression.ts'
import { encodeRecords, frameBatch, type RecordInput } from '../../../../src/protocol/record/records.ts'
import { ask, done, later, put, setUp, values } from './kit.ts'

const order = (number: number, items = 12): string =>
  JSON.stringify({ number, items: Array.from({ length: items }, (_, i) => ({ article: `article-${i}`, count: i })) })
const noise = (number: number): string => createHash('sha512').update(String(number)).digest('base64')
const range = (count: number): number[] => Array.from({ length: count }, (_, i) => i)

const compressed = (codec: Codec, records: RecordInput[]): object => ({
  kind: 'append',
  acks: -1,
  records: frameBatch({ records, attributes: codec }, compress(codec, encodeRecords(records)))
})

t.test("they take the producer's codec, and are delivered unchanged in any order", async t => {
  const { cluster, leader } = await setUp()
  // The last ones are larger than a pack, and too short or too random to gain.
  const texts = [...range(300).map(i => order(i)), order(300, 2000), '', noise(1), order(303, 2000)]
  const delayOf = (i: number): number => 1000 + i * 7 % texts.length
  const expected = [...texts.keys()].sort((a, b) => delayOf(a) - delayOf(b)).map(i => texts[i])
  for (const codec of [Codec.gzip, Codec.snappy, Codec.lz4, Codec.zstd]) {
    const [bytes, delivered] = [leader.log.bytes, values(leader).length]
    const records = [{ value: 'at once' }, ...texts.map((text, i) => later(text, delayOf(i)))]
    t.equal((await cluster.call(leader, compressed(codec, records))).errorCode, 0)
    t.ok(leader.log.bytes - bytes < texts.join('').length / 4, `codec ${codec} stores less than a quarter`)
    await cluster.run(1500)
    t.same(values(leader).slice(delivered), ['at once', ...expected])
  }
  await done(cluster)
})

t.test("they take the topic's codec", async t => {
  const { cluster, leader } = await setUp({ settings: { 'compression.type': 'lz4' } })
  const before = leader.log.bytes
  await put(cluster, leader, ...range(50).map(i => later(order(i), 1000)))
  t.ok(leader.log.bytes - before < 50 * order(0).length / 4)
  const { messages: [{ bytes }] } = await cluster.call(leader, ask('query', leader.log.logEndOffset - 1))
  t.ok(bytes >= order(49).length, 'a query gives the size of the message')
  await done(cluster)
})

t.test('the few that are left of a pack are relocated, and delivered by another leader', async t => {
  const { cluster, leader } = await setUp({ config: { segmentBytesMax: 10_000, retentionBytes: 20_000 } })
  const stays = (i: number): boolean => i % 20 === 7
  await cluster.call(leader, compressed(Codec.zstd, range(200).map(i => later(order(i), stays(i) ? 200_000 : 100))))
  const written = leader.log.logEndOffset
  for (let i = 0; i < 60; i++) await put(cluster, leader, { value: 'x'.repeat(4000) })
  await cluster.run(130_000)
  t.ok(leader.log.firstOffset >= written, 'the file with the packs is gone')
  const [next] = cluster.followers
  await cluster.until(() => {
    if (cluster.leader === leader) leader.tell({ kind: 'transfer-leader', to: next!.member })
    return cluster.leader === next && next!.replica.established
  }, 'it leads')
  await cluster.run(71_000)
  t.same(values(next!).slice(-10), range(200).filter(stays).map(i => order(i)))
  await done(cluster)
})

t.test('a packed chain keeps its conditions through relocation, renumbering and a restart', async t => {
  const { cluster, leader } = await setUp({ initial: [1], config: { segmentBytesMax: 10_000, retentionBytes: 20_000 } })
  const link = (number: number, headers: Record<string, string>): RecordInput => ({
    value: order(number),
    headers: Object.entries(headers).map(([name, value]) => ({ key: `ringmq-delay-${name}`, value }))
  })
  // The burst gives the links high slot numbers, and leaves a table that is nearly empty.
  await put(cluster, leader, ...range(4100).map(() => later('', 1000)))
  const chain = [
    link(2, { replace: 'b', 'hold-ms': '500000', ms: '1000', cancel: 'c' }),
    link(3, { id: 'c', ms: '205000' }),
    link(1, { ms: '200000', release: 'b' })
  ]
  t.equal((await cluster.call(leader, compressed(Codec.lz4, chain))).errorCode, 0)
  const written = leader.log.logEndOffset
  for (let i = 0; i < 40; i++) await put(cluster, leader, { value: 'x'.repeat(4000) })
  await cluster.run(130_000)
  t.ok(leader.log.firstOffset >= written, 'the file with the pack is gone')
  leader.crash(false)
  leader.start()
  await cluster.elected()
  await cluster.run(80_000)
  t.same(values(leader).slice(-2), [order(1), order(2)])
  await done(cluster)
})

t.test('a damaged pack yields no body', async t => {
  for (const pack of [[], [0, 0], [0, 0, 0, 3, 1, 2, 3], [255, 255, 255, 255, 1]]) {
    t.same(unpack(Uint8Array.from(pack), Codec.gzip, 100), [])
  }
})
