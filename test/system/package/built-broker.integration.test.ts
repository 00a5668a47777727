/** The bundled broker: its V8 flags, its stack traces, and an installation over it while it runs. */
import { fork, spawn, spawnSync } from 'node:child_process'
import cluster from 'node:cluster'
import { once } from 'node:events'
import { cpSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Worker } from 'node:worker_threads'
import t from 'tap'
import { builtCommand } from '../../support/start-command.ts'
import { exitCode } from '../../../src/cli/failure.ts'
import { brokerV8Flags } from '../../../src/cli/v8-flags.ts'
import { RingMQ } from '../../../src/client/index.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { follow } from '../../cli/kit.ts'
import { until } from '../../support/until.ts'
import { root } from './kit.ts'

const main = builtCommand()
const args = ['broker', '--bind-port', '0', '--jobs-port', '0', '--threads', '1']
const ready = /is ready on (\S+)\n/
const hasFlags = (pid?: number): boolean =>
  readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes(brokerV8Flags.join('\0'))

t.test("a thread's stack trace names the function, at a line that can be read", async t => {
  // The thread fails because it gets no data from a supervisor.
  const [{ stack }] = await once(new Worker(join(root, 'dist/broker/reactor-thread.js')), 'error')
  const [, url, line] = /at serveThread \((.+):(\d+):\d+\)/.exec(stack)!
  const lines = readFileSync(new URL(url!), 'utf8').split('\n').slice(0, Number(line))
  t.match(lines.at(-1), /^\s+const .* = workerData;$/)
  t.equal(lines.findLast(text => text.startsWith('// src/')), '// src/runtime/threads/serve-thread.ts')
})

t.test('a broker restarts with its V8 flags, and says so when another version replaces its files', async t => {
  t.match(readFileSync(main, 'utf8'), /^#!\/usr\/bin\/env node\n/, "the first line suits BusyBox and npm's shims")
  const cwd = await temporaryFolder(t)
  for (const name of ['dist', 'package.json']) cpSync(join(root, name), join(cwd, name), { recursive: true })
  symlinkSync(join(root, 'node_modules'), join(cwd, 'node_modules'))
  const broker = follow(spawn(process.execPath, ['dist/cli/main.js', ...args], { cwd }))
  t.teardown(() => broker.child.kill('SIGKILL'))
  const client = new RingMQ({ brokers: ready.exec(await broker.until(ready))![1]!, timeout: '2m' })
  t.ok(hasFlags(broker.child.pid))

  writeFileSync(join(cwd, 'package.json'), '{ "type": "module", "version": "99.0.0" }')
  rmSync(join(cwd, 'dist/bundles'), { recursive: true })
  t.match(await client.producer().send({ topic: 'orders', value: 'placed' }), { offset: 0 }, 'loaded code still works')
  client.jobs().put('mail', 'welcome').catch(() => {})
  await until(() => /RingMQ 99\.0\.0 was installed over this running broker .*; restart it/.test(broker.stderr()))
  await client.close({ timeout: '1ms' }).catch(() => {})
  t.equal(await broker.end('SIGTERM'), 0)
})

t.test('a broker that a process manager has forked keeps its channel', async t => {
  const broker = follow(fork(main, args, { cwd: await temporaryFolder(t), execArgv: [], silent: true }))
  t.teardown(async () => await broker.end('SIGKILL'))
  await broker.until(ready)
  t.ok(broker.child.connected)
})

t.test('a broker that cannot start exits, although node:cluster listens on its channel', async t => {
  cluster.setupPrimary({ exec: main, args: ['broker', '--threads', 'many'], execArgv: [], silent: true })
  const worker = cluster.fork()
  t.teardown(() => worker.process.kill('SIGKILL'))
  t.same(await once(worker, 'exit'), [exitCode.usage, null])
})

t.test('a preload in NODE_OPTIONS runs once', async t => {
  const env = { ...process.env, NODE_OPTIONS: "--import=data:text/javascript,console.log('preloaded')" }
  const { stdout } = spawnSync(process.execPath, [main, 'broker', '--help'], { env, encoding: 'utf8' })
  t.same(stdout.match(/preloaded|Usage/g), ['preloaded', 'Usage'])
})
