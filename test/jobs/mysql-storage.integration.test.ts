// own process: it expects warnings, some of which a process gives only once
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import t, { type Test } from 'tap'
import type { RingMQError } from '../../src/client/errors/error.ts'
import { JobQueue } from '../../src/jobs/job-queue.ts'
import { MySQLConnection } from '../../src/jobs/mysql/connection.ts'
import { MySQLDatabase } from '../../src/jobs/mysql/database.ts'
import { MySQLReceipts } from '../../src/jobs/mysql/receipts.ts'
import { MySQLStorage } from '../../src/jobs/mysql/storage.ts'
import type { StoredJob } from '../../src/jobs/storage/storage.ts'
import { OutageProxy } from '../support/outage-proxy.ts'
import { until } from '../support/until.ts'
import { besideRelease } from './beside-release.ts'
import { conformance } from './conformance.ts'
import { everyCall } from '../trials/storages/load.ts'
import { claim, newJob } from './kit.ts'
import { mysqlFeatures } from './mysql-features.ts'
import { Detour, MySQLServer, usualProduct, withoutMySQL } from './mysql-server.ts'
import { releasedSchedules } from './released-schedules.ts'

const options = withoutMySQL === undefined ? {} : { skip: withoutMySQL }

async function open (t: Test, url: string, prefix: string): Promise<MySQLStorage> {
  const storage = new MySQLStorage({ url, prefix })
  await storage.open()
  t.teardown(async () => await storage.close())
  return storage
}

