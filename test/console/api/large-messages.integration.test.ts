/** Small compressed batches and small bodies that grow into far more memory than the console has. */
import assert from 'node:assert'
import { readFileSync } from 'node:fs'
import { gzipSync } from 'node:zlib'
import t from 'tap'
import { Codec } from '../../../src/protocol/record/compression.ts'
import { encodeRecords, frameBatch, type RecordInput } from '../../../src/protocol/record/records.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { RawClient } from '../../support/raw-client.ts'
import { append } from '../../broker/requests.ts'
import { startRingmq } from '../../cli/kit.ts'
import { until } from '../../support/until.ts'
import { needsChromium, openBrowser, Tab } from '../../system/browser/kit.ts'
import { open } from '../http-kit.ts'
import { apiOf, okOf } from './kit.ts'

/** The figure in docs/operations/sizing.md. */
const consoleMibMax = 474
const size = 60e6
const shownBytes = 2 ** 20

const flags = ['--bind-port', '0', '--jobs-port', '0', '--threads', '1', '--data-dir', await temporaryFolder(t)]
const broker = startRingmq(['broker', ...flags])
t.teardown(async () => await broker.end('SIGKILL'))
const address = /console {2}http:\/\/(\S+)\/ui\n/.exec(await broker.until(/Try next/))![1]!
const api = apiOf(address)
const ok = okOf(api)

async function store (topics: readonly string[], ...records: RecordInput[]): Promise<void> {
  const payload = gzipSync(encodeRecords(records), { level: 1 })
  const batch = frameBatch({ records, attributes: Codec.gzip, timestamp: Date.now() }, payload)
  const client = await RawClient.connect(address)
  for (const topic of topics) assert.equal((await append(client, topic, 0, batch)).errorCode, 0)
  client.close()
}

/** Reads a response without keeping it, until it ends or has `bytesMax` bytes. */
async function lengthOf (path: string, bytesMax = Infinity): Promise<number> {
  const response = await open(address, `/api/v1${path}`)
  // On a slow machine, a request may give up its wait for memory.
  if (response.statusCode === 429) return await lengthOf(path, bytesMax)
  let length = 0
  for await (const chunk of response) if ((length += chunk.length) >= bytesMax) break
  return length
}

const letters = 'large.mails.dlq'
for (const name of ['large', 'json', 'headers', 'long-headers']) {
  await ok('POST /topics', { name, partitions: 1, settings: { 'ringmq.delay': 'false' } })
}
await ok('POST /topics', { name: letters, partitions: 1, settings: { 'ringmq.retry.of': 'large/mails' } })
await store(['large', letters], { value: Buffer.alloc(size) }, { value: 'next' })
await store(['large'], { key: Buffer.alloc(5e6), value: 'v', headers: [{ key: 'h', value: Buffer.alloc(5e6, 0xff) }] })
await store(['json'], { value: `[${'{"a":1},'.repeat(5e6)}1]` })
await store(['long-headers'], { value: 'v', headers: Array(1000).fill({ key: 'h', value: Buffer.alloc(size / 1000) }) })
await store(['headers', letters], { value: 'v', headers: Array(30_000).fill({ key: '', value: null }) })

t.test('a message that is larger than a page is returned whole', async t => {
  const { key } = await ok('GET /topics/large/partitions/0/messages/2?as=base64')
  t.equal(Buffer.byteLength(key.base64, 'base64'), key.size)
  for (const path of ['/topics/large/messages', '/topics/long-headers/messages', '/dead-letters/large/mails/letters']) {
    t.ok(await lengthOf(`${path}?as=base64`) > size * 4 / 3, path)
  }
})

