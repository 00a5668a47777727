/** log inspect, on the files of a broker that runs, has stopped, and was damaged. */
import {
  appendFileSync,
  copyFileSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  truncateSync,
  writeFileSync
} from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Offset } from '../../../src/base/ids.ts'
import { walkSegment } from '../../../src/cli/log/segment-walk.ts'
import { RealDisk } from '../../../src/storage/disk/real-disk.ts'
import { RingMQ, startBroker } from '../../../src/index.ts'
import { neverCleaned, writeCleaned } from '../../../src/storage/log/compaction/cleaned-file.ts'
import { journalIdOf, journalPath, dirtyMarkerPath } from '../../../src/storage/log/journal/journal-format.ts'
import { segmentPath } from '../../../src/storage/log/segments/segment.ts'
import { compactionBatch } from '../../../src/protocol/record/control-record.ts'
import { gapBatch } from '../../../src/protocol/record/gap-batch.ts'
import { repeatedBatch } from '../../../src/protocol/record/hidden-batch.ts'
import { nextOffsetOf, stamp } from '../../../src/protocol/record/record-batch.ts'
import { openClient, temporaryFolder } from '../../broker/kit.ts'
import { append, batchOf, createTopic } from '../../broker/requests.ts'
import { type Output, runHere } from '../in-process.ts'

const dataDir = await temporaryFolder(t)
const inspect = async (path: string, ...flags: string[]): Promise<Output> =>
  await runHere(t, ['log', 'inspect', path, ...flags])

const broker = await startBroker({ dataDir, port: 0, jobsPort: 0, threads: 1, loggingLevel: 'fatal' })
t.teardown(async () => await broker.close())
const client = await openClient(t, broker)
const id = await createTopic(client, 'orders', 1, {
  'ringmq.delay': 'true',
  'segment.bytes': '65536',
  'retention.ms': '-1'
})
const folder = join(dataDir, 'topics', `${id.replaceAll('-', '')}-0`)
await append(
  client,
  'orders',
  0,
  batchOf([], {
    records: [
      { key: 'k', value: 'two\nlines', headers: [{ key: 'h', value: '\x1b[31m' }] },
      { value: new Uint8Array([0xff, 0]) }
    ],
    timestamp: Date.UTC(2026, 0, 1)
  })
)
const sdk = new RingMQ({ brokers: broker.address })
await sdk.producer({ transactionalId: 'shop' }).transaction(async tx => {
  await tx.send({ topic: 'orders', value: 'paid' })
})
await sdk.delayedProducer().produceDelayedAfter({ topic: 'orders', value: 'later' }, '1h')
await sdk.close()

