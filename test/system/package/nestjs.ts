/** Installs, builds and runs examples/nestjs as its README says, on Node.js 22. */
import { spawn } from 'node:child_process'
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { follow, type Running } from '../../cli/kit.ts'
import { installNode, oldestNode } from '../platforms/tools.ts'
import { until } from '../../support/until.ts'
import { environment, npm, root, run, startBrokerProcess } from './kit.ts'

/** @param packed  the file that `npm pack` has written */
export async function installNestExample (cwd: string, packed: string): Promise<string> {
  cpSync(join(root, 'examples/nestjs'), cwd, { recursive: true, filter: path => !/\/(node_modules|dist)$/.test(path) })
  await npm(cwd, 'install', '--no-save', '--legacy-peer-deps', packed)
  return cwd
}

export async function testNestExample (t: Test, cwd: string): Promise<void> {
  const broker = await startBrokerProcess(t)
  const node22 = await installNode(oldestNode)
  t.same(await run(node22, ['node_modules/typescript/bin/tsc'], { cwd, env: environment }), { stdout: '', stderr: '' })

  function start (file: string): Running {
    const env = { ...environment, RINGMQ_BROKER: broker, PORT: '0', NO_COLOR: '1' }
    const running = follow(spawn(node22, [file], { cwd, env }))
    t.teardown(async () => await running.end('SIGKILL'))
    return running
  }
  const [web, worker] = [start('dist/web.js'), start('dist/worker.js')]
  const listening = /Listening on (\S+)\s/
  const reports = `${listening.exec(await web.until(listening))![1]}/reports`
  const order = async (pages: number): Promise<any> => {
    const headers = { 'content-type': 'application/json', 'idempotency-key': `of-${pages}-pages` }
    return await (await fetch(reports, { method: 'POST', headers, body: JSON.stringify({ pages }) })).json()
  }
  const status = async (id: number): Promise<any> => await (await fetch(`${reports}/${id}`)).json()
  const cancel = async (id: number): Promise<number> =>
    (await fetch(`${reports}/${id}/cancel`, { method: 'POST' })).status

  const { id: long } = await order(100_000)
  t.same(await order(100_000), { id: long, isNew: false })
  await until(async () => (await status(long)).progress?.page > 0)
  t.same([await cancel(long), await cancel(long), await cancel(999), await cancel(-1)], [204, 409, 404, 400])
  t.has(await status(long), { state: 'cancelled' })

  // The worker runs one job at a time, so this one starts only if the cancellation has ended the first handler.
  const { id: short } = await order(10)
  await until(async () => await status(short).then(({ state, progress }) => state === 'done' || progress?.page > 0))
  await worker.end('SIGTERM')
  t.match(
    await status(short),
    { state: 'done', result: { text: /^Page 1\n[^]*Page 10\n$/ } },
    'a stop finishes the job'
  )
  await web.end('SIGTERM')
  t.equal(web.stderr() + worker.stderr(), '')
}
