/** Tests results, flows and schedules on a MariaDB or MySQL that the caller has started. */
import type { Test } from 'tap'
import { timingOf } from '../../src/client/schedule-timing.ts'
import { resultsBytesMax, resultsMax } from '../../src/jobs/storage/bounds.ts'
import { MySQLConnection } from '../../src/jobs/mysql/connection.ts'
import { MySQLPuts } from '../../src/jobs/mysql/puts.ts'
import { MySQLStorage } from '../../src/jobs/mysql/storage.ts'
import { now } from '../../src/jobs/mysql/tables.ts'
import { featureConformance } from './features/conformance.ts'
import { deleted, end, hourMs, resultOf, take } from './features/kit.ts'
import { sharedFeatures, type SharedSubject } from './features/shared.ts'
import { newJob } from './kit.ts'
import { Detour, type MySQLServer } from './mysql-server.ts'

/** Ticks depend on the date, so ageing the rows would not do. Until the test ends, statements read a shifted clock. */
function shiftClock (t: Test): Pick<SharedSubject, 'advance' | 'putBack' | 'wallMs'> {
  let shiftMs = 0
  const { prototype } = MySQLConnection
  const { rows, run } = prototype
  t.teardown(() => Object.assign(prototype, { rows, run }))
  const shifted = (sql: string): string => sql.replaceAll(now, `(${now} + ${shiftMs})`)
  prototype.rows = async function (sql, values) {
    return await rows.call(this, shifted(sql), values)
  }
  prototype.run = async function (sql, values) {
    return await run.call(this, shifted(sql), values)
  }
  const advance = async (ms: number): Promise<void> => {
    shiftMs += ms
  }
  return { advance, putBack: async ms => await advance(-ms), wallMs: () => Date.now() + shiftMs }
}

