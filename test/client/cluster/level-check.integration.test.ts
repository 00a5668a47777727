/** The SDK and the CLI refuse brokers before 0.7.0, and wait for a new cluster to reach its feature level. */
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import t, { type Test } from 'tap'
import { featureRange, levelFeature as name } from '../../../src/protocol/domain/versions.ts'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import { RingMQ, type startBroker } from '../../../src/index.ts'
import { runHere } from '../../cli/in-process.ts'
import * as tooOld from '../../compat/0.6.0/release.ts'
import * as oldest from '../../compat/0.7.0/release.ts'
import { freePort } from '../../support/ports.ts'
import { serveApis } from '../kit.ts'

const floor = featureRange.min

async function starterOf ({ openRelease }: Pick<typeof tooOld, 'openRelease'>): Promise<typeof startBroker> {
  return (await import(pathToFileURL(join(openRelease().root, 'src/index.ts')).href)).startBroker
}

/** Starts a fake broker that supports these levels, and reports one of `levels` in each response, the last for ever. */
async function fake (t: Test, [minVersion, maxVersion]: [number, number], levels: Array<number | undefined>) {
  const requested: string[] = []
  const address = await serveApis(t, api => {
    requested.push(api)
    if (api === 'metadata') return { brokers: [], topics: [] }
    const level = levels.length > 1 ? levels.shift() : levels[0]
    const finalizedFeatures = level === undefined ? [] : [{ name, minVersionLevel: level, maxVersionLevel: level }]
    return { errorCode: 0, apiKeys: [], supportedFeatures: [{ name, minVersion, maxVersion }], finalizedFeatures }
  }, { scriptsVersions: true })
  const timeoutMs = levels.length > 1 ? 60_000 : 300
  const cluster = new Cluster({ brokers: [address], timeoutMs, responseTimeoutMs: 60_000 })
  t.teardown(() => cluster.close())
  return { cluster, questions: () => requested.filter(api => api === 'apiVersions').length }
}

t.test('a client asks until the level is reached, and then never again', async t => {
  const { cluster, questions } = await fake(t, [1, floor], [1, 1, floor])
  await cluster.brokers()
  t.equal(questions(), 3)
  await cluster.brokers()
  await cluster.lane('groups').any()
  t.equal(questions(), 3)
})

t.test('the question does not wait for the first lookup, nor the lookup for it', async t => {
  const both = Promise.withResolvers<void>()
  let count = 0
  const address = await serveApis(t, async () => {
    if (++count === 2) both.resolve()
    await both.promise
    return { errorCode: 0, apiKeys: [], brokers: [], topics: [] }
  }, { scriptsVersions: true })
  const cluster = new Cluster({ brokers: [address], timeoutMs: 60_000 })
  t.teardown(() => cluster.close())
  t.same(await cluster.brokers(), [], 'and a broker that is not RingMQ passes')
})

t.test('a cluster that stays below the level', async t => {
  const { cluster } = await fake(t, [1, floor], [floor - 1])
  await t.rejects(cluster.any(), {
    code: 'UNSUPPORTED_VERSION',
    canRetry: false,
    message: `works at ${floor - 1}: upgrade all brokers to 0.7.0 or later first, and start those that are down`
  })
})

t.test('a broker that does not know the level yet', async t => {
  await t.rejects((await fake(t, [1, floor - 1], [undefined])).cluster.brokers(), { code: 'UNSUPPORTED_VERSION' })
  for (const [minVersion, level] of [[1, undefined], [floor, 1]] as const) {
    const { cluster, questions } = await fake(t, [minVersion, floor], [level])
    await cluster.brokers()
    await cluster.brokers()
    t.equal(questions(), 2, 'if it is recent enough, it is used, and asked again')
  }
})

t.test('a broker of 0.6.0', { skip: tooOld.withoutRelease }, async t => {
  const start = await starterOf(tooOld)
  await using broker = await start({ dataDir: t.testdir(), port: 0, threads: 1, loggingLevel: 'fatal' })
  await using client = new RingMQ({ brokers: broker.address, timeout: '5s' })
  const message = `${broker.address} supports only 17: upgrade the brokers to 0.7.0 or later first`
  // The command takes over stdout, and would swallow the line of an assertion that ended meanwhile.
  const [{ code, stderr }, sendError, putError] = await Promise.all([
    runHere(t, ['topic', 'create', 'a', '--timeout', '5s', '--broker', broker.address]),
    client.producer().send({ topic: 'orders', value: 'a' }).catch(error => error),
    client.jobs().put('mails', 'a').catch(error => error)
  ])
  t.match(sendError, { code: 'UNSUPPORTED_VERSION', message })
  t.match(putError, { message })
  t.equal(code, 7)
  t.match(stderr, message)
})

t.test('a new cluster of 0.7.0', { skip: oldest.withoutRelease }, async t => {
  const start = await starterOf(oldest)
  const folder = t.testdir()
  const discoveryEndpoints = await Array.fromAsync({ length: 3 }, async () => `127.0.0.1:${await freePort()}`)
  const starts = discoveryEndpoints.map((raftAddr, index) => {
    const own = { nodeId: `b${index}`, dataDir: join(folder, `b${index}`), raftAddr }
    return start({ ...own, discoveryEndpoints, port: 0, threads: 1, loggingLevel: 'fatal' })
  })
  try {
    await using client = new RingMQ({ brokers: (await Promise.any(starts)).address, timeout: '1m' })
    await t.resolves(client.producer().transaction(() => {}), 'the first broker that is ready serves a transaction')
  } finally {
    await Promise.all(starts.map(async started => await (await started).close()))
  }
})
