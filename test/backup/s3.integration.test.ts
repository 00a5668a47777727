// own process: it replaces the environment
/** Tests the S3 store against SeaweedFS, directly and through a proxy that disturbs its requests. */
import { execFile } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { promisify } from 'node:util'
import t, { type Test } from 'tap'
import { readManifest } from '../../src/backup/catalog.ts'
import { copyTuning } from '../../src/backup/copy/tuning.ts'
import { openStore } from '../../src/storage/objects/open-store.ts'
import type { Store } from '../../src/storage/objects/store.ts'
import { exitCode } from '../../src/cli/failure.ts'
import { Site } from './salvage/kit.ts'
import { blocksOf, root } from '../system/docs/pages.ts'
import { freePort } from '../support/ports.ts'
import { until } from '../support/until.ts'
import { hangs, quickFaults, S3Proxy } from './s3-proxy.ts'
import { needsSeaweed, startSeaweed } from './seaweed.ts'
import { checkStore, namesIn } from './store-contract.ts'

const retries = { attemptsMax: 20, backOff: { firstMs: 1, msMax: 10 }, idleMs: 30_000 }

t.test('S3', needsSeaweed, async t => {
  const server = await startSeaweed()
  const proxy = await S3Proxy.start(server.port)
  t.teardown(async () => {
    proxy.close()
    await server.close()
  })
  const proxied = { ...server.env, AWS_ENDPOINT_URL: proxy.endpoint }
  const open = async (t: Test, url: string, env = server.env, idleMs = retries.idleMs): Promise<Store> => {
    const store = await openStore(url, { env, retries: { ...retries, idleMs } })
    t.teardown(() => store.close())
    return store
  }
  t.beforeEach(() => {
    proxy.fault = () => undefined
    proxy.isLocked = false
    proxy.overwrites.length = 0
  })

  await t.test('objects are stored under any prefix', async t => {
    await checkStore(t, await open(t, 's3://backups'))
    await checkStore(t, await open(t, 's3://backups/my störe+&/a'))
    const env = { ...server.env, AWS_SECRET_ACCESS_KEY: `${server.env.AWS_SECRET_ACCESS_KEY}\r\n`, AWS_REGION: '' }
    t.same(await namesIn(await open(t, 'S3://backups//my störe+&/a/', env), 'data/'), ['data/ab/other'])
  })

  await t.test('the commands of backup-s3.md make a backup in the bucket', async t => {
    await using running = await (await Site.open(t)).start('data')
    await running.run('produce orders lamp')
    const page = blocksOf('docs/operations/backup-s3.md', 'sh').map(({ code }) => code).join('\n')
    const script = [
      'ringmq () { "$0" dist/cli/main.js "$@"; }',
      page.replace(/(AWS_\w+)=(\S+)/g, (_, name: string, shown: string) => `${name}=${server.env[name] ?? shown}`)
    ].join('\n')
    // The endpoint is set here too, so that no change to the page can send requests elsewhere.
    const env = { RINGMQ_BROKER: running.broker.address, AWS_ENDPOINT_URL: server.env.AWS_ENDPOINT_URL }
    const { stdout } = await promisify(execFile)('/bin/sh', ['-ec', script, process.execPath], { cwd: root, env })
    t.match(stdout, /^created backup (\S+): .*\nbackup \1 is intact/)
    t.match((await readManifest(await open(t, server.url))).partitions, [{ topic: 'orders' }])
  })

  await t.test('backup, verify, repair, salvage and restore work in a locked bucket', async t => {
    // Of the two variables for the endpoint, this one wins.
    t.intercept(process, 'env', { value: { ...process.env, ...proxied, AWS_ENDPOINT_URL_S3: proxy.endpoint } })
    t.intercept(copyTuning, 'draftIntervalMs', { value: 0 })
    t.intercept(copyTuning, 'savingShareMax', { value: 1 })
    proxy.isLocked = true
    const site = await Site.open(t, 's3://backups/retained')
    const direct = await open(t, site.store)
    const restored = async (id: string): Promise<string[]> => {
      await site.run(`backup verify ${id}`)
      await using running = await site.restore(id)
      return await running.values('orders')
    }
    {
      await using running = await site.start('data')
      await running.run('produce orders lamp')
      await running.run('backup create')
      t.ok((await namesIn(direct, 'drafts/')).length > 1, 'the draft was saved more than once')
      await running.run('produce orders desk')
      t.match((await running.run('backup create --keep 1')).stdout, /kept 1 old backup until the bucket's lock/)

      const { name } = (await readManifest(direct)).partitions.find(({ topic }) => topic === 'orders')!.chunks[0]!
      const changed = (await direct.get(name))!.toReversed()
      await direct.remove(name)
      await direct.put(name, [changed])
      for (let repeat = 0; repeat < 2; repeat++) {
        t.match(await site.attempt('backup verify'), { code: exitCode.damaged, stderr: /will not use the damaged/ })
      }
      t.same(await restored(JSON.parse((await site.run('backup repair --json')).stdout).id), ['desk'])
      t.same(await restored(JSON.parse((await running.run('backup create --json')).stdout).id), ['lamp', 'desk'])
      await running.run('produce orders sofa')
    }
    await site.salvage('data')
    await t.rejects(site.run('backup salvage --finish'), /was finished as backup/)
    t.same(await restored((await site.salvage('data')).id), ['lamp', 'desk', 'sofa'])
    t.same(proxy.overwrites, [])
  })

  await t.test('a write whose response is lost succeeds, and no write replaces other content', async t => {
    const content = randomBytes(3 << 20)
    for (const isLocked of [false, true]) {
      const store = await open(t, `s3://backups/locked-${isLocked}`, proxied)
      let count = 0
      proxy.isLocked = isLocked
      proxy.fault = () => count++ === 0 ? 'response lost' : undefined
      await store.put('a', [content])
      await t.rejects(store.put('a', [content.toReversed()]), isLocked ? /is locked/ : /exists already/)
      t.ok(content.equals((await store.get('a'))!))
    }
  })

  await t.test('a listing omits what other programs have added', async t => {
    const store = await open(t, 's3://backups/.copied')
    for (const name of ['data/a/', 'data/a/chunk', 'data/a/._chunk', 'data/b/']) await store.put(name, [])
    t.same(await namesIn(store, 'data/'), ['data/a/chunk'])
  })

  await t.test('a listing continues beyond its first page', async t => {
    const store = await open(t, 's3://backups/pages')
    const names = Array.from({ length: 1010 }, (_, index) => `data/t-${index % 12}/${index}`)
    const left = names.values()
    await Promise.all(Array.from({ length: 8 }, async () => {
      for (const name of left) await store.put(name, [])
    }))
    t.same(await namesIn(store, 'data/'), names.sort())
  })

  await t.test('a wrong bucket, key or address is named when the store is opened', async t => {
    await t.rejects(open(t, 's3://bakcups/a'), { problem: 'notFound', message: /has no bucket "bakcups"/ })
    await t.rejects(open(t, server.url, { ...server.env, AWS_SECRET_ACCESS_KEY: 'wrong' }), {
      problem: 'denied',
      message: /check the access key/
    })
    const closed = { ...server.env, AWS_ENDPOINT_URL: `http://127.0.0.1:${await freePort()}` }
    await t.rejects(open(t, server.url, closed), { problem: 'unreachable', message: /ECONNREFUSED/ })
  })

  for (const fault of quickFaults) {
    await t.test(`every second request: ${fault}`, async t => {
      let count = 0
      proxy.fault = () => count++ % 2 === 0 ? fault : undefined
      await checkStore(t, await open(t, `s3://backups/${fault}`, proxied))
    })
  }

  await t.test('requests that hang are retried', async t => {
    const stores = await Promise.all(
      hangs.map(async (_, index) => await open(t, `s3://backups/hang${index}`, proxied, 2000))
    )
    const content = randomBytes(8 << 20)
    for (const store of stores) await Promise.all([store.put('a/read', [content]), store.put('b/removed', [])])
    const seen = new Set<string>()
    proxy.fault = ({ url }) => {
      if (seen.has(url!)) return undefined
      seen.add(url!)
      return hangs[Number(/hang(\d)/.exec(url!)![1])]
    }
    await Promise.all(stores.map(async store => {
      const work = [
        store.get('a/read'),
        namesIn(store, 'a/'),
        store.put('b/put', [content]),
        store.remove('b/removed')
      ] as const
      const [read, names] = await Promise.all(work)
      t.ok(content.equals(read!))
      t.same(names, ['a/read'])
    }))
    proxy.fault = () => undefined
    for (const store of stores) t.same(await namesIn(store, 'b/'), ['b/put'])
  })

  await t.test('retries end, and closing ends a request that hangs', async t => {
    const store = await open(t, server.url, proxied)
    proxy.fault = () => 'busy'
    await t.rejects(store.put('a', []), { problem: 'unreachable', message: /in 20 attempts.*503 SlowDown/ })
    proxy.fault = () => 'web page'
    await t.rejects(namesIn(store, 'backups/'), /listing is incomplete/)
    let hasArrived = false
    proxy.fault = () => {
      hasArrived = true
      return 'silence'
    }
    const reading = store.get('a')
    await until(() => hasArrived)
    store.close()
    await t.rejects(reading, /aborted/)
  })
})
