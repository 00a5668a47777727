/**
 * Dumps the databases of a release's job library, and loads them for today's. No test can move the clock of a database
 * server, so the stored times are moved instead, in the release's own format and before today's code sees them.
 */
import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gunzipSync, gzipSync } from 'node:zlib'
import type { Redis } from 'ioredis'
import type { Test } from 'tap'
import { type JobStorage, MySQLStorage, RedisStorage, SQLiteStorage } from '../../../src/jobs/index.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { MySQLServer } from '../../jobs/mysql-server.ts'
import { RedisServer } from '../../jobs/redis-server.ts'
import type { Archive } from './archive.ts'
import type { Package } from './installation.ts'

/** The notes beside the dumps. `ids` has what was stored, by the name of the storage. */
export interface LibraryHolds<Ids> { readonly writtenAtMs: number, readonly ids: Readonly<Record<string, Ids>> }

/** Returns a storage with the release's data, as if that had been written `shiftMs` later. */
export type Load = (shiftMs: number) => Promise<JobStorage>

export async function storeDatabases (
  t: Test, archive: Archive, { library }: Package, store: (storage: JobStorage) => Promise<unknown>
): Promise<void> {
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
    ids[name] = await store(storage)
    await storage.close()
  }
  archive.writeJson('library', { writtenAtMs: Date.now(), ids })
  archive.write('library.sqlite.gz', gzipSync(readFileSync(path)))
  const dump = ['--no-defaults', `--socket=${mysql.socket}`, '--user=root', '--compact', '--hex-blob', 'test']
  const statements = execFileSync('mariadb-dump', dump, { encoding: 'utf8' })
  // The first line is a command of MariaDB's own client, which older clients reject.
  archive.write('library.sql', statements.replace(/^.*sandbox.*\n/, ''))
  const commands = await dumpRedis(redis.url)
  archive.write('library.redis.json', `[\n${commands.map(words => JSON.stringify(words)).join(',\n')}\n]\n`)
  t.ok(commands.length > 0)
}

/** The commands that make all keys again, with one character for each byte. Every version of Redis takes them. */
async function dumpRedis (url: string): Promise<string[][]> {
  const client = await connectRedis(url)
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

async function connectRedis (url: string): Promise<Redis> {
  const { Redis } = await import('ioredis')
  return new Redis(url, { protocol: 2 })
}

/** Opens a storage whose data seems to be `ageMs` old. It closes with the test. */
export async function openAged (t: Test, load: Load, writtenAtMs: number, ageMs: number): Promise<JobStorage> {
  const storage = await load(Date.now() - ageMs - writtenAtMs)
  t.teardown(async () => await storage.close())
  await storage.open()
  return storage
}

export const loadingSQLite = (t: Test, archive: Archive): Load => async shiftMs => {
  const path = join(await temporaryFolder(t), 'jobs.db')
  writeFileSync(path, gunzipSync(archive.read('library.sqlite.gz')))
  const clock = { wallMs: () => Date.now() - shiftMs, monotonicMs: () => performance.now() }
  return new SQLiteStorage({ path, clock })
}

/** @param shift  returns the statements that move the times in the tables which the first release lacks */
export const loadingMySQL = (
  { socket, url }: MySQLServer, archive: Archive, shift?: (shiftMs: number) => string
): Load => async shiftMs => {
  const input = `DROP DATABASE test; CREATE DATABASE test; USE test;
    ${archive.read('library.sql')}
    UPDATE ringmq_jobs SET sort_key = sort_key + ${shiftMs} WHERE state IN ('delayed', 'reserved', 'blocked');
    UPDATE ringmq_about SET clock_ms = clock_ms + ${shiftMs};
    ${shift?.(shiftMs) ?? ''}`
  execFileSync('mariadb', ['--no-defaults', `--socket=${socket}`, '--user=root'], { input })
  return new MySQLStorage({ url })
}

/** Moves the scores among the arguments of a ZADD, or the value of a SET. */
export const shiftScores = (words: string[], shiftMs: number): string[] =>
  words.map((word, index) => index % 2 === 0 ? String(Number(word) + shiftMs) : word)

/** @param shift  moves the times in the keys which the first release lacks */
export const loadingRedis = (
  { url }: RedisServer, archive: Archive, shift?: (key: string, words: string[], shiftMs: number) => string[]
): Load => async shiftMs => {
  const client = await connectRedis(url)
  try {
    await client.flushall()
    for (const [command, key, ...words] of archive.readJson<Array<[string, string, ...string[]]>>('library.redis')) {
      const hasTimes = /:(delayed|reserved|clock)$/.test(key)
      const shifted = hasTimes ? shiftScores(words, shiftMs) : shift?.(key, words, shiftMs) ?? words
      await client.call(command, ...[key, ...shifted].map(word => Buffer.from(word, 'latin1')))
    }
  } finally {
    client.disconnect()
  }
  return new RedisStorage({ url })
}