t.test('such a message is truncated on request, and paging goes on', async t => {
  const short = `truncate=${shownBytes}`
  const cut = { size, truncated: true }
  const first = await ok(`GET /topics/large/messages?${short}`)
  const [{ value: { text, ...facts } }, ...others] = first.items
  t.same([text.length, facts, others.length], [shownBytes, cut, 0])
  t.match(await ok(`GET /topics/large/messages?cursor=${first.cursor}&${short}`), {
    items: [
      { value: { text: 'next' } },
      { key: { truncated: true }, value: { text: 'v' }, headers: [{ value: { truncated: true } }] }
    ],
    done: true
  })
  t.has(await ok(`GET /topics/large/partitions/0/messages/0?as=base64&${short}`), { value: cut })
  t.match(await ok(`GET /dead-letters/large/mails/letters?${short}&limit=1`), {
    items: [{ value: cut }],
    cursor: String
  })
  t.match(await ok(`GET /topics/json/messages?as=json&${short}`), {
    items: [{ value: { truncated: true, text: /^\[/ } }]
  })
  t.match(await ok('GET /topics/json/messages?json=[0].a=1'), { incomplete: [{ code: 'MESSAGE_TOO_LARGE' }] })
})

t.test('headers beyond the limit are counted, and such a letter is not redriven without them', async t => {
  const { items: [{ headers }] } = await ok('GET /topics/headers/messages')
  t.match(headers, { length: 20_001, 0: { name: 'ringmq-omitted-headers', value: { text: '10000' } } })
  t.has(await api('POST /dead-letters/large/mails/redrive', { ids: ['0-2'] }), { status: 413 })
})

t.test('downloads, exports and tails work, also at the same time', async t => {
  const download = async () => await lengthOf('/topics/large/partitions/0/messages/0/value')
  const [downloads, exported, tailed] = await Promise.all([
    Promise.all(Array.from({ length: 4 }, download)),
    lengthOf('/topics/large/messages/export?limit=1&as=base64'),
    lengthOf('/topics/large/messages/tail?from=earliest', 7 * shownBytes)
  ])
  t.same(new Set(downloads), new Set([size]))
  t.ok(exported > size * 4 / 3, 'an export is never truncated')
  t.ok(tailed >= 7 * shownBytes)
})

t.test('dead letters are settled and jobs are looked up while slow downloads hold the memory for messages', async t => {
  const path = '/api/v1/topics/large/partitions/0/messages/0/value'
  const unread = [await open(address, path), await open(address, path)]
  t.teardown(() => unread.forEach(response => response.destroy()))
  t.has(await api('GET /jobs/1'), { status: 404 })
  t.has(await ok('POST /dead-letters/large/mails/drop', { ids: ['0-1'] }), { count: 1 })
})

t.test('a body with too many objects is refused', async t => {
  const body = `{"messages":[{"value":{"json":[${'{},'.repeat(1e6)}1]}}]}`
  t.match(await api('POST /topics/json/messages/batch', body), { status: 413, text: /objects and lists/ })
})

t.test('the page says that a message is truncated, and offers its download', needsChromium, async t => {
  const tab = await Tab.open(t, await openBrowser(t), `http://${address}`)
  await tab.page.goto('/ui/topics/json?message=0-0')
  const drawer = tab.page.getByRole('dialog')
  await drawer.getByText('The download has all of it.').waitFor()
  t.match(await drawer.getByLabel('Download: Value').getAttribute('href'), /messages\/0\/value/)
  t.equal(await tab.control('Resend', drawer).count(), 0, 'a truncated copy cannot be sent')
})

t.test('the console has stayed within its memory', { skip: process.platform !== 'linux' && 'needs /proc' }, async t => {
  const output = async (): Promise<string> => await broker.until(/./) + broker.stderr()
  await until(async () => /consolePid/.test(await output()))
  const pids = Array.from((await output()).matchAll(/consolePid\D+(\d+)/g), ([, pid]) => pid)
  t.equal(pids.length, 1, 'its process has never ended')
  const peakMib = Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${pids[0]}/status`, 'utf8'))![1]) >> 10
  t.ok(peakMib <= consoleMibMax, `${peakMib} MiB`)
})
