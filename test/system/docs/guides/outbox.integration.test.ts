/** The guide's outbox works as shown with a real PostgreSQL, and its programs keep its promises when they are killed. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import pg from 'pg'
import t from 'tap'
import { RingMQ } from '../../../../src/index.ts'
import { openBroker } from '../../../broker/kit.ts'
import { follow } from '../../../cli/kit.ts'
import { until } from '../../../support/until.ts'
import { blocksOf, fileNameOf } from '../pages.ts'
import { followGuide } from './follow.ts'
import { startPostgres, withoutPostgres } from './postgres-server.ts'
import { readersProject } from './project.ts'

const page = 'docs/guides/job-outbox.md'

await t.test('an outbox in PostgreSQL', { skip: withoutPostgres }, async t => {
  const env = await startPostgres(t)
  await followGuide(t, page, { before: `export ${Object.entries(env).map(pair => pair.join('=')).join(' ')}` })

  await t.test('no committed job is lost, no other runs, and none runs twice', async t => {
    const { address } = await openBroker(t)
    await using client = new RingMQ({ brokers: address })
    const cwd = mkdtempSync(join(await readersProject(), 'outbox-'))
    for (const block of blocksOf(page, 'js')) {
      writeFileSync(join(cwd, fileNameOf(block)!), block.code.replace('127.0.0.1:9092', address))
    }
    const start = (...args: string[]): ReturnType<typeof follow> => {
      const child = spawn(process.execPath, args, { cwd, env })
      t.teardown(() => child.kill('SIGKILL'))
      return follow(child)
    }
    const pool = new pg.Pool({ host: env.PGHOST, user: env.PGUSER, database: env.PGDATABASE })
    t.teardown(async () => await pool.end())
    const idsOf = async (table: string): Promise<number[]> =>
      (await pool.query(`SELECT id FROM ${table} ORDER BY id`)).rows.map(({ id }) => Number(id))

    /** Kills a program whose statement waits for these rows. The server must not complete that statement either. */
    async function killAt (table: string, args: string[], before = async (): Promise<void> => {}): Promise<void> {
      const holder = await pool.connect()
      await holder.query(`BEGIN; SELECT FROM ${table} FOR UPDATE`)
      const program = start(...args)
      const waiting = "FROM pg_stat_activity WHERE wait_event_type = 'Lock'"
      await until(async () => (await pool.query(`SELECT ${waiting}`)).rowCount === 1)
      await before()
      await program.end('SIGKILL')
      await pool.query(`SELECT pg_terminate_backend(pid, 60000) ${waiting}`)
      await holder.query('ROLLBACK')
      holder.release()
    }

    await pool.query('TRUNCATE orders, job_outbox')
    const worker = start('worker.mjs')
    await killAt('stock', ['order.mjs', 'lamp'])
    t.strictSame(await idsOf('job_outbox'), [], 'the application was killed between its job and its commit')

    await once(start('order.mjs', 'lamp', 'piano', 'lamp').child, 'close')
    const isIdle = async (): Promise<boolean> => {
      const { ready, reserved } = await client.jobs().stats('receipts')
      return ready + reserved === 0
    }
    await killAt('job_outbox', ['relay.mjs'], async () => await until(isIdle))
    await worker.until(/(receipt .*\n){2}/)
    t.equal((await idsOf('job_outbox')).length, 2, 'the relay was killed after its jobs had ended, and left their rows')

    const items = Array.from({ length: 200 }, (_, index) => index % 3 === 0 ? 'piano' : 'lamp')
    for (const lines of [3, 20, 50]) {
      const [last] = (await idsOf('job_outbox')).slice(-1)
      const [application, ...relays] = [start('order.mjs', ...items), start('relay.mjs'), start('relay.mjs')]
      await application.until(new RegExp(`(.*\n){${lines}}`))
      await application.end('SIGKILL')
      await until(async () => !(await idsOf('job_outbox')).includes(last!))
      await Promise.all(relays.map(async relay => await relay.end('SIGKILL')))
    }

    start('relay.mjs')
    await until(async () => (await idsOf('job_outbox')).length === 0 && await isIdle())
    await worker.end('SIGTERM')
    const ran = Array.from((await worker.until(/^/)).matchAll(/receipt (\d+)/g), ([, id]) => Number(id))
    t.strictSame(ran.sort((a, b) => a - b), await idsOf('orders'))
  })
})
