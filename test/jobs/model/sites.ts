/** The five storages: how their servers start, how a program's queues reach them, and how they become full. */
import { rm } from 'node:fs/promises'
import type { NetConnectOpts } from 'node:net'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type * as Jobs from '../../../src/jobs/index.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { Cluster } from '../../support/cluster.ts'
import { SmallDisk } from '../../system/cluster/disks.ts'
import { openNetwork } from '../../support/network.ts'
import { MySQLServer } from '../mysql-server.ts'
import { RedisServer } from '../redis-server.ts'
import type { Dice } from './dice.ts'
import { Link, listen } from './link.ts'
import type { Freedoms } from './model.ts'

export type Library = typeof Jobs

/** Runs its teardowns in reverse order, as a test does. */
export class Scope extends AsyncDisposableStack {
  teardown (end: () => unknown): void {
    this.defer(async () => {
      await end()
    })
  }
}

interface Access {
  /** The program's name, which no other program has. */
  readonly name: string
  readonly link: Link | undefined
  readonly isFull: boolean
  readonly scope: Scope
}

export interface Site {
  readonly storage: (access: Access) => Promise<Jobs.JobStorage>
  /** Makes a server full for a while. Without it, each program has a small storage and fills that itself. */
  readonly squeeze?: (dice: Dice) => Promise<void>
  readonly lacksLimits?: boolean
  readonly freedoms?: Freedoms
  /** A claim "may pass over a job that another call has locked". This says whose calls can lock a program's jobs. */
  readonly lockedBy?: 'any program' | 'its program'
  /** "A failed call may still have taken effect", here even after its connection has closed. */
  readonly commitsLate?: boolean
  /** Whether the storage repeats a refused call until its timeout, which is therefore short while it is full. */
  readonly repeatsRefused?: boolean
  /** "If a storage repeats or abandons a claim, the jobs of the lost attempt may be reserved for a while." */
  readonly repeatsClaims?: boolean
  /** "A database that has no space left for its own pages may reject any call with `QUEUE_FULL`." */
  readonly lacksReserve?: boolean
}

type Start = (scope: Scope, library: Library, root: string) => Promise<Site>

const timeout = '60s'
export const refusalMs = 1200
const smallBytes = 512 * 1024

const memory: Start = async (_, { MemoryStorage }) => ({
  storage: async ({ isFull }) => new MemoryStorage(isFull ? { bytesMax: smallBytes } : {})
})

const sqlite: Start = async (scope, { SQLiteStorage }) => {
  const folder = await temporaryFolder(scope)
  return {
    storage: async ({ name, isFull, scope }) => {
      const path = join(folder, name)
      scope.teardown(async () => await rm(path, { force: true }))
      return new SQLiteStorage({ path, flush: 'os', timeout, ...isFull && { bytesMax: smallBytes } })
    }
  }
}

const redis: Start = async (scope, { RedisStorage }) => {
  const server = await RedisServer.start(scope)
  const usedBytes = "return tonumber(redis.call('INFO', 'memory'):match('used_memory:(%d+)'))"
  // The buffer of the append-only file counts as used memory, but not towards the limit.
  await server.call('CONFIG', 'SET', 'appendonly', 'no')
  return {
    lacksLimits: true,
    repeatsClaims: true,
    storage: async access => {
      const target = { host: '127.0.0.1', port: server.port }
      const url = access.link === undefined ? server.url : `redis://${await proxied(access, target)}`
      // A prefix in use needs no `acceptJobLoss`, which the libraries of earlier commits would refuse.
      await server.call('SETNX', `${access.name}:ids`, '0')
      return new RedisStorage({ url, prefix: access.name, timeout })
    },
    // The limit lies so close to the use that calls cross it halfway.
    squeeze: async dice => {
      const bytes = Number((await server.call('EVAL', usedBytes, '0')).slice(1))
      await server.call('CONFIG', 'SET', 'maxmemory', String(bytes - 40_000 + dice.below(80_000)))
      await sleep(30)
      await server.call('CONFIG', 'SET', 'maxmemory', '0')
    }
  }
}