t.test(usualProduct, options, async t => {
  const server = await MySQLServer.start(t)
  let subjects = 0
  conformance(t, async t => {
    const prefix = `test_${++subjects}`
    return {
      connect: async () => await open(t, server.url, prefix),
      advance: async ms => await server.age(prefix, ms),
      putBack: async ms => await server.age(prefix, -ms),
      isPersistent: true
    }
  }, 15)
  releasedSchedules(t, library => new library.MySQLStorage({ url: server.url, prefix: 'schedules' }))
  besideRelease(t, library => new library.MySQLStorage({ url: server.url, prefix: 'beside' }))
  mysqlFeatures(t, server)

  t.test('the response to a commit is lost: the call gets its result, and a claim no job that has expired', async t => {
    const detour = await Detour.open(t, server)
    const storage = await open(t, detour.url, 'receipts')
    const lose = async <T>(call: Promise<T>): Promise<T> =>
      (await Promise.all([call, detour.loseResponseTo('; COMMIT')]))[0]
    // The connection may end before the server has reached the commit. The put is then repeated, with later ids.
    const first = await lose(storage.put([newJob('a')]))
    const others = await lose(storage.put([newJob('a', { ttrMs: 1 }), newJob('b')]))
    const stored = await server.database.rows('SELECT id FROM receipts_jobs ORDER BY id')
    t.strictSame(stored.map(({ id }) => Number(id)), [...first, ...others])
    t.equal(stored.length, 3)
    const jobs = await lose(storage.claim(['a'], 2, 'token'))
    t.strictSame(jobs.map(({ id }) => id), first)
    t.equal(await lose(storage.finish(jobs[0]!, 'token', { to: 'deleted' })), true)
    t.equal(await lose(storage.finish(jobs[0]!, 'token', { to: 'deleted' })), false)
    const [, next] = await storage.put([newJob('c', { ttrMs: 1 }), newJob('c')])
    t.match(
      await lose(storage.claim(['c'], 1, 'other')),
      [{ id: next }],
      'a claim whose jobs have expired takes others'
    )

    await server.database.run('UPDATE receipts_receipts SET expires_ms = 0')
    await open(t, server.url, 'receipts')
    t.same(await server.database.rows('SELECT name FROM receipts_receipts'), [], 'old receipts are removed')
  })

  t.test('the server fails to send the result of a change, and so forgets its count: it is done once', async t => {
    const detour = await Detour.open(t, server)
    const database = new MySQLDatabase({ url: detour.url, ssl: undefined, timeoutMs: 60_000 })
    await database.open()
    t.teardown(async () => await database.close())
    await new MySQLReceipts(database, 'reset', 60_000).prepare()
    await server.database.run('CREATE TABLE counter AS SELECT 0 AS count')
    t.capture(MySQLConnection.prototype, 'endSessionOf', async () => {})
    const lost = detour.loseResponseTo('; COMMIT', { resets: true })
    t.match(await database.run('UPDATE counter SET count = count + 1 + SLEEP(0.2)'), { affectedRows: 1 })
    await lost
    t.same(await database.rows('SELECT count FROM counter'), [{ count: 1 }])
  })

  t.test('a failed connection is reported while calls still wait', async t => {
    const proxy = await OutageProxy.open(t, Number(new URL((await Detour.open(t, server)).url).port))
    const storage = new MySQLStorage({ url: `mysql://root@${proxy.address}/test`, prefix: 'receipts', timeout: '2m' })
    t.teardown(async () => await storage.close())
    const failure = new Promise(resolve => storage.onConnectionFailed(resolve))
    await storage.open()
    proxy.goAway()
    const claiming = storage.claim(['empty'], 1, 'token')
    t.match(await failure, { code: 'UNAVAILABLE', message: `cannot connect to ${proxy.address}` })
    proxy.recover()
    t.same(await claiming, [])
  })

  t.test('a put that arrives after its repetition stores nothing', async t => {
    const detour = await Detour.open(t, server)
    const storage = await open(t, detour.url, 'overtaken')
    const cutting = detour.cutBefore('; COMMIT')
    // Some clusters cannot end another session.
    t.capture(MySQLConnection.prototype, 'endSessionOf', async () => {})
    const ids = await storage.put([newJob('a')])
    t.match(await (await cutting)(), /out of range/)
    t.same((await storage.claim(['a'], 9, 'token')).map(({ id }) => id), ids)
  })

  t.test('without receipts, a call whose commit gets no response fails, and nothing is done twice', async t => {
    await server.database.run('CREATE DATABASE strict')
    await open(t, server.url.replace('/test?', '/strict?'), 'lost')
    await server.database.run('CREATE USER limited_lost@localhost')
    for (const table of ['jobs', 'about', 'results', 'totals', 'flows', 'schedules', 'pauses', 'debounces']) {
      await server.database.run(`GRANT ALL ON strict.lost_${table} TO limited_lost@localhost`)
    }
    const detour = await Detour.open(t, server)
    const storage = await open(t, detour.url.replace('root', 'limited_lost').replace('/test', '/strict'), 'lost')
    const unknown = { code: 'UNAVAILABLE', canRetry: true, message: /this user can write the table `lost_receipts`/ }

    let lost = detour.loseResponseTo('INSERT INTO `lost_jobs`')
    await t.rejects(storage.put([newJob('a')]), unknown)
    await lost
    t.match(await storage.counts(), new Map([['a', { ready: 1 }]]), 'put once')

    lost = detour.loseResponseTo('COMMIT')
    await t.rejects(storage.put([newJob('a'), newJob('a')]), unknown)
    await lost
    t.match(await storage.counts(), new Map([['a', { ready: 3 }]]), 'put once')

    lost = detour.loseResponseTo('COMMIT')
    await t.rejects(storage.claim(['a'], 1, 'lost'), unknown)
    await lost
    t.match(await storage.counts(), new Map([['a', { ready: 2, reserved: 1 }]]))
    const [job] = await storage.claim(['a'], 1, 'token')
    t.match(job, { id: 2 })
    await server.age('strict.lost', 60_001)
    t.match(await claim(storage, ['a'], 1, 'next'), [{ id: 1, attempts: 2 }], 'its TTR is over')

    const [third] = await storage.claim(['a'], 1, 'third')
    lost = detour.loseResponseTo('DELETE FROM `lost_jobs`')
    await t.rejects(storage.finish(third!, 'third', { to: 'deleted' }), unknown)
    await lost
    t.equal(await storage.find(third!.id), undefined)

    await server.database.run('GRANT ALL ON strict.lost_receipts TO limited_lost@localhost')
    await until(async () => {
      await storage.put([newJob('a')])
      return (await server.database.rows(
        'SELECT 1 FROM strict.lost_receipts WHERE affected_rows = 1 AND insert_id > 3'
      ))
        .length > 0
    }, 'the running program uses its new right')
  })

  t.test('a proxy that takes one statement in a request costs only the receipts', async t => {
    const detour = await Detour.open(t, server)
    detour.allowsSeveralStatements = false
    const warnings = t.capture(process, 'emitWarning', () => {})
    await using queue = await new JobQueue({ storage: new MySQLStorage({ url: detour.url, prefix: 'single' }) }).start()
    await everyCall(queue, 'a')
    t.same(warnings(), [])
  })

  t.test('workers go on when there is no room for receipts', async t => {
    await (await open(t, server.url, 'full')).put([newJob('a'), newJob('a')])
    // A table in memory has a size limit of its own, so the server's other tests keep their room.
    await server.database.run('ALTER TABLE full_receipts ENGINE = MEMORY MAX_ROWS = 1')
    const fill = async (): Promise<void> => {
      const sql = 'INSERT INTO full_receipts (name, expires_ms) SELECT UUID(), expires_ms FROM full_receipts'
      for (let left = 20; left > 0; left--) await server.database.run(sql)
    }
    await t.rejects(fill, { code: 'QUEUE_FULL' })
    const [worker, other] = [await open(t, server.url, 'full'), await open(t, server.url, 'full')]
    const [job] = await worker.claim(['a'], 1, 'token')
    t.match(job, { id: 1, attempts: 1 })
    t.equal(await other.finish(job!, 'token', { to: 'deleted' }), true)
  })

  t.test('a storage opens again after its tables were dropped', async t => {
    const storage = await open(t, server.url, 'reopened')
    await storage.close()
    await server.database.run('DROP TABLE reopened_jobs, reopened_about, reopened_receipts')
    await storage.open()
    t.strictSame(await storage.put([newJob('a')]), [1])
  })

  t.test('text in place of an id or a state is not run as SQL', async t => {
    await server.database.run("SET GLOBAL sql_mode = 'NO_BACKSLASH_ESCAPES'")
    t.teardown(async () => await server.database.run('SET GLOBAL sql_mode = DEFAULT'))
    const storage = await open(t, server.url, 'texts')
    await storage.put([newJob('a')])
    const text = (end: string): never => `'${end}; DELETE FROM texts_jobs; COMMIT; -- ` as never
    await Promise.allSettled([
      storage.extend({ id: text(' AND FALSE'), topic: 'a' }, 'token'),
      storage.finish({ id: text(' AND FALSE'), topic: 'a' }, 'token', { to: 'deleted' }),
      storage.first('a', text(''), 1),
      storage.search('a', { text: '', state: text(')') })
    ])
    t.match(await storage.counts(), new Map([['a', { ready: 1 }]]))
    t.equal(await storage.finish({ id: '1' as never, topic: 'a' }, undefined, { to: 'deleted' }), true)
  })

  t.test('a connection ends within a claim: it begins again', async t => {
    const detour = await Detour.open(t, server)
    const storage = await open(t, detour.url, 'again')
    await storage.put([newJob('a')])
    const lost = detour.loseResponseTo('SET state')
    // The server may hold the job for the lost connection until it has noticed its end.
    let claimed: StoredJob[] = []
    await until(async () => (claimed = await storage.claim(['a'], 1, 'token')).length > 0)
    t.match(claimed, [{ id: 1, attempts: 1 }])
    await lost
  })

  t.test('a claim hangs before its commit: others get the next jobs at once', async t => {
    const detour = await Detour.open(t, server)
    const [slow, storage] = [await open(t, detour.url, 'slow'), await open(t, server.url, 'slow')]
    await storage.put([newJob('a', { priority: 1 }), newJob('a'), newJob('a'), newJob('b')])
    const held = detour.hold('SET state')
    const claimed = slow.claim(['a'], 1, 'slow')
    const letGo = await held
    t.match(await storage.claim(['a'], 1, 'token'), [{ id: 2 }], 'it has locked no more than its own job')
    t.match(await storage.claim(['a', 'b'], 5, 'token'), [{ id: 3 }, { id: 4 }])
    letGo()
    t.match(await claimed, [{ id: 1 }])
  })

  t.test('a lock lasts too long: the call tries again', async t => {
    const storage = await open(t, server.url, 'locked')
    await storage.put([newJob('a')])
    const locks = async (): Promise<number> => {
      const [row] = await server.database.rows("SHOW GLOBAL STATUS LIKE 'Innodb_row_lock_waits'")
      return Number(row!['Value'])
    }
    let deleted: Promise<boolean> | undefined
    await server.database.transact(async other => {
      await other.rows('SELECT id FROM locked_jobs FOR UPDATE')
      const before = await locks()
      deleted = storage.finish({ id: 1, topic: 'a' }, undefined, { to: 'deleted' })
      await until(async () => await locks() >= before + 2, 'it waits for the second time')
    })
    t.equal(await deleted, true)
  })

  t.test('calls that do not wait for each other take effect in their order', async t => {
    const storage = await open(t, server.url, 'ordered')
    const ids = await Promise.all(Array.from({ length: 50 }, async () => await storage.put([newJob('a'), newJob('a')])))
    t.strictSame(ids.flat(), Array.from({ length: 100 }, (_, index) => index + 1))
    const [, claimed] = await Promise.all([storage.put([newJob('b')]), storage.claim(['b'], 1, 'token')])
    const results = await Promise.all([
      storage.extend(claimed[0]!, 'token'),
      storage.finish(claimed[0]!, 'token', { to: 'ready', delayMs: 0 }),
      storage.extend(claimed[0]!, 'token'),
      storage.claim(['b'], 1, 'next')
    ])
    t.match(results, [true, true, false, [{ id: 101 }]])
  })

  t.test('a queue without any job can be asked for its counts', async t => {
    await using queue = await new JobQueue({ storage: new MySQLStorage({ url: server.url, prefix: 'empty' }) }).start()
    t.strictSame(await queue.allStats(), new Map())
  })

  t.test('the longest topic and the largest body, with all bytes', async t => {
    const storage = await open(t, server.url, 'large')
    const topic = '订'.repeat(200)
    const body = Buffer.alloc(16 * 2 ** 20, Buffer.from(Array.from({ length: 256 }, (_, byte) => byte)))
    const sizes = [body.length, 1, 2 ** 20, 2 ** 20 + 1, 8 * 2 ** 20, 8 * 2 ** 20 + 1, 256]
    t.strictSame(await storage.put(sizes.map(size => newJob(topic, { body: body.subarray(0, size) }))), [
      1,
      2,
      3,
      4,
      5,
      6,
      7
    ])
    const claimed = await storage.claim([topic], 9, 'token')
    t.strictSame(claimed.map(job => job.body.length), sizes)
    t.ok(claimed.every(job => job.topic === topic && job.body.equals(body.subarray(0, job.body.length))))
  })

  t.test('servers that share their writes leave gaps between ids: each job gets its own', async t => {
    const detour = await Detour.open(t, server)
    await server.database.run('SET GLOBAL auto_increment_increment = 3')
    t.teardown(async () => await server.database.run('SET GLOBAL auto_increment_increment = 1'))
    const storage = await open(t, detour.url, 'gaps')
    const ids = await storage.put([newJob('a'), newJob('b'), newJob('c')])
    t.strictSame(ids, [1, 4, 7])
    for (const [index, id] of ids.entries()) t.match(await storage.find(id), { topic: 'abc'[index]! })
  })

  t.test('a put above max_allowed_packet fails for good, and alone', async t => {
    await server.database.run('SET GLOBAL max_allowed_packet = 1048576')
    t.teardown(async () => await server.database.run('SET GLOBAL max_allowed_packet = DEFAULT'))
    const storage = await open(t, server.url, 'packet')
    const put = async (...sizes: number[]): Promise<number[]> =>
      await storage.put(sizes.map(size => newJob('a', { body: Buffer.alloc(size) })))
    const results = await Promise.allSettled([put(1), put(1, 2_000_000), put(900_000), put(200_000, 200_000, 200_000)])
    t.match(results.map(({ status }) => status), ['fulfilled', 'rejected', 'fulfilled', 'fulfilled'])
    t.match(results[1], {
      reason: { code: 'STORAGE_FAILED', canRetry: false, message: /2000000 bytes .* max_allowed_packet/ }
    })
    t.match((await storage.counts()).get('a'), { ready: 5 })
  })

  t.test('new tables need CREATE, old ones need ALTER, and tables that are up to date need neither', async t => {
    const { database } = server
    await database.run('CREATE USER app@localhost')
    await database.run('CREATE DATABASE shop')
    await database.run('GRANT SELECT, INSERT, UPDATE, DELETE ON shop.* TO app@localhost')
    const rootUrl = server.url.replace('/test?', '/shop?')
    const appUrl = rootUrl.replace('root', 'app')
    const lacks = (privilege: string): { code: string, message: RegExp } => ({
      code: 'STORAGE_FAILED',
      message: new RegExp(`prefix own .*${privilege} command denied.*with the privileges CREATE and ALTER`)
    })
    await t.rejects(open(t, appUrl, 'own'), lacks('CREATE'))
    await database.run('GRANT CREATE ON shop.* TO app@localhost')
    await (await open(t, appUrl, 'own')).put([newJob('a')])

    await database.run('DROP TABLE shop.own_results, shop.own_flows, shop.own_pauses')
    await database.run(`ALTER TABLE shop.own_jobs DROP KEY by_unique_id, DROP unique_id, DROP crashes, DROP kind,
      DROP keep_ms, DROP is_run, DROP last_error, DROP progress, DROP postponements,
      MODIFY state ENUM('delayed', 'ready', 'reserved', 'buried') CHARACTER SET ascii NOT NULL`)
    await database.run('UPDATE shop.own_about SET version = 1')
    await t.rejects(open(t, appUrl, 'own'), lacks('ALTER'))
    t.same(await database.rows('SELECT version FROM shop.own_about'), [{ version: 1 }])
    await Promise.all(Array.from({ length: 5 }, async () => await open(t, rootUrl, 'own')))

    await database.run('REVOKE CREATE ON shop.* FROM app@localhost')
    const limited = await open(t, appUrl, 'own')
    t.match(await limited.find(1), { state: 'ready', crashes: 0 })
    const root = await limited.putFlow([{ ...newJob('b'), parent: 1 }, newJob('b', { uniqueId: 'x' })], 'fail')
    t.strictSame(await limited.put([newJob('b', { uniqueId: 'x' })]), [root])
  })

  t.test('a user who cannot read one of the tables is refused at the start', async t => {
    await server.database.run('CREATE DATABASE partial')
    const rootUrl = server.url.replace('/test?', '/partial?')
    await open(t, rootUrl, 'own')
    await server.database.run('CREATE USER few@localhost')
    for (const table of ['jobs', 'about', 'pauses', 'debounces', 'receipts']) {
      await server.database.run(`GRANT ALL ON partial.own_${table} TO few@localhost`)
    }
    await t.rejects(open(t, rootUrl.replace('root', 'few'), 'own'), {
      code: 'STORAGE_FAILED',
      message: /own_results.*grant every user SELECT, INSERT, UPDATE and DELETE/
    })
  })

  t.test('while the server takes no writes, as in a failover, a call tries again on new connections', async t => {
    await server.database.run("CREATE USER writer@localhost IDENTIFIED BY 'right'")
    await server.database.run('GRANT ALL ON test.* TO writer@localhost')
    const proxy = await OutageProxy.open(t, Number(new URL((await Detour.open(t, server)).url).port))
    const storage = await open(t, `mysql://writer:right@${proxy.address}/test`, 'failover')
    const accepted = proxy.accepted
    await server.database.run('SET GLOBAL read_only = 1')
    const putting = storage.put([newJob('a')])
    await until(() => proxy.accepted > accepted)
    await server.database.run('SET GLOBAL read_only = 0')
    t.strictSame(await putting, [1])
  })

  t.test('an upgrade waits for a backup, and tables that are up to date do not', async t => {
    await open(t, server.url, 'backup')
    const duringBackup = async (work: () => Promise<unknown>): Promise<unknown> =>
      await server.database.transact(async backup => {
        await backup.rows('SELECT COUNT(*) FROM backup_jobs')
        return await work()
      })
    await duringBackup(async () => await open(t, server.url, 'backup'))

    await server.database.run('ALTER TABLE backup_jobs DROP crashes')
    const { runUnlessBusy } = MySQLDatabase.prototype
    const statements = t.capture(MySQLDatabase.prototype, 'runUnlessBusy', runUnlessBusy).calls
    let opening: Promise<MySQLStorage> | undefined
    await duringBackup(async () => {
      opening = open(t, server.url, 'backup')
      await until(() => statements.length > 1, 'the statement is tried again')
    })
    t.strictSame(await (await opening!).put([newJob('a')]), [1])
  })

  t.test('after a silent drop, one call fails and not one for each idle connection', async t => {
    const proxy = await OutageProxy.open(t, Number(new URL((await Detour.open(t, server)).url).port))
    await open(t, server.url, 'dropped')
    const storage = new MySQLStorage({ url: `mysql://root@${proxy.address}/test`, prefix: 'dropped', timeout: '4s' })
    t.teardown(async () => await storage.close())
    await storage.open()
    await Promise.all(Array.from({ length: 5 }, async () => await storage.counts()))
    proxy.goSilent()
    await t.rejects(storage.put([newJob('a')]), { code: 'UNAVAILABLE', message: /no response within \d+ ms/ })
    const accepted = proxy.accepted
    proxy.recover({ keepLost: true })
    t.strictSame(await storage.put([newJob('a')]), [1])
    t.equal(proxy.accepted, accepted + 1, 'on a new connection')
  })

  t.test('tables of a newer version are refused, and other mistakes', async t => {
    await open(t, server.url, 'newer')
    await server.database.run('UPDATE newer_about SET version = 3')
    await t.rejects(new MySQLStorage({ url: server.url, prefix: 'newer' }).open(), {
      code: 'STORAGE_FAILED',
      message: /newer version/
    })
    await t.rejects(new MySQLStorage({ url: server.url.replace('root', 'root:wrong') }).open(), {
      code: 'STORAGE_FAILED',
      message: /Access denied/
    })
    await t.rejects(new MySQLStorage({ url: server.url, ssl: {} }).open(), {
      canRetry: false,
      message: /does not support secure connection|self-signed certificate/
    })
    for (const url of ['127.0.0.1', 'mysql://127.0.0.1', 'redis://127.0.0.1/jobs']) {
      t.throws(() => new MySQLStorage({ url }), { code: 'INVALID_ARGUMENT' })
    }
    t.throws(() => new MySQLStorage({ url: 'mariadb://user:s3cret@127.0.0.1/jobs' }), { message: /\/\/\*\*\*@/ })
    for (const more of [{ prefix: 'a`b' }, { connectionLimit: 0 }, { ssl: true as unknown as object }]) {
      t.throws(() => new MySQLStorage({ url: server.url, ...more }), { code: 'INVALID_ARGUMENT' })
    }
  })

  t.test('a server that hangs does not keep a program alive that has closed its storage', async t => {
    const program = `
      import { MySQLStorage } from '${import.meta.resolve('../../src/jobs/mysql/storage.ts')}'
      const storage = new MySQLStorage({ url: '${server.url}' })
      await storage.open()
      console.log('open')
      process.stdin.once('data', async () => {
        await storage.close()
        process.stdin.destroy()
      })`
    const child = spawn(process.execPath, ['--input-type=module', '--eval', program], {
      stdio: ['pipe', 'pipe', 'inherit'],
      env: { ...process.env, NODE_OPTIONS: '' }
    })
    t.teardown(() => {
      child.kill('SIGKILL')
    })
    await once(child.stdout, 'data')
    server.freeze()
    t.teardown(() => server.goOn())
    child.stdin.write('close')
    t.strictSame(await once(child, 'close'), [0, null])
  })

  t.test('4 processes take jobs at once, and none is taken twice', async t => {
    const got: string[] = []
    await Promise.all(Array.from({ length: 4 }, async () => {
      const child = spawn(process.execPath, [join(import.meta.dirname, 'crash-program.ts'), server.url], {
        stdio: ['ignore', 'pipe', 'inherit'],
        env: { ...process.env, NODE_OPTIONS: '' }
      })
      t.teardown(() => {
        child.kill('SIGKILL')
      })
      const closed = once(child, 'close')
      let left = 100
      for await (const line of createInterface({ input: child.stdout })) {
        if (!line.startsWith('got ')) continue
        got.push(line)
        if (--left === 0) child.kill('SIGKILL')
      }
      t.strictSame(await closed, [null, 'SIGKILL'])
    }))
    t.ok(got.length >= 400)
    t.equal(new Set(got).size, got.length)
  })

  t.test('the server is killed while jobs are put and done: nothing acknowledged is lost', async t => {
    const storages = [await open(t, server.url, 'killed'), await open(t, server.url, 'killed')]
    const put = new Set<number>()
    const [deleting, deleted] = [new Set<number>(), new Set<number>()]
    const got: number[] = []
    const over = new AbortController()

    /** Repeats a call until the end. What fails must say that it may be tried again. */
    async function repeat (call: () => Promise<void>): Promise<void> {
      while (!over.signal.aborted) {
        await call().catch((error: RingMQError) => {
          if (!error.canRetry) throw error
        })
      }
    }
    const work = storages.flatMap(storage => [
      repeat(async () => {
        for (const id of await storage.put([newJob('a', { ttrMs: 3_600_000 }), newJob('a', { ttrMs: 3_600_000 })])) {
          put.add(id)
        }
      }),
      repeat(async () => {
        put.add((await storage.put([newJob('a', { ttrMs: 3_600_000 })]))[0]!)
      }),
      repeat(async () => {
        // Each claim needs its own token, because the jobs of a failed claim are given back by token.
        const token = crypto.randomUUID()
        for (const job of await storage.claim(['a'], 2, token)) {
          got.push(job.id)
          deleting.add(job.id)
          if (await storage.finish(job, token, { to: 'deleted' })) deleted.add(job.id)
        }
      })
    ])
    for (let kill = 0; kill < 3; kill++) {
      const [puts, deletes] = [put.size, deleted.size]
      await until(() => put.size > puts + 50 && deleted.size > deletes + 20)
      await server.kill()
      await server.run()
    }
    over.abort()
    await Promise.all(work)

    t.equal(new Set(got).size, got.length, 'no job was given out twice')
    await server.age('killed', 3_600_001)
    const left = new Set((await claim(storages[0]!, ['a'], 1_000_000, 'last')).map(job => job.id))
    t.same([...put].filter(id => !left.has(id) && !deleting.has(id)), [])
    t.same([...deleted].filter(id => left.has(id)), [], 'nothing that was deleted comes back')
  })
})