export function mysqlFeatures (t: Test, server: MySQLServer): void {
  const { database } = server
  const prefix = 'features'
  const tables = ['jobs', 'results', 'totals', 'flows', 'schedules', 'pauses', 'debounces'].map(name =>
    `${prefix}_${name}`
  )
  const open = async (t: Test, url = server.url, name = prefix): Promise<MySQLStorage> => {
    const storage = new MySQLStorage({ url, prefix: name })
    t.teardown(async () => await storage.close())
    await storage.open()
    return storage
  }
  const numberOf = async (expression: string): Promise<number> =>
    Number((await database.rows(`SELECT (${expression}) AS found`))[0]!['found'])
  /** The tests share their tables, because creating them takes longer than most tests. */
  const start = async (t: Test): Promise<SharedSubject> => {
    await open(t)
    for (const table of tables) await database.run(`DELETE FROM ${table}`)
    const counts = ['jobs', 'results', 'flows', 'debounces'].map(name => `(SELECT COUNT(*) FROM ${prefix}_${name})`)
    const totals = `(SELECT COALESCE(ABS(SUM(results)) + ABS(SUM(bytes)), 0) FROM ${prefix}_totals)`
    return {
      ...shiftClock(t),
      connect: async () => await open(t),
      isPersistent: true,
      leftovers: async () => await numberOf([...counts, totals].join(' + '))
    }
  }
  const pair = [{ ...newJob('a'), parent: 1 }, newJob('b', { uniqueId: 'x' })]

  featureConformance(t, start, ['results', 'flows', 'schedules', 'control'])
  sharedFeatures(t, start, ['a', 'b'])

  t.test('over the budget, the oldest results go but not their keys, and then new ones are dropped', async t => {
    await start(t)
    const storage = await open(t)
    await database.run(`INSERT INTO ${prefix}_totals VALUES (-1, 0, ${resultsBytesMax - 10})`)
    const ids = await storage.put([2, 1, 3].map(hours => newJob('a', { keepMs: hours * hourMs, uniqueId: `${hours}` })))
    const statuses = async (): Promise<unknown[]> => await Promise.all(ids.map(id => storage.status(id)))
    const [dropped, whole] = [{ state: 'done', isResultDropped: true }, { state: 'done', result: Buffer.from('1234') }]
    for (const job of await take(storage, 'a', 3)) await end(storage, job, resultOf('1234'))
    t.same(await statuses(), [dropped, whole, whole])

    const root = await storage.putFlow(
      [{ ...newJob('a'), parent: 2 }, { ...newJob('a'), parent: 2 }, newJob('b')],
      'fail'
    )
    for (const job of await take(storage, 'a', 2)) await end(storage, job, resultOf('12345678'))
    t.same(await statuses(), [dropped, dropped, dropped])
    t.equal(await storage.findId('a', '2'), ids[0])
    t.match(await storage.children(root), [
      { result: Buffer.from('12345678') },
      { state: 'done', isResultDropped: true }
    ])
  })

  t.test('beyond a million finished jobs, the oldest goes, also if it has lost its result', async t => {
    await start(t)
    const storage = await open(t)
    await database.run(`INSERT INTO ${prefix}_totals VALUES (-1, ${resultsMax - 2}, ${resultsBytesMax - 1})`)
    const ids = await storage.put([2, 1, 3].map(hours => newJob('a', { keepMs: hours * hourMs })))
    for (const job of await take(storage, 'a', 3)) await end(storage, job, resultOf('x'))
    t.same(await Promise.all(ids.map(id => storage.status(id))), [
      { state: 'unknown' },
      { state: 'done', isResultDropped: true },
      { state: 'done', result: Buffer.from('x') }
    ])
  })

  t.test('a search pages through more jobs than it sorts, and finds a rare state at once', async t => {
    await start(t)
    const storage = await open(t)
    const [kept] = await storage.put([newJob('a', { keepMs: hourMs })])
    await end(storage, (await take(storage, 'a'))[0], deleted)
    const ids = await storage.put(Array.from({ length: 5100 }, () => newJob('a')))
    const [, delayed] = await storage.put([newJob('b'), newJob('a', { delayMs: hourMs })])
    const found: number[] = []
    let cursor: string | undefined
    do {
      const page = await storage.search('a', { withFinished: true, cursor })
      found.push(...page.jobs.map(({ id }) => id))
      cursor = page.cursor
    } while (cursor !== undefined)
    t.equal(found.join(), [kept, ...ids, delayed].join())
    t.same(await storage.search('a', { state: 'buried' }), { jobs: [] })
    t.match(await storage.search('a', { state: 'delayed' }), { jobs: [{ id: delayed }], cursor: undefined })
  })

  t.test('of puts that share a transaction, only the one whose key has another value fails', async t => {
    await start(t)
    const storage = await open(t)
    const put = (uniqueId: string, body: string): Promise<unknown> =>
      storage.put([newJob('a', { uniqueId, body: Buffer.from(body), mustMatch: true })])
    const results = await Promise.allSettled([put('x', '1'), put('x', '2'), put('y', '2')])
    t.match(results, [{ status: 'fulfilled' }, { reason: { code: 'IDEMPOTENCY_KEY_USED' } }, { status: 'fulfilled' }])
  })

  t.test('children that wait for their parent do not count towards the million results', async t => {
    await start(t)
    const storage = await open(t)
    await database.run(`INSERT INTO ${prefix}_totals VALUES (-1, ${resultsMax - 1}, 0)`)
    const root = await storage.putFlow([...[1, 2].map(() => ({ ...newJob('a'), parent: 2 })), newJob('b')], 'fail')
    for (const job of await take(storage, 'a', 2)) await end(storage, job, resultOf('x'))
    t.same((await storage.children(root)).map(({ result }) => String(result)), ['x', 'x'])
  })

  t.test('while no worker sweeps, cancelled flows remove the results that have expired', async t => {
    const subject = await start(t)
    const storage = await open(t)
    for (let round = 0; round < 3; round++) {
      await subject.advance(60_000)
      const id = await storage.putFlow(pair.map(job => ({ ...job, keepMs: 1 })), 'fail')
      await storage.finish({ id, topic: 'b' }, undefined, deleted)
    }
    t.equal(await numberOf(`SELECT COUNT(*) FROM ${prefix}_results`), 2)
  })

  t.test('a flow that has lost a child to an older program shows that, and can still be deleted', async t => {
    const subject = await start(t)
    const storage = await open(t)
    const root = await storage.putFlow(pair, 'fail')
    await database.run(`DELETE FROM ${prefix}_jobs WHERE id < ?`, [root])
    t.match(await storage.children(root), [{ state: 'unknown' }])
    t.equal(await storage.finish({ id: root, topic: 'b' }, undefined, deleted), true)
    await storage.sweep(['b'])
    t.equal(await subject.leftovers(), 0)
  })

  t.test('a put finds a result that is stored between its check and its insert', async t => {
    await start(t)
    const storage = await open(t)
    const [id] = await storage.put([newJob('a', { uniqueId: 'x', keepMs: hourMs })])
    await end(storage, (await take(storage, 'a'))[0], deleted)
    const { findUnique } = MySQLPuts.prototype
    let hasMissed = false
    t.capture(MySQLPuts.prototype, 'findUnique', async function (this: MySQLPuts, session, job) {
      const found = await findUnique.call(this, session, job)
      if (hasMissed || found === undefined) return found
      hasMissed = true
      return undefined
    })
    const others = Array.from({ length: 150 }, (_, index) => newJob('a', { uniqueId: String(index) }))
    t.equal((await storage.put([...others, newJob('a', { uniqueId: 'x' })])).at(-1), id)
    t.match((await storage.counts()).get('a'), { ready: others.length })
  })

  t.test('lost responses: a flow is put once, a child finishes once, and a tick runs once', async t => {
    const subject = await start(t)
    const detour = await Detour.open(t, server)
    const storage = await open(t, detour.url)
    const lose = async (call: () => Promise<unknown>): Promise<void> => {
      await Promise.all([detour.loseResponseTo('COMMIT'), call()])
    }
    await lose(async () => await storage.putFlow(pair, 'fail'))
    const root = await storage.putFlow(pair, 'fail')
    const [child, ...others] = await take(storage, 'a', 9)
    await lose(async () => await end(storage, child, resultOf('first')))
    t.same([others, await storage.finish(child!, child!.token, resultOf('second'))], [[], false])
    t.match(await storage.children(root), [{ result: Buffer.from('first') }])
    t.match(await take(storage, 'b'), [{ id: root }])

    const body = Buffer.alloc(8 * 2 ** 20 + 1, 'body')
    const timing = timingOf({ every: '1d', offset: (Date.now() + hourMs) % (24 * hourMs), overlap: 'allow' }, 'jobs')
    await storage.setSchedule({ name: 'report', timing, job: newJob('c', { body }) })
    await subject.advance(2 * hourMs)
    await lose(async () => await storage.sweep(['c']))
    t.same((await take(storage, 'c', 9)).map(job => job.body.equals(body)), [true])
  })

  t.test('a put that overlaps the whole life of a job with its unique id returns that job', async t => {
    await start(t)
    const detour = await Detour.open(t, server)
    const [slow, storage] = [await open(t, detour.url), await open(t)]
    const job = newJob('a', { uniqueId: 'x', keepMs: hourMs })
    const held = detour.hold('INSERT')
    const putting = slow.put([job])
    const letGo = await held
    const ids = await storage.put([job])
    await end(storage, (await take(storage, 'a'))[0], deleted)
    letGo()
    t.same([await putting, await storage.counts()], [ids, new Map()])
  })

  t.test('a cancellation does not wait for the rows of another flow', async t => {
    await start(t)
    const storage = await open(t)
    const flow = [...[1, 2, 3, 4].map(() => ({ ...newJob('a'), parent: 4 })), newJob('a')]
    const [root, locked] = [await storage.putFlow(flow, 'fail'), await storage.putFlow([newJob('a')], 'fail')]
    await database.rows(`ANALYZE TABLE ${prefix}_jobs, ${prefix}_flows`)
    await database.transact(async other => {
      for (const name of ['jobs', 'flows']) {
        await other.rows(`SELECT id FROM ${prefix}_${name} WHERE id = ? FOR UPDATE`, [locked])
      }
      await t.resolveMatch(storage.cancel(root), 'cancelled')
    })
  })

  t.test('a read that overlaps the end of a failed flow sees it before or after', async t => {
    await start(t)
    const detour = await Detour.open(t, server)
    const [slow, storage] = [await open(t, detour.url), await open(t)]
    const overlapping = async <T>(word: string, read: (root: number) => Promise<T>): Promise<T> => {
      const root = await storage.putFlow(pair.map(job => ({ ...job, keepMs: hourMs })), 'fail')
      await end(storage, (await take(storage, 'a'))[0], { to: 'buried' })
      const [held, reading] = [detour.hold(word), read(root)]
      const letGo = await held
      await storage.cancel(root)
      letGo()
      return await reading
    }
    t.same(await overlapping('RECURSIVE', root => slow.status(root)), { state: 'cancelled' })
    t.equal((await overlapping('RECURSIVE', () => slow.counts())).size, 0)
    t.match(await overlapping('progress', root => slow.children(root)), [{ state: 'buried' }])
    t.match(await overlapping('parent_id', root => slow.find(root - 1)), { state: 'cancelled' })
  })

  t.test('a debounced put that restarts after a newer one does not replace it', async t => {
    await start(t)
    const [slow, storage] = [await open(t), await open(t)]
    const job = newJob('a', { debounceId: 'd' })
    const { run } = MySQLConnection.prototype
    let newer: number[] = []
    MySQLConnection.prototype.run = async () => {
      MySQLConnection.prototype.run = run
      await database.rows('SELECT SLEEP(0.3)')
      newer = await storage.put([job])
      throw Object.assign(new Error('the connection is lost'), { fatal: true })
    }
    await slow.put([job])
    t.same((await take(storage, 'a', 9)).map(({ id }) => id), newer)
  })

  t.test('puts whose commit takes effect but reports an error are not repeated', async t => {
    await start(t)
    const storage = await open(t)
    const { run } = MySQLConnection.prototype
    MySQLConnection.prototype.run = async function (sql, values) {
      const result = await run.call(this, sql, values)
      if (sql.endsWith('COMMIT')) throw Object.assign(new Error('Got error 1 during COMMIT'), { errno: 1180 })
      return result
    }
    await Promise.all([1, 2].map(() => storage.put([newJob('a')])))
    t.match((await storage.counts()).get('a'), { ready: 2 })
  })
}
