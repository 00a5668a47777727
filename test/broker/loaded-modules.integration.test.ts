/** Every module costs each thread about 25 KiB, so a broker must not load what its settings do not need. */
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { startRingmq } from '../support/programs/subjects.ts'
import { RingMQ } from '../../src/client/index.ts'
import { freePort } from '../support/ports.ts'
import { until } from '../support/until.ts'
import { temporaryFolder } from './kit.ts'

const security = new RegExp([
  '^node:(tls|https)$',
  '/node_modules/(jose|@peculiar)/',
  '/src/(security/sasl|net/tls|net/login|net/kafka/login|net/kafka/rights)/',
  '/src/net/(kafka/lazy-routes|peers/link-security|beanstalk/(admission|command-rights))\\.ts',
  '/src/net/gateway/(rights|security-cache|quotas|throttle)\\.ts',
  '/src/security/(authorizer|audit-log|audit-findings|quota-buckets)\\.ts',
  '/src/broker/security/(reactor-security|open-(tls|logins|audit))\\.ts',
  '/src/broker/credentials/'
].join('|'))

/** Adds the source files to a file of the build, in which a comment names each of them. */
const withSources = (url: string): string[] =>
  url.includes('/dist/') && !url.includes('/node_modules/')
    ? [
      url,
      ...Array.from(
        readFileSync(new URL(url), 'utf8').matchAll(/^\/\/ ((?:src|node_modules)\/.+)/gm),
        ([, path]) => `/${path}`
      )
    ]
    : [url]

t.test('a standalone broker with security off', async t => {
  const folder = await temporaryFolder(t)
  const broker = await startRingmq({
    flush: 'os',
    threads: 2,
    dataDir: join(folder, 'data'),
    flags: ['--min-threads', '2', '--jobs-port', String(await freePort())],
    env: { NODE_OPTIONS: `-r ${JSON.stringify(join(import.meta.dirname, 'module-probe.cjs'))}`, MODULE_PROBE: folder }
  })
  await using stack = new AsyncDisposableStack()
  stack.defer(async () => await broker.stop())
  const admin = stack.use(new RingMQ({ brokers: `127.0.0.1:${broker.port}`, timeout: '1m' })).admin()
  /** Returns the matching modules of the main thread and both reactors. */
  const loaded = async (pattern: RegExp): Promise<string[][]> => {
    const sinceMs = Date.now()
    const paths = ['0', '1', '2'].map(thread => join(folder, thread))
    const read = (path: string): { atMs: number, modules: string[] } => JSON.parse(readFileSync(path, 'utf8'))
    await until(() => paths.every(path => existsSync(path) && read(path).atMs > sinceMs))
    return paths.map(path => read(path).modules.flatMap(withSources).filter(name => pattern.test(name)))
  }
  const threadsWith = async (pattern: RegExp): Promise<boolean[]> =>
    (await loaded(pattern)).map(modules => modules.length > 0)

  await admin.createTopic({ name: 'orders' })
  t.same(await loaded(security), [[], [], []], 'loads neither TLS nor the security modules')
  t.same(await threadsWith(/^node:net$/), [true, true, true], 'the probe sees built-in modules')
  t.same(await threadsWith(/peer-links\.ts/), [false, false, false], 'loads no links')
  t.same(
    await threadsWith(/actor-system\.ts|\/src\/storage\/log\//),
    [false, true, true],
    'only reactors load actors and logs'
  )
  t.same(await threadsWith(/controller\/controller\.ts/), [false, true, false], 'one thread loads the controller')
  t.same(
    await threadsWith(/(transaction-coordinator|job-queue|timetable)\.ts|croner|^node:zlib$/),
    [false, false, false],
    'loads no unused code'
  )
  const tiering =
    /\/storage\/tiering\/|(archiver|cold-reads|archive-(support|thread))\.ts|\/storage\/objects\/(?!backup-error)|piscina/
  t.same(await loaded(tiering), [[], [], []], 'loads no code for tiered topics')
  t.notOk(existsSync(join(folder, '3')), 'and starts no helper thread')
  t.same(await threadsWith(/package-version/), [true, true, true], 'reads its version before an upgrade can change it')
  t.same(await threadsWith(/valibot/), [true, false, false], 'only the main thread parses settings')
  const unusedConsole = /hono|\/src\/console\/|console-gate\.ts|^node:http$/
  t.same(await loaded(unusedConsole), [[], [], []], 'loads nothing for a console that is not used')
  t.same(await threadsWith(/jobs-server\.ts/), [false, false, true], "the job queue's thread serves no job clients")

  for (const files of await loaded(/\/dist\/bundles\//)) t.ok(files.length <= 30, `${files.length} files of bundles`)

  t.same(await admin.listUsers(), [], 'serves a security request')
  t.match((await loaded(security)).flat().join(), /lazy-routes/, 'and loads its handler then')
  for (const sources of await loaded(/^\/src\//)) t.same(sources, [...new Set(sources)], 'loads no module twice')

  t.match(await (await fetch(`http://127.0.0.1:${broker.port}/metrics`)).text(), /^ringmq_build_info/m)
  t.same(await loaded(/undici|opentelemetry/), [[], [], []], 'a scrape loads no large package')
})
