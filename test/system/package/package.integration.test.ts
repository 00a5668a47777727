/** The package as its users get it: packed, installed into an empty folder, run and imported there. */
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { temporaryFolder } from '../../broker/kit.ts'
import { copySources, environment, install, npm, root, run } from './kit.ts'

const folder = await temporaryFolder(t)
const sources = copySources(join(folder, 'sources'))
symlinkSync(join(root, 'node_modules'), join(sources, 'node_modules'))
await npm(sources, 'pack', '--pack-destination', folder)
const packed = join(folder, readdirSync(folder).find(name => name.endsWith('.tgz'))!)
const app = join(folder, 'app')
await install(app, packed)

/** Runs a file of the app. @returns its exit code and what it said */
async function program (
  name: string,
  text: string,
  node = process.execPath,
  flags: readonly string[] = []
): Promise<{ code: number | null, output: string }> {
  writeFileSync(join(app, name), text)
  const child = spawn(node, [...flags, name], { cwd: app, env: environment, timeout: 300_000 })
  let output = ''
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8').on('data', (text: string) => {
      output += text
    })
  }
  const [code] = await once(child, 'close') as [number | null]
  return { code, output }
}

const use = `
async function main () {
  {
    await using broker = await startBroker({ dataDir: 'memory', port: 0 })
    const { status } = await (await fetch('http://' + broker.address + '/health')).json()
    console.log(status)
    await using client = new RingMQ({ brokers: [broker.address] })
    const { id } = await client.delayedProducer().produceDelayed({ topic: 'orders', value: 'hello' }, '1h')
    console.log((await client.delayedProducer().query(id)).state)
  }
  const error = await startBroker({ dataDir: 'memory', bindPort: -1 }).catch(error => error)
  console.log(error instanceof ConfigError)
}
main()
`

