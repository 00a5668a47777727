/**
 * Writes the data in this folder anew, with the brokers, the SDK and the job library of the checkout that the argument
 * names. It needs tar, Redis and MariaDB.
 *
 *     git worktree add /tmp/ringmq-50de253 50de253 && (cd /tmp/ringmq-50de253 && npm ci)
 *     npx node test/compat/50de253/write.ts /tmp/ringmq-50de253
 */
import { execFileSync } from 'node:child_process'
import { globSync, readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { gzipSync } from 'node:zlib'
import { Redis } from 'ioredis'
import t, { type Test } from 'tap'
import type { JobStorage } from '../../../src/jobs/index.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { Cluster } from '../../cluster/cluster.ts'
import { ClusterClient, sleep } from '../../cluster/cluster-client.ts'
import { openNetwork } from '../../cluster/network.ts'
import { MySQLServer } from '../../jobs/mysql-server.ts'
import { RedisServer } from '../../jobs/redis-server.ts'
import { brokerFlags, type Clients, type Handles, type Holds, type Prefix, readContents } from './contents.ts'
import { storeJobs } from './jobs.ts'
import { Store } from './store.ts'

t.setTimeout(600_000)

const root = resolve(process.argv[2]!)
const { RingMQ } = await import(join(root, 'src/index.ts')) as typeof import('../../../src/index.ts')
const library = await import(join(root, 'src/jobs/index.ts')) as typeof import('../../../src/jobs/index.ts')

const pathOf = (name: string): string => join(import.meta.dirname, 'stored', name)
const writeJson = (name: string, value: unknown): void =>
  writeFileSync(pathOf(name), JSON.stringify(value, undefined, 2) + '\n')

/** The lock is a socket, and the reserve is 16 MiB of nothing: a start makes both. */
function pack (folder: string, name: string): void {
  execFileSync('tar', ['-czf', pathOf(`${name}.tar.gz`), '--exclude=lock', '--exclude=reserve', '-C', folder, '.'])
}

async function withClients<T> (cluster: Cluster, use: (clients: Clients, jobs: JobStorage) => Promise<T>): Promise<T> {
  const brokers = cluster.addresses
  await using sdk = new RingMQ({ brokers })
  const raw = new ClusterClient({ addresses: brokers, answerMs: 10_000 })
  const jobs = new library.BrokerStorage({ brokers })
  await jobs.open()
  return await use({ sdk, raw }, jobs).finally(async () => await Promise.all([raw.close(), jobs.close()]))
}

/** How the next brokers start: with snapshots of everything, or as released. */
let isEager = true
const eager = {
  env: { NODE_OPTIONS: `--import ${new URL('eager-snapshots.ts', import.meta.url)}`, RINGMQ_RAFT_SNAPSHOT_ENTRIES: '5' }
}

/** Brokers write snapshots and files of aborted transactions in rounds of a second. */
const snapshotsMs = 5000

/** Starts brokers, stores both copies, and notes what the brokers hold then. */
async function fill (t: Test, name: string, brokers: number): Promise<{ cluster: Cluster, folder: string }> {
  const [folder, network] = [await temporaryFolder(t), await openNetwork('plain', brokers)]
  isEager = true
  const cluster = await Cluster.start({ root, network, folder, flags: brokerFlags, each: () => isEager ? eager : {} })
  t.teardown(async () => await cluster.close())
  const store = async (prefix: Prefix): Promise<Handles> =>
    await withClients(cluster, async (clients, jobs) => await new Store(clients, prefix, brokers).everything(jobs))
  const early = await store('early')
  await sleep(snapshotsMs)
  await Promise.all(cluster.nodes.map(async ({ index }) => await cluster.stop(index)))
  for (const ending of ['rows', 'aborted']) t.ok(globSync(`**/*.${ending}`, { cwd: folder }).length > 0, ending)

  isEager = false
  await cluster.repair()
  await cluster.isWhole()
  const handles = { early, late: await store('late') }
  const contents = await withClients(cluster, async clients => await readContents(clients, handles))
  writeJson(`${name}.json`, { writtenAtMs: Date.now(), handles, contents } satisfies Holds)
  return { cluster, folder }
}

t.test('one broker', async t => {
  const { cluster, folder } = await fill(t, 'one', 1)
  t.equal((await cluster.stop(0)).exit.code, 0)
  pack(folder, 'one')
})

t.test('three brokers, of which two are killed', async t => {
  const { cluster, folder } = await fill(t, 'three', 3)
  await Promise.all([cluster.kill(1), cluster.kill(2)])
  t.equal((await cluster.stop(0)).exit.code, 0)
  pack(folder, 'three')
})

t.test('the job library', async t => {
  const path = join(await temporaryFolder(t), 'jobs.db')
  const [mysql, redis] = [await MySQLServer.start(t), await RedisServer.start(t)]
  const storages = {
    sqlite: new library.SQLiteStorage({ path }),
    mysql: new library.MySQLStorage({ url: mysql.url }),
    redis: new library.RedisStorage({ url: redis.url })
  }
  const ids: Record<string, unknown> = {}
  for (const [name, storage] of Object.entries(storages)) {
    await storage.open()
    ids[name] = { mail: await storeJobs(storage, 'mail'), 'Größe {1}': await storeJobs(storage, 'Größe {1}') }
    await storage.close()
  }
  writeJson('library.json', { writtenAtMs: Date.now(), ids })
  writeFileSync(pathOf('library.sqlite.gz'), gzipSync(readFileSync(path)))
  const dump = ['--no-defaults', `--socket=${mysql.socket}`, '--user=root', '--compact', '--hex-blob', 'test']
  const statements = execFileSync('mariadb-dump', dump, { encoding: 'utf8' })
  // The first line is a command of MariaDB's own client, which older clients reject.
  writeFileSync(pathOf('library.sql'), statements.replace(/^.*sandbox.*\n/, ''))
  const commands = await dumpRedis(redis.url)
  writeFileSync(pathOf('library.redis.json'), `[\n${commands.map(words => JSON.stringify(words)).join(',\n')}\n]\n`)
  t.ok(commands.length > 0)
})

/** The commands that make all keys again, with one character for each byte. Every version of Redis takes them. */
async function dumpRedis (url: string): Promise<string[][]> {
  const client = new Redis(url, { protocol: 2 })
  const commands: Array<Array<Buffer | string>> = []
  for (const key of (await client.keysBuffer('*')).sort(Buffer.compare)) {
    const read = async (command: string, ...more: string[]): Promise<Buffer[]> =>
      [await client.callBuffer(command, key, ...more)].flat() as Buffer[]
    const type = await client.type(key)
    if (type === 'string') commands.push(['SET', key, ...await read('GET')])
    else if (type === 'hash') commands.push(['HSET', key, ...await read('HGETALL')])
    else if (type === 'set') commands.push(['SADD', key, ...await read('SMEMBERS')])
    else commands.push(['ZADD', key, ...(await read('ZRANGE', '0', '-1', 'WITHSCORES')).reverse()])
  }
  client.disconnect()
  return commands.map(words => words.map(word => word.toString('latin1')))
}
