/** The life of the archive's helper thread in a broker's process. */
import { execFileSync } from 'node:child_process'
import { existsSync, globSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { getPriority } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { temporaryFolder } from '../../broker/kit.ts'
import { BrokerProcess } from '../../support/broker-process.ts'
import { eventually, until } from '../../support/until.ts'
import { connect, createTiered, fill, metric, numbers, readNumbers, untilCold } from './kit.ts'

t.test('the helper thread', { skip: process.platform !== 'linux' && 'only Linux shows threads' }, async t => {
  const folder = await temporaryFolder(t)
  const dataDir = join(folder, 'data')
  const preload = JSON.stringify(join(import.meta.dirname, 'helper-faults.cjs'))
  const env = { NODE_OPTIONS: `-r ${preload}`, FAULTS: folder, UV_THREADPOOL_SIZE: '4' }
  const broker = await BrokerProcess.start({ dataDir, env, flags: ['--threads', '1', '--jobs-port', '0'] })
  t.teardown(async () => await broker.kill())
  const client = connect(t, broker.address)
  const lowThreads = () => readdirSync(`/proc/${broker.pid}/task`).filter(id => getPriority(Number(id)) >= 10).length

  const before = lowThreads()
  writeFileSync(join(folder, 'unstartable'), '')
  const id = await createTiered(client, 'history')
  await until(() => globSync('archive/*/brokers/1', { cwd: dataDir }).length > 0, 'the broker has written its marker')
  const failures = () => metric(broker.address, 'archive_failures_total')
  const failuresAtStart = await failures()
  writeFileSync(join(folder, 'crash'), '')
  await untilCold([dataDir], id, (await fill(client, 'history', 300))[100]!)
  await eventually(t, () => broker.errors, /the archive's thread has failed: too many open files/, 'may fail to start')
  t.notOk(existsSync(join(folder, 'crash')), 'is replaced then, and when it dies')
  t.ok(await failures() > failuresAtStart, 'fails the jobs that it had at its death')
  t.same(await readNumbers(client, 'history', 300), numbers(300))
  t.ok(lowThreads() > before, 'has a low priority')

  execFileSync('mkfifo', [join(folder, 'hang')])
  for (const topic of ['a', 'b', 'c', 'd']) {
    await createTiered(client, topic)
    await fill(client, topic, 200)
  }
  await until(() => existsSync(join(folder, 'hung')))
  await until(async () => await metric(broker.address, 'topic_archive_backlog_bytes{topic="d"}') > 0)
  await fill(client, 'a', 200, 200)
  t.same(await readNumbers(client, 'a', 400), numbers(400), 'keeps a hung folder from live messages')
  t.equal(readFileSync(join(folder, 'hung')).length, 1, "and from three quarters of libuv's pool")

  await broker.signal('SIGTERM')
  t.match(broker.errors, /store does not respond[^]*stopped cleanly/, 'prevents neither a clean stop nor the exit')
})
