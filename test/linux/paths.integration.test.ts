/** A broker process serves the same fetches however it may use the system, and says which path it takes. */
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { startRingmq } from '../../bench/subjects.ts'
import { ffiProblem } from '../../src/linux/ffi.ts'
import { apis } from '../../src/protocol/apis.ts'
import { stamp } from '../../src/record/record-batch.ts'
import { temporaryFolder } from '../broker/kit.ts'
import { RawClient } from '../broker/raw-client.ts'
import { append, batchOf, createTopic, deleteTopic, fetchFrom, partitionsOf, recordsIn } from '../broker/requests.ts'
import { openSecuredBroker, securityFolder } from '../security/kit.ts'
import { until } from '../until.ts'
import { expectsSendfile } from './kit.ts'

t.setTimeout(600_000)

const problem = ffiProblem()
const cases = [
  { name: 'by default', banner: problem === undefined ? 'sendfile' : `copied, because ${problem}` },
  { name: 'with --io portable', flags: ['--io', 'portable'], banner: 'copied, because io is portable' },
  ...problem !== undefined ? [] : [
    { name: 'without node:ffi', node: '--no-experimental-ffi', banner: 'copied, because node:ffi is missing' }
  ]
]

for (const { name, flags = [], node = '', banner } of cases) {
  t.test(`a broker ${name}`, async t => {
    const dataDir = join(await temporaryFolder(t), 'data')
    const broker = await startRingmq({
      flush: 'os',
      threads: 2,
      dataDir,
      flags: ['--jobs-port', '0', ...flags],
      env: { NODE_OPTIONS: node }
    })
    await using stack = new AsyncDisposableStack()
    stack.defer(async () => await broker.stop())
    const connect = async (): Promise<RawClient> =>
      stack.adopt(await RawClient.connect(`127.0.0.1:${broker.port}`), client => client.close())
    const metric = async (name: string): Promise<number> => {
      const page = await (await fetch(`http://127.0.0.1:${broker.port}/metrics`)).text()
      return Number(new RegExp(`^ringmq_${name} (\\d+)`, 'm').exec(page)![1])
    }
    const output = (): string => readFileSync(`${dataDir}.log`, 'utf8')

    const [client, slow] = [await connect(), await connect()]
    await createTopic(client, 'orders', 2)
    const stored: Buffer[] = []
    for (const partition of [0, 1]) {
      const batches = Array.from({ length: 16 }, (_, offset) => batchOf([`${partition}-${offset} `.repeat(50_000)]))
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
    await until(async () => await metric('fetched_file_bytes_total') === 4 * bytes)
    t.equal(await deleteTopic(client, 'orders'), 0)
    slow.socket.resume()
    t.equal(await late, true, 'a response that has begun outlasts its topic')

    await until(() => output().includes('Try next'))
    t.match(output(), `  fetches  ${banner}`)
    t.notMatch(output(), 'ExperimentalWarning')
    if (banner === 'sendfile' && !expectsSendfile) return
    t.equal(await metric('sendfile_threads'), banner === 'sendfile' ? 2 : 0)
    t.equal(await metric('sendfile_bytes_total') > bytes, banner === 'sendfile')
  })
}

// Node's permission model also disables fsync, so no broker with a data folder runs under it.
t.test('--permission forbids the system calls', { skip: problem }, async t => {
  const module = JSON.stringify(import.meta.resolve('../../src/linux/ffi.ts'))
  const script = `import(${module}).then(({ ffiProblem }) => console.log(ffiProblem()))`
  const output = execFileSync(process.execPath, ['--permission', '--allow-fs-read=*', '-e', script])
  t.match(String(output), 'without --allow-ffi')
})

t.test('with security on, TLS gets copies, and quotas count what sendfile sends', async t => {
  const folder = await securityFolder(t)
  const root = { bind: '127.0.0.1:0', principal: 'User:root' }
  const broker = await openSecuredBroker(t, folder, {
    io: 'auto',
    dataDir: await temporaryFolder(t),
    logDir: await temporaryFolder(t),
    threads: 1,
    securitySuperUsers: ['User:root'],
    listeners: [{ name: 'plain', tls: 'off', ...root }, { name: 'tls', tls: 'required', ...root }]
  })
  const addressOf = (name: string): string => broker.listeners.find(listener => listener.name === name)!.address
  const plain = await RawClient.connect(addressOf('plain'))
  const secure = await RawClient.connectTls(addressOf('tls'), { ca: folder.ca })
  t.teardown(() => [plain, secure].forEach(client => client.close()))
  const sentBytes = async (): Promise<number> =>
    Number(/^ringmq_sendfile_bytes_total (\d+)/m.exec(await folder.getText(broker, '/metrics'))![1])
  const value = 'x'.repeat(1_000_000)
  const read = async (client: RawClient): Promise<{ isWhole: boolean, isThrottled: boolean }> => {
    const response = await fetchFrom(client, [{ topic: 'orders' }])
    const [record] = recordsIn(partitionsOf(response).get('orders/0')!.records)
    return { isWhole: record?.value === value, isThrottled: response.throttleTimeMs > 0 }
  }
  await createTopic(plain, 'orders')
  await append(plain, 'orders', 0, batchOf([value]))

  t.same(await read(secure), { isWhole: true, isThrottled: false })
  t.equal(await sentBytes(), 0)
  const entity = [{ entityType: 'user', entityName: 'root' }]
  const ops = [{ key: 'consumer_byte_rate', value: 70_000, remove: false }]
  await plain.call(apis.alterClientQuotas, 1, { entries: [{ entity, ops }], validateOnly: false })
  await plain.call(apis.describeClientQuotas, 1, { components: [], strict: true })
  t.same(await read(plain), { isWhole: true, isThrottled: true })
  if (expectsSendfile) t.ok(await sentBytes() > 0)
})
