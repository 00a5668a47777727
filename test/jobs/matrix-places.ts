/** For the matrix test: an empty place for jobs in each storage, whose connections a test can interrupt. */
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import type { Test } from 'tap'
import * as jobs from '../../src/jobs/index.ts'
import { temporaryFolder } from '../broker/kit.ts'
import { openProxiedBroker } from '../client/outage-kit.ts'
import { OutageProxy } from '../support/outage-proxy.ts'
import { Detour, MySQLServer, withoutMySQL } from './mysql-server.ts'
import { RedisServer, withoutRedis } from './redis-server.ts'

export interface Place {
  /** Returns a storage that is not open yet. @param timeoutMs  of its calls */
  readonly storage: (timeoutMs: number) => jobs.JobStorage
  /** Undefined in memory, which has no outages. */
  readonly link?: Pick<OutageProxy, 'goAway' | 'goSilent' | 'recover'>
}

export interface StorageKind {
  readonly name: string
  readonly skip?: string | undefined
  readonly open: (t: Test) => Promise<Place>
}

/** Starts the servers, which end with this test. */
export async function storageKinds (t: Test, library = jobs): Promise<StorageKind[]> {
  const { BrokerStorage, MemoryStorage, MySQLStorage, RedisStorage, SQLiteStorage } = library
  const [redis, mysql] = await Promise.all([
    withoutRedis === undefined ? RedisServer.start(t) : undefined,
    withoutMySQL === undefined ? MySQLServer.start(t).then(async server => await Detour.open(t, server)) : undefined
  ])
  let places = 0
  return [{
    name: 'memory',
    open: async () => {
      const storage = new MemoryStorage()
      return { storage: () => storage }
    }
  }, {
    name: 'SQLite',
    open: async t => {
      const path = join(await temporaryFolder(t), 'jobs.db')
      // The outage of a file is another program that keeps its write lock.
      const other = new DatabaseSync(path)
      t.teardown(() => other.close())
      const lock = (): void => other.exec('BEGIN IMMEDIATE')
      return {
        storage: timeout => new SQLiteStorage({ path, flush: 'os', timeout }),
        link: { goAway: lock, goSilent: lock, recover: () => other.exec('COMMIT') }
      }
    }
  }, {
    name: 'Redis',
    skip: withoutRedis,
    open: async t => {
      const [link, prefix] = [await OutageProxy.open(t, redis!.port), `place_${++places}`]
      return { link, storage: timeout => new RedisStorage({ url: `redis://${link.address}`, prefix, timeout }) }
    }
  }, {
    name: 'MySQL',
    skip: withoutMySQL,
    open: async t => {
      const [link, prefix] = [await OutageProxy.open(t, Number(new URL(mysql!.url).port)), `place_${++places}`]
      return {
        link,
        storage: timeout => new MySQLStorage({ url: `mysql://root@${link.address}/test`, prefix, timeout })
      }
    }
  }, {
    name: 'broker',
    open: async t => {
      const { proxy: link } = await openProxiedBroker(t)
      return { link, storage: timeoutMs => new BrokerStorage({ brokers: link.address, timeout: timeoutMs }) }
    }
  }]
}
