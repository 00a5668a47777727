/** A broker process passes the same socket tests however it may use the system, and says which paths it takes. */
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { startRingmq } from '../../support/programs/subjects.ts'
import { ffiProblem } from '../../../src/runtime/linux/ffi.ts'
import { sendRingProblem } from '../../../src/runtime/linux/send-ring.ts'
import { apis } from '../../../src/protocol/apis.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { RawClient } from '../../support/raw-client.ts'
import { append, batchOf, createTopic, fetchFrom, partitionsOf, recordsIn } from '../../broker/requests.ts'
import { installNode, oldestNode } from '../../system/platforms/tools.ts'
import { freePort } from '../../support/ports.ts'
import { openSecuredBroker, securityFolder } from '../../security/kit.ts'
import { until } from '../../support/until.ts'
import { expectsSendfile } from './kit.ts'
import { metricOf, testSockets } from './socket-suite.ts'

interface Case {
  readonly name: string
  readonly skip?: string | undefined
  readonly flags?: readonly string[]
  readonly node?: readonly string[]
  /** Why each fast path is not taken, where that differs from this process. */
  readonly problems: { readonly sends?: string, readonly fetches?: string, readonly clients?: string }
}

const problem = ffiProblem()
const noFfi = problem ?? 'node:ffi is missing or turned off'
const portable = 'io is portable'
const usual = { sends: sendRingProblem(), fetches: problem, clients: problem }
const cases: Case[] = [
  { name: 'by default', problems: {} },
  {
    name: 'with --io portable',
    flags: ['--io', 'portable'],
    problems: { sends: portable, fetches: portable, clients: portable }
  },
  {
    name: 'without node:ffi',
    skip: problem,
    node: [process.execPath, '--no-experimental-ffi'],
    problems: { sends: noFfi, fetches: noFfi, clients: noFfi }
  },
  ...['io_uring_setup', 'io_uring_register'].map(call => ({
    name: `that may not call ${call}`,
    skip: usual.sends,
    node: [process.execPath, join(import.meta.dirname, 'refusing.ts'), call, process.execPath],
    problems: { sends: `${call} failed with EPERM` }
  })),
  {
    name: 'on Node 22',
    node: [await installNode(oldestNode)],
    problems: { sends: noFfi, fetches: noFfi, clients: noFfi }
  }
]

for (const { name, skip, flags = [], node = [process.execPath], problems } of cases) {
  t.test(`a broker ${name}`, { skip }, async t => {
    const dataDir = join(await temporaryFolder(t), 'data')
    const jobsPort = await freePort()
    const broker = await startRingmq({
      flush: 'os',
      threads: 2,
      dataDir,
      flags: ['--min-threads', '2', '--jobs-port', String(jobsPort), ...flags],
      node
    })
    await using stack = new AsyncDisposableStack()
    stack.defer(async () => await broker.stop())
    const served = { port: broker.port, jobsPort }
    const output = (): string => readFileSync(`${dataDir}.log`, 'utf8')
    await until(() => output().includes('Try next'))

    await testSockets(t, served)

    const { sends, fetches, clients } = { ...usual, ...problems }
    const says = (label: string, fast: string, slow: string, problem: string | undefined): boolean =>
      t.match(output(), `  ${label.padEnd(9)}${problem === undefined ? fast : `${slow}, because ${problem}`}`)
    says('sends', 'batched with io_uring', 'one by one', sends)
    says('fetches', 'sendfile', 'copied', fetches)
    says('clients', 'move to', 'stay on their thread', clients)
    t.equal(await metricOf(served, 'uring_threads'), sends === undefined ? 2 : 0)
    t.equal(await metricOf(served, 'uring_sends_total') > 0, sends === undefined)
    if (clients !== undefined) t.equal(await metricOf(served, 'connection_moves_total'), 0)
    if (fetches !== undefined || expectsSendfile) {
      t.equal(await metricOf(served, 'sendfile_threads'), fetches === undefined ? 2 : 0)
      t.equal(await metricOf(served, 'sendfile_bytes_total') > 8_000_000, fetches === undefined)
    }
    await broker.stop()
    t.match(output(), 'RingMQ has stopped cleanly')
    t.notMatch(output(), /Warning|"level":"error"/)
  })
}

// Node's permission model also disables fsync, so no broker with a data folder runs under it.
t.test('--permission forbids the system calls', { skip: problem }, async t => {
  const module = JSON.stringify(import.meta.resolve('../../../src/runtime/linux/ffi.ts'))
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
