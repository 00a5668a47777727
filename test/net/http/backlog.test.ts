/** The limit on the input that a thread's HTTP connections hold together. */
import t from 'tap'
import { Backlog } from '../../../src/net/backlog.ts'
import { MemoryBudget } from '../../../src/runtime/memory-budget.ts'
import { until } from '../../support/until.ts'
import { request, Server, statusOf } from './kit.ts'

t.test('half-sent requests make a large one wait for a retry, but no probe', async t => {
  const server = await Server.open(t)
  const large = request('GET /health', `cookie: ${'x'.repeat(20_000)}\r\n`)
  server.backlog = new Backlog(large.length, new MemoryBudget())
  const stalled = await server.connect(t)
  stalled.write(large.slice(0, -1))
  await until(() => server.connections[0]?.latestTraffic.read === large.length - 1)
  t.equal(statusOf(await server.ask(t, large)), 429)
  t.equal(statusOf(await server.ask(t, request('GET /health'))), 200)
  stalled.destroy()
  await server.ended(3)
  t.equal(statusOf(await server.ask(t, large)), 200)
})
