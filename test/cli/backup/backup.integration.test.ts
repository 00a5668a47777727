import { globSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { openBroker, temporaryFolder } from '../../broker/kit.ts'
import { until } from '../../support/until.ts'
import { type Output, runHere } from '../in-process.ts'
import { startRingmq } from '../kit.ts'

const at = `--broker ${(await openBroker(t)).address}`
const run = async (line: string): Promise<Output> => await runHere(t, line.split(' '))
const json = async (line: string): Promise<any> => JSON.parse((await run(`${line} --json`)).stdout)

await run(`produce orders ${'x'.repeat(1000)} --count 500 ${at}`)
await run(`produce clicks hello ${at}`)

t.test('create, list, verify and repair', async t => {
  const store = await temporaryFolder(t)
  const create = `backup create --store ${store} ${at}`
  t.match(await run(`backup verify --store ${store}`), { code: 4, stderr: /holds no backup/ })
  const first = await json(create)
  t.match(first, { id: String, uploadedBytes: first.bytes, pauseMs: Number })
  t.ok((await json(create)).uploadedBytes < first.bytes / 100)
  t.match(await run(`${create} --keep 2 --exclude clicks,clocks`), {
    code: 0,
    stdout: /^created backup .*\nremoved 1 old backup/,
    stderr: /^ringmq: there is no topic clocks to exclude\n$/
  })
  const listed: Array<{ topics: string[] }> = await json(`backup list --store ${store}`)
  t.same(listed.map(({ topics }) => topics), [['clicks', 'orders'], ['orders']])
  t.match(await run(`backup verify ${first.id} --store ${store}`), { code: 4 })

  for (const chunk of globSync(`${store}/data/*/*/0-*`)) writeFileSync(chunk, readFileSync(chunk).reverse())
  t.match(await run(`backup verify --store ${store}`), { code: 8, stdout: /of orders: .* is damaged/ })
  await run(create)
  t.match(await json(`backup verify --store ${store}`), { intact: true })

  for (const folder of ['backups', 'spares']) writeFileSync(globSync(`${store}/${folder}/*/*`).sort()[0]!, '')
  t.match(await run(`backup list --store ${store}`), { code: 0, stdout: /unreadable.*\n.*without clicks/ })
  t.match(await run(`${create} --keep 9`), { code: 8, stderr: /is complete, but old backups could not be removed/ })
})

t.test('invalid flags are rejected', async t => {
  const store = await temporaryFolder(t)
  for (const flag of ['--keep 0', '--every 5', '--every 30d', '--rate fast', '--rate 50', '--exclude __jobs']) {
    t.match(await run(`backup create --store ${store} ${flag} ${at}`), { code: 2, stderr: /is not allowed/ }, flag)
  }
})

t.test('Ctrl-C ends a throttled backup, and saves its draft', async t => {
  const store = await temporaryFolder(t)
  const running = startRingmq(`backup create --store ${store} --rate 1KB ${at}`.split(' '))
  const drafts = (): string[] => globSync(`${store}/drafts/*/*.json`)
  await until(() => drafts().length > 0)
  t.equal(await running.end('SIGINT'), 130)
  t.match(running.stderr(), /^ringmq: stopped; the next backup continues/)
  t.match(readFileSync(drafts()[0]!, 'utf8'), '"hasEnded":true')
})

t.test('--every reports a failed backup, and makes the next one', async t => {
  const store = await temporaryFolder(t)
  writeFileSync(join(store, 'data'), 'a file in the place of a folder')
  const running = startRingmq(`backup create --store ${store} --every 1s --json ${at}`.split(' '))
  await until(() => /the backup failed: cannot use the store .*; the next one starts (in|now)/.test(running.stderr()))
  rmSync(join(store, 'data'))
  await running.until(/^\{"id":.*\}\n/)
  t.equal(await running.end('SIGTERM'), 0)
})
