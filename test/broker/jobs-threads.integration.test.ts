/** All threads but the job queue's serve the beanstalkd port, and its clients see one server. */
import { readFileSync, writeFileSync } from 'node:fs'
import net from 'node:net'
import { join } from 'node:path'
import t from 'tap'
import { startRingmq } from '../support/programs/subjects.ts'
import { startBroker } from '../../src/broker/broker.ts'
import { canSharePort } from '../../src/net/listener.ts'
import { LineClient } from '../net/beanstalk/line-client.ts'
import { freePort } from '../support/ports.ts'
import { until } from '../support/until.ts'
import { temporaryFolder } from './kit.ts'

const skip = !canSharePort && 'only one thread can listen on a port here'
/** So many that both threads are practically certain to get some. */
const clientCount = 32

const valueIn = (stats: string, key: string): number => Number(new RegExp(`^${key}: (\\d+)$`, 'm').exec(stats)?.[1])

t.test('clients on two threads', { skip }, async t => {
  const folder = await temporaryFolder(t)
  const port = await freePort()
  const exitFile = join(folder, 'exit')
  const broker = await startRingmq({
    flush: 'os',
    threads: 3,
    dataDir: join(folder, 'data'),
    // On demand, the clients would not wait for a third thread that is slow to start.
    flags: ['--min-threads', '3', '--jobs-port', String(port), '--max-connections', String(clientCount)],
    env: { NODE_OPTIONS: `-r ${JSON.stringify(join(import.meta.dirname, 'thread-exit.cjs'))}`, THREAD_EXIT: exitFile }
  })
  await using stack = new AsyncDisposableStack()
  stack.defer(async () => await broker.stop())
  const connect = (): LineClient => new LineClient(net.connect(port, '127.0.0.1'))
  const isServed = async (client: LineClient): Promise<boolean> => await client.ask('list-tube-used') !== 'closed'
  // The broker logs its start when all threads listen.
  await until(() => readFileSync(join(folder, 'data.log'), 'utf8').includes('RingMQ is ready'))
  const clients = Array.from({ length: clientCount }, connect)
  for (const client of clients) await isServed(client)
  const first = clients[0]!
  const stat = async (key: string, client = first): Promise<number> => valueIn(await client.ask('stats'), key)

  t.equal(await stat('current-connections'), clientCount, 'are counted together')
  t.same([await isServed(connect()), await isServed(connect())], [false, false], 'and limited together')

  // With many tubes, a thread reports their use to the leader only a few times a second.
  await Promise.all(
    clients.flatMap((client, i) => Array.from({ length: 200 }, async (_, j) => await client.ask(`watch w${i}-${j}`)))
  )
  const using: number[] = []
  for (const [i, client] of clients.entries()) {
    await client.ask(`use tube-${i}`)
    using.push(valueIn(await first.ask(`stats-tube tube-${i}`), 'current-using'))
  }
  t.same(using, clients.map(() => 1), 'see the tube that another client has just begun to use')

  for (const client of clients) await client.ask('use default')
  for (const client of clients) t.match(await client.ask('put 0 0 3600 1\r\nx'), /^INSERTED/)
  for (const client of clients) t.match(await client.ask('reserve'), /^RESERVED/)
  const leaving = clients.splice(-8)
  for (const client of leaving) client.socket.destroy()
  await until(async () => await stat('current-jobs-ready') === leaving.length)
  t.equal(await stat('current-jobs-reserved'), clients.length, 'give up their own jobs when they leave')

  writeFileSync(exitFile, '')
  await until(() => clients.some(({ socket }) => socket.destroyed))
  const counts = ['current-connections', 'current-producers', 'current-workers']
  await until(async () => {
    const left = clients.filter(({ socket }) => !socket.destroyed)
    const stats = await left[0]!.ask('stats')
    return counts.every(key => valueIn(stats, key) === left.length)
  })
  t.pass('outlive the death of the other thread, whose clients are no longer counted')
})

t.test('two brokers that start together do not share the port', { skip }, async t => {
  const folder = await temporaryFolder(t)
  const settings = { port: 0, jobsPort: await freePort(), threads: 3, loggingLevel: 'silent' } as const
  await using stack = new AsyncDisposableStack()
  const brokers = await Promise.all(
    ['a', 'b'].map(async name =>
      stack.use(await startBroker({ ...settings, dataDir: join(folder, name) }, { mayMissJobs: true }))
    )
  )
  t.same(brokers.map(({ jobsPort }) => jobsPort).toSorted((a, b) => a - b), [0, settings.jobsPort])
})
