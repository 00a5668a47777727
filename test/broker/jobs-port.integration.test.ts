/** The beanstalkd port: which brokers open it, and how they handle a port that is taken. */
import { once } from 'node:events'
import net from 'node:net'
import t from 'tap'
import { startBroker } from '../../src/broker/broker.ts'
import { play } from '../net/beanstalk/play.ts'
import { freePort } from '../support/ports.ts'
import { eventually } from '../support/until.ts'
import { metricsText } from './kit.ts'

const inMemory = { dataDir: 'memory', port: 0, loggingLevel: 'silent' } as const

t.test('a broker inside another program has none unless it is asked for', async t => {
  await using without = await startBroker(inMemory)
  t.equal(without.jobsPort, 0)
  const jobsPort = await freePort()
  await using broker = await startBroker({ ...inMemory, jobsPort })
  t.equal(broker.jobsPort, jobsPort)
  t.match(
    await play(jobsPort, 'a put 0 0 60 5~hello\na reserve\na delete 1'),
    /INSERTED 1(.*\n){2}.*RESERVED 1 5\\r\\nhello(.*\n){2}.*DELETED/
  )
})

t.test('a taken port is an error only if somebody chose it', async t => {
  const other = net.createServer().listen(0, '127.0.0.1')
  await once(other, 'listening')
  t.teardown(() => other.close())
  const { port: jobsPort } = other.address() as net.AddressInfo
  await t.rejects(startBroker({ ...inMemory, jobsPort }), { code: 'EADDRINUSE', port: jobsPort })
  await using broker = await startBroker({ ...inMemory, jobsPort }, { mayMissJobs: true })
  t.equal(broker.jobsPort, 0)
})

t.test('the port of Kafka clients is taken too', async t => {
  const port = await freePort()
  await t.rejects(startBroker({ ...inMemory, port, jobsPort: port }), { code: 'EADDRINUSE' })
  await using broker = await startBroker({ ...inMemory, port, jobsPort: port }, { mayMissJobs: true })
  t.equal(broker.jobsPort, 0)
})

t.test('a broker that stops does not wait for workers that wait for jobs', async t => {
  const jobsPort = await freePort()
  const broker = await startBroker({ ...inMemory, jobsPort })
  const worker = net.connect(jobsPort, '127.0.0.1')
  worker.write('use fax\r\nreserve\r\n')
  t.equal(String((await once(worker, 'data'))[0]), 'USING fax\r\n')
  await Promise.all([broker.close(), once(worker, 'close')])
  t.equal(worker.bytesRead, 'USING fax\r\n'.length, 'and they are told nothing')
})

t.test('the jobs of a broker that stops are ready when it starts again', async t => {
  const jobsPort = await freePort()
  const settings = { ...inMemory, dataDir: t.testdir(), jobsPort }
  const broker = await startBroker(settings)
  const worker = net.connect(jobsPort, '127.0.0.1')
  worker.write('put 0 0 3600 5\r\nhello\r\nreserve\r\n')
  let text = ''
  while (!text.endsWith('hello\r\n')) text += String((await once(worker, 'data'))[0])
  await broker.close()
  await using again = await startBroker(settings)
  t.match(await play(again.jobsPort, 'a reserve-with-timeout 0'), /RESERVED 1 5/)
})

t.test('the metrics page shows each tube', async t => {
  const jobsPort = await freePort()
  await using broker = await startBroker({ ...inMemory, jobsPort, metricsTubes: 1 })
  await play(jobsPort, 'a use fax\na put 0 0 60 1~x\na put 0 60 60 1~y\na use mail\na put 0 0 60 1~z')
  // A busy broker omits the tubes if listing them takes over a second.
  const text = await eventually(t, () => metricsText(broker), 'ringmq_tube_ready{')
  for (const line of [
    'ringmq_tube_ready{tube="fax"} 1',
    'ringmq_tube_delayed{tube="fax"} 1',
    'ringmq_tube_put_total{tube="fax"} 2',
    'ringmq_tubes_omitted 1'
  ]) t.match(text, line)
  t.notMatch(text, /tube="mail"/, 'it is one too many')
})