t.test('it contains the manual and the other files that its README links to', async t => {
  const installed = join(app, 'node_modules/ringmq')
  const readme = readFileSync(join(installed, 'README.md'), 'utf8')
  const paths = Array.from(readme.matchAll(/\]\((?!https?:)([^)#]+)/g), ([, path]) => path!)
  t.ok(paths.some(path => path.startsWith('docs/')))
  t.strictSame(paths.filter(path => !existsSync(join(installed, path))), [])
})

t.test('a checkout builds once for each state of its sources, and never runs a stale build', async t => {
  const version = async () =>
    await run(process.execPath, ['scripts/ringmq.mjs', '--version'], { cwd: sources, env: environment })
  t.match(await version(), { stdout: /^\d+\.\d+/, stderr: /^$/ })
  writeFileSync(join(sources, 'src/base/assert.ts'), 'export const = 1')
  await t.rejects(version(), { code: 1, stdout: /^$/, stderr: /is built again[^]*assert\.ts/ })
})

t.test("Node's require and import share one copy", async t => {
  const text = "import('ringmq').then(({ RingMQ }) => console.log(RingMQ === require('ringmq/client').RingMQ))"
  t.strictSame(await program('both.cjs', text), { code: 0, output: 'true\n' })
})

t.test('ES modules and CommonJS import it, and a start in memory says nothing', async t => {
  const right = { code: 0, output: 'ok\nwaiting\ntrue\n' }
  t.strictSame(await program('module.mjs', `import { ConfigError, RingMQ, startBroker } from 'ringmq'\n${use}`), right)
  t.strictSame(
    await program('common.cjs', `const { ConfigError, RingMQ, startBroker } = require('ringmq')\n${use}`),
    right
  )
})

t.test('the job library runs without a broker', async t => {
  const use = `
async function main () {
  const queue = await new JobQueue().start()
  await queue.put('orders', 'order 17', { idempotencyKey: '17', keep: 0 })
  const job = await queue.reserve('orders')
  console.log(job.id, String(job.body))
  await queue.delete(job)
  await queue.stop()
}
main()
`
  const right = { code: 0, output: '1 order 17\n' }
  t.strictSame(await program('jobs.mjs', `import { JobQueue } from 'ringmq/jobs'\n${use}`), right)
  t.strictSame(await program('jobs.cjs', `const { JobQueue } = require('ringmq/jobs')\n${use}`), right)
})

t.test('the job library keeps its jobs in a broker', async t => {
  const text = `
import { startBroker } from 'ringmq'
import { BrokerStorage, JobQueue } from 'ringmq/jobs'
await using broker = await startBroker({ dataDir: 'memory', port: 0 })
const queue = await new JobQueue({ storage: new BrokerStorage({ brokers: broker.address }) }).start()
const waiting = queue.reserve('orders')
await queue.put('orders', 'order 17')
const job = await waiting
console.log(job.id, String(job.body))
await queue.delete(job)
await queue.stop()
`
  t.strictSame(await program('jobs-broker.mjs', text), { code: 0, output: '1 order 17\n' })
})

/** A Node.js that is too old: the user's own where it is one, else one that only says so. */
function oldNode (): string[] {
  const { stdout } = spawnSync('node', ['-p', 'process.execPath'], {
    encoding: 'utf8',
    env: { PATH: '/usr/local/bin:/usr/bin:/bin' }
  })
  const found = stdout?.trim() ?? ''
  const major = found === ''
    ? 0
    : Number(/^v(\d+)/.exec(spawnSync(found, ['--version'], { encoding: 'utf8' }).stdout)?.[1])
  if (major >= 20 && major < 22) return [found]
  writeFileSync(
    join(app, 'old.cjs'),
    "Object.defineProperty(process, 'versions', { value: { ...process.versions, node: '20.20.2' } })"
  )
  return [process.execPath, '--require', './old.cjs']
}

t.test('an old Node.js is named, with the way out', async t => {
  const [node, ...flags] = oldNode() as [string, ...string[]]
  const advice = /RingMQ needs Node 22\.15 or newer; `npm install node` brings one/
  for (const text of [
    "import 'ringmq'",
    "import 'ringmq/jobs'",
    "import { startBroker } from 'ringmq'\nawait startBroker()"
  ]) {
    t.match(await program('old.mjs', text, node, flags), { code: 1, output: advice })
  }
  const { status, stderr } = spawnSync(node, [...flags, 'node_modules/ringmq/dist/cli/main.js', 'broker'], {
    cwd: app,
    env: environment,
    encoding: 'utf8'
  })
  t.match({ status, stderr }, { status: 1, stderr: advice })
  t.equal(stderr.trim().split('\n').length, 1, 'in one line')
})

/**
 * Compiles a file of the app, which has Node's types installed and says nothing of them in its settings. @returns the
 * errors
 */
function compile (name: string): string {
  const types = join(app, 'node_modules/@types')
  mkdirSync(types, { recursive: true })
  if (!existsSync(join(types, 'node'))) symlinkSync(join(root, 'node_modules/@types/node'), join(types, 'node'))
  const compiler = join(root, 'node_modules/typescript-native/bin/tsc')
  return spawnSync(process.execPath, [
    compiler,
    '--noEmit',
    '--strict',
    '--module',
    'nodenext',
    '--target',
    'esnext',
    name
  ], { cwd: app, encoding: 'utf8' }).stdout
}

t.test('each module compiles in strict TypeScript alone', async t => {
  writeFileSync(
    join(app, 'client.mts'),
    "import { RingMQ } from 'ringmq'\nexport const client = new RingMQ({ brokers: 'a:1,b:2' })\n"
  )
  writeFileSync(join(app, 'queue.mts'), "import { JobQueue } from 'ringmq/jobs'\nexport const queue = new JobQueue()\n")
  t.equal(compile('client.mts'), '')
  t.equal(compile('queue.mts'), '')
})

t.test('strict TypeScript knows the options', async t => {
  writeFileSync(
    join(app, 'typed.mts'),
    `
import { type Broker, type BrokerOptions, ConfigError, type DelayedMessage, type DelayLevel, type ProduceMessage, RingMQ, RingMQError, startBroker } from 'ringmq'
import { BrokerStorage, type Job, JobQueue, RedisStorage, SQLiteStorage, Task } from 'ringmq/jobs'
const options: BrokerOptions = { dataDir: 'memory', port: 0, logFlush: 'os', logRetentionMs: '7d', threads: 2, discoveryEndpoints: ['a:1'], autoCreateTopics: false }
const broker: Broker = await startBroker(options)
await broker.close()
export const problems: readonly string[] = new ConfigError([]).problems
// @ts-expect-error: a folder is text
await startBroker({ dataDir: 42 })
// @ts-expect-error: no such setting
await startBroker({ dataDirectory: 'x' })

const delayed = new RingMQ({ brokers: ['127.0.0.1:9092'] }).delayedProducer()
const message: ProduceMessage = { topic: 'orders', value: 'x', headers: { source: 'web' } }
await delayed.produceDelayed({ ...message, headers: { via: ['a', 'b'] } }, 1)
const levels: readonly DelayLevel[] = [1, 18, '5s', '2h']
export const ids: Array<{ id: string }> = await Promise.all(levels.map(level => delayed.produceDelayed(message, level)))
await delayed.produceDelayedAfter(message, '90s', { delayName: 'order-1', signal: AbortSignal.timeout(1000) })
for await (const { id, due } of delayed.list({ topic: 'orders', from: new Date() })) console.log(id, due?.toISOString())
export const state: DelayedMessage['state'] = (await delayed.queryNamed({ topic: 'orders', delayName: 'order-1' })).state
export const codeOf = (error: unknown): string => error instanceof RingMQError ? error.code : ''
// @ts-expect-error: no such level
await delayed.produceDelayed(message, 19)
// @ts-expect-error: nor this one
await delayed.produceDelayed(message, '11s')
// @ts-expect-error: a delay has a unit
await delayed.produceDelayedAfter(message, '90')
// @ts-expect-error: a value is text or bytes
await delayed.produceDelayed({ topic: 'orders', value: 7 }, 1)
// @ts-expect-error: a client needs brokers
export const nobody = new RingMQ({})

await using queue = await new JobQueue({ storage: new SQLiteStorage({ path: 'jobs.db', flush: 'os' }) }).start()
const job: Job | undefined = await queue.reserve(['orders'], { timeout: '5s' })
if (job !== undefined) await queue.release(job, { delay: '1m' })
export const emails = new Task<{ to: string }>(queue, { topic: 'emails', handler: ({ to }, { cutoff }) => console.log(to.length, cutoff.aborted) })
await emails.put({ to: 'anna' }, { priority: 1 })
// @ts-expect-error: another value
await emails.put({ too: 'anna' })
// @ts-expect-error: there may be no job
await queue.delete(await queue.reserve('orders'))
export const storages = [new RedisStorage({ url: 'redis://127.0.0.1' }), new BrokerStorage({ brokers: ['127.0.0.1'] })]
export const lost: Job[] = await queue.deleteBatch(await queue.reserveBatch('orders', 10))
`
  )
  t.equal(compile('typed.mts'), '')
})

t.test('npx ringmq broker starts, and stops at SIGTERM', async t => {
  const child = spawn('npx', ['ringmq', 'broker', '--bind-port', '0', '--threads', '1'], {
    cwd: app,
    env: { ...environment, PATH: `${join(root, 'node_modules/.bin')}:${process.env.PATH}` },
    detached: true
  })
  t.teardown(() => {
    try {
      process.kill(-child.pid!, 'SIGKILL')
    } catch {}
  })
  let output = ''
  const ended = once(child, 'close')
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    output += text
  })
  for await (const text of child.stdout.setEncoding('utf8').iterator({ destroyOnReturn: false })) {
    output += text
    if (/ringmq consume/.test(output)) break
  }
  t.match(output, /^RingMQ \S+ is ready on 127.0.0.1:\d+\n[^]* npx ringmq topic create /m)
  child.stdout.resume()
  process.kill(-child.pid!, 'SIGTERM')
  await ended
  t.notOk(readdirSync(join(app, 'data/meta')).includes('running'), 'it stopped in order')
})