t.test('a broker that runs', async t => {
  const { code, stdout, stderr } = await inspect(folder, '--records')
  t.same([code, stderr], [0, ''])
  t.match(stdout, /^\S+00000000000000000000\.log {2}.*\n/)
  t.match(
    stdout,
    /\n {2}\d+-\d+ +2026-01-01T00:00:00\.000Z +2 messages .* term 1\n {4}\d+ {2}2026-01-01T00:00:00\.000Z {2}key "k" {2}value "two\\nlines" {2}header "h" "\\u001b\[31m"\n {4}\d+ .* key null {2}value base64 \/wA=\n/
  )
  t.match(stdout, / 1 message .* producer \d+ epoch \d+ sequence 0 {2}transactional\n {4}\d+ .* value "paid"\n/)
  t.match(stdout, / commit .*\n {4}\{"number":\d+,"coordinatorTerm":\d+\}\n/)
  t.match(stdout, / pending-put .*\n {4}\{"entries":1\}\n/)
  t.match(stdout, /\n\d+ batches, offsets 0 to \d+\n$/)
  const lines = (await inspect(folder, '--json', '--records')).stdout.trim().split('\n').map(line => JSON.parse(line))
  t.match(lines.find(({ kind }) => kind === 'messages'), {
    position: Number,
    codec: 'none',
    recordCount: 2,
    producer: null,
    records: [{ key: 'k', value: 'two\nlines' }, { valueBase64: '/wA=' }]
  })
  t.match(await inspect(join(dataDir, 'topics', '00000000000000000000000000000001-0'), '--records'), {
    code: 0,
    stdout: /value \{.*"orders"/
  }, 'entries of metadata are readable')
})

t.test('what is no log is named', async t => {
  t.match(await inspect(join(dataDir, 'nowhere')), { code: 4, stderr: /^ringmq: there is no file or folder / })
  t.match(await inspect(dataDir), {
    code: 2,
    stderr: /has no segments; name the folder of a partition, such as \S+topics\S+-0\n$/
  })
  t.match(await inspect(join(folder, 'checkpoint')), {
    code: 2,
    stderr: /is not a segment; a segment is named after its base offset in 20 digits/
  })
})

t.test('damage is found, wherever it is', async t => {
  for (let n = 0; n < 30; n++) await append(client, 'orders', 0, batchOf([`${n}`.padEnd(10_000)]))
  await broker.close()
  const logs = readdirSync(folder).filter(name => name.endsWith('.log'))
  t.ok(logs.length > 2, 'there are several segments')
  t.match(await inspect(folder), { code: 0, stderr: '' })

  const copy = join(dataDir, 'copy')
  const damaged = async (damage: (path: (index: number) => string) => void): Promise<Output> => {
    rmSync(copy, { recursive: true, force: true })
    mkdirSync(copy)
    for (const name of readdirSync(folder)) copyFileSync(join(folder, name), join(copy, name))
    damage(index => join(copy, logs.at(index)!))
    return await inspect(copy)
  }
  const change = (path: string, at: number, bytes: readonly number[]): void => {
    const content = readFileSync(path)
    content.set(bytes, at)
    writeFileSync(path, content)
  }
  const found: ReadonlyArray<
    [what: string, damage: (path: (index: number) => string) => void, stdout: RegExp, places: number]
  > = [
    ['a record', path => change(path(1), 5000, [1, 2, 3]), /DAMAGED at 0: the checksum is wrong\n/, 1],
    ['a header', path => change(path(1), 16, [9]), /DAMAGED at 0: no batch begins here, but others follow\n/, 1],
    ['an offset', path => change(path(1), 6, [1]), /DAMAGED at 0: offsets (\d+) to \1 are expected here, but/, 1],
    ['a missing end', path => truncateSync(path(-1), 100), /DAMAGED: the file has 100 bytes, but had \d+\n/, 2],
    ['a missing file', path => rmSync(path(1)), /DAMAGED: offsets \d+ to \d+ are missing before this file\n/, 1],
    ['a missing newest file', path => rmSync(path(-1)), /DAMAGED: the file that begins with offset \d+ is missing\n/, 1]
  ]
  for (const [what, damage, stdout, places] of found) {
    t.match(await damaged(damage), {
      code: 8,
      stdout,
      stderr: new RegExp(`^ringmq: \\S+ is damaged in ${places} places?\n$`)
    }, what)
  }
  t.match(await damaged(path => appendFileSync(path(-1), readFileSync(path(0)).subarray(0, 100))), {
    code: 0,
    stdout: /note: at \d+: half a write; the next start of the broker cuts it off\n/
  }, 'what a killed broker leaves is no damage')
})

t.test('what a power loss takes from a segment is no damage while its journal exists', async t => {
  const [meta, crashed] = [join(dataDir, 'crashed', 'meta'), join(dataDir, 'crashed', 'topics', 'a-0')]
  for (const path of [meta, crashed]) mkdirSync(path, { recursive: true })
  const batches = [0, 1, 2].map(offset => {
    const batch = batchOf(['x'.repeat(500)])
    stamp(batch, 0, offset, 1)
    return offset === 1 ? batch.fill(0) : batch
  })
  writeFileSync(segmentPath(crashed, 0, 'log'), Buffer.concat(batches))
  const journalId = journalIdOf({ run: 1, thread: 0 }, 2)
  writeFileSync(dirtyMarkerPath(crashed, { segmentBase: 0 as Offset, journalId, number: 1 }), '')
  writeFileSync(journalPath(meta, journalId, 0), '')
  const { code, stdout } = await inspect(crashed)
  t.equal(code, 0)
  t.match(stdout, `note: the newest records may be only in journal ${journalId} in ${meta}\n`)
  t.match(stdout, /note: at \d+: writes are missing; the next start of the broker replays its journal\n/)
  rmSync(journalPath(meta, journalId, 0))
  t.match(await inspect(crashed), { code: 8, stdout: /DAMAGED: .* which is missing from .*DAMAGED at \d+: no batch/s })
})

t.test('give-up takes only a log that the broker has had', async t => {
  t.match(await runHere(t, ['log', 'give-up', `${folder}9`]), { stderr: /is not the folder of a partition/ })
  t.match(await runHere(t, ['log', 'give-up', folder]), { code: 0, stdout: /at its next start/ })
  t.ok(readdirSync(join(dataDir, 'topics')).some(name => name.endsWith('-0.given-up')))
})

t.test('a compacted log shows its gaps, compaction entries and progress', async t => {
  const compacted = join(dataDir, 'compacted')
  mkdirSync(compacted)
  const write = (base: number, ...batches: Uint8Array[]): void => {
    let offset = base
    for (const batch of batches) {
      stamp(batch, 0, offset, 1)
      offset = nextOffsetOf(batch, 0)
    }
    writeFileSync(segmentPath(compacted, base, 'log'), Buffer.concat(batches))
  }
  const retried = batchOf(['a', 'b'], { producerId: 3, producerEpoch: 0, baseSequence: 0 })
  write(0, gapBatch({ offset: 0, endOffset: 8, term: 1, forgottenMax: 2 }), repeatedBatch(retried))
  write(8, retried)
  write(10, compactionBatch({ cleanTo: 10, purgeTo: 0 }))
  const cleaned = { ...neverCleaned, cleanEnd: 10 as Offset, agingEnd: 10 as Offset, purgeFrom: 9, tombstones: 1 }
  await writeCleaned(new RealDisk(), compacted, cleaned)
  const { code, stdout } = await inspect(compacted, '--records')
  t.equal(code, 0)
  t.match(stdout, /\n {2}0-7 +- +gap .*\n {4}\{"forgottenMax":2\}\n {2}8-9 .* repeated .* producer 3 .*\n {4}\{\}\n/)
  t.match(stdout, /08\.log .*\n {2}note: compaction has merged this file into an earlier one/)
  t.match(stdout, /\n {2}10 .* compaction .*\n {4}\{"cleanTo":10,"purgeTo":0\}\n/)
  t.match(
    stdout,
    /cleaned .*\n {2}compacted below 10, 1 tombstone kept, next to purge 9, aged below 0, aging below 10 /
  )
  t.match(JSON.parse((await inspect(compacted, '--json')).stdout.trim().split('\n').at(-1)!), { cleanEnd: 10 })
  writeFileSync(join(compacted, 'cleaned'), 'torn')
  t.match(await inspect(compacted), { code: 0, stdout: /cleaned .*\n {2}note: the file is invalid/ })
})

t.test('a segment that compaction replaces during the walk is not reported as damaged', async t => {
  const disk = new RealDisk()
  const path = join(dataDir, 'replaced.log')
  writeFileSync(path, batchOf(['x'.repeat(500)]))
  const { id, size } = (await disk.stat(path))!
  writeFileSync(`${path}.new`, gapBatch({ offset: 0, endOffset: 1, term: 1, forgottenMax: -1 }))
  renameSync(`${path}.new`, path)
  const findings: Array<[reason: string, isDamage: boolean]> = []
  const end = await walkSegment(
    disk,
    { path, base: 0, id, size, openFrom: Infinity },
    {
      batch: () => {},
      unreadable: (_, reason, isDamage) => findings.push([reason, isDamage]),
      isFull: false,
      flush: async () => true
    }
  )
  t.same([end, findings], [undefined, [['the broker has replaced or removed this file meanwhile', false]]])
})