const mysql: Start = async (scope, { MySQLStorage }) => {
  // All tables share one file that cannot grow.
  const { socket, database, url: directUrl } = await MySQLServer.start(scope, [
    '--innodb-file-per-table=0',
    '--innodb-data-file-path=ibdata1:48M',
    '--innodb-undo-tablespaces=2',
    '--innodb-flush-log-at-trx-commit=0',
    '--skip-innodb-doublewrite',
    '--skip-name-resolve',
    '--max-connections=1000'
  ])
  const fill = async (table: string): Promise<void> => {
    const sql = `INSERT INTO ${table} SELECT REPEAT('x', 7000) FROM seq_1_to_20`
    try {
      for (let left = 1000; left > 0; left--) await database.runUnlessBusy(sql)
    } catch (error) {
      if ((error as Jobs.RingMQError).code !== 'QUEUE_FULL') throw error
    }
  }
  const spare = 'CREATE OR REPLACE TABLE spare (bytes BLOB)'
  await database.run('CREATE TABLE ballast (bytes BLOB)')
  await database.run(`${spare} SELECT REPEAT('x', 7000) AS bytes FROM seq_1_to_1400`)
  let filling: Promise<void> | undefined
  return {
    lacksLimits: true,
    lockedBy: 'any program',
    repeatsClaims: true,
    repeatsRefused: true,
    lacksReserve: true,
    storage: async access => {
      const url = access.link === undefined ? directUrl : `mysql://root@${await proxied(access, { path: socket })}/test`
      return new MySQLStorage({ url, timeout: access.isFull ? refusalMs : timeout })
    },
    squeeze: async () => {
      await (filling ??= fill('ballast'))
      await fill('spare')
      await sleep(2500)
      await database.run(spare)
      await sleep(1500)
    }
  }
}

const brokers: Start = async (scope, { BrokerStorage, JobQueue }, root) => {
  const network = await openNetwork('plain', 3)
  const links = new Map<string, Link | undefined>()
  // A broker tells all clients the same port, so the client id in the first request selects the link.
  const proxies = await Promise.all(
    network.places.map(async ({ host, clientPort: port }) =>
      await listen(socket =>
        socket.once('data', (bytes: Buffer) => {
          const link = links.get(bytes.toString('latin1', 14, 14 + bytes.readInt16BE(12))) ?? direct
          link.join(socket, { host, port })
          socket.emit('data', bytes)
        })
      )
    )
  )
  const direct = new Link()
  for (const { server } of proxies) scope.teardown(() => server.close())
  const folder = await temporaryFolder(scope)
  const disk = SmallDisk.mount(folder, 384 * 2 ** 20)
  if (typeof disk === 'string') console.error(`The brokers' disk will not become full: ${disk}`)
  else scope.teardown(() => disk.unmount())
  const cluster = await Cluster.start({
    network,
    root,
    folder,
    flags: ['--threads', '1', '--jobs-port', '0', '--log-internal-flush', 'os', '--raft-election-rtt', '100'],
    each: index => ({ env: { RINGMQ_ADVERTISED_PORT: String(proxies[index]!.port) } })
  })
  scope.teardown(async () => await cluster.close())
  const options = { brokers: proxies.map(({ port }) => `127.0.0.1:${port}`), timeout: 60_000 }
  await scope.use(new JobQueue({ storage: new BrokerStorage(options) })).start()
  let clients = 0
  return {
    freedoms: { cancelsInSteps: true },
    lockedBy: 'its program',
    repeatsClaims: true,
    repeatsRefused: true,
    commitsLate: true,
    storage: async ({ link, isFull, scope }) => {
      const clientId = `queue-${++clients}`
      links.set(clientId, link)
      scope.teardown(() => links.delete(clientId))
      return new BrokerStorage({ ...options, clientId, ...isFull && { timeout: refusalMs } })
    },
    // Brokers refuse jobs below 64 MiB, and measure the space once a second.
    squeeze: async () => {
      if (typeof disk !== 'string') disk.fill(48 * 2 ** 20)
      await sleep(3500)
      if (typeof disk !== 'string') disk.empty()
      await sleep(3000)
    }
  }
}

export const sites = { memory, sqlite, redis, mysql, brokers }

async function proxied ({ link, scope }: Access, target: NetConnectOpts): Promise<string> {
  const { server, port } = await listen(socket => link!.join(socket, target))
  scope.teardown(() => server.close())
  return `127.0.0.1:${port}`
}
