/** Starts each storage of the job library, empty and with a sync for every change. */
import { mkdirSync, readFileSync, rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { Test } from 'tap'
import {
  BrokerStorage,
  type JobStorage,
  MemoryStorage,
  MySQLStorage,
  RedisStorage,
  SQLiteStorage
} from '../src/jobs/index.ts'
import { MySQLServer } from '../test/jobs/mysql-server.ts'
import { startRedis } from './peers/redis.ts'
import { dataFolder, startRingmq } from '../test/support/programs/subjects.ts'

interface Opened {
  readonly connect: () => JobStorage
  /** The process of the storage's server, if it has one. */
  readonly pid?: number
  readonly stop: () => Promise<void>
}

export const starters: Record<string, () => Promise<Opened>> = {
  memory: async () => ({ connect: () => new MemoryStorage(), stop: async () => {} }),
  SQLite: async () => {
    const path = join(emptyFolder('sqlite'), 'jobs.db')
    return { connect: () => new SQLiteStorage({ path }), stop: async () => {} }
  },
  Redis: async () => {
    const { port, server: { pid }, stop } = await startRedis('always')
    return { connect: () => new RedisStorage({ url: `redis://127.0.0.1:${port}` }), pid, stop }
  },
  MariaDB: async () => {
    // Its folder is on the same disk as those of the others.
    process.env.TMPDIR = emptyFolder('mariadb')
    const ends: Array<() => Promise<void>> = []
    const { url, socket } = await MySQLServer.start({
      teardown: (end: () => Promise<void>) => {
        ends.unshift(end)
      }
    } as unknown as Test)
    const pid = Number(readFileSync(join(dirname(socket), 'pid'), 'utf8'))
    return {
      connect: () => new MySQLStorage({ url }),
      pid,
      stop: async () => {
        for (const end of ends) await end()
      }
    }
  },
  ringmq: async () => {
    const { port, server: { pid }, stop } = await startRingmq({ flush: 'always' })
    return { connect: () => new BrokerStorage({ brokers: `127.0.0.1:${port}` }), pid, stop }
  }
}

function emptyFolder (name: string): string {
  const folder = dataFolder(name)
  rmSync(folder, { recursive: true, force: true })
  mkdirSync(folder, { recursive: true })
  return folder
}
