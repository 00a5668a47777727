/** Beside a broker of the release, a leader that is short of memory refuses by itself, and exchanges nothing new. */
import { connect } from 'node:net'
import t from 'tap'
import { stateLimits } from '../../../src/actors/common/state-memory.ts'
import { MemoryBudget } from '../../../src/runtime/memory-budget.ts'
import { LineClient } from '../../net/beanstalk/line-client.ts'
import { BrokerProcess } from '../../support/broker-process.ts'
import { Brokers } from '../../support/brokers.ts'
import { override } from '../../support/override.ts'
import { freePort } from '../../support/ports.ts'
import { until } from '../../support/until.ts'
import { openRelease, withoutRelease } from './release.ts'

t.test('an older broker passes refusals on, or accepts all puts if it leads', { skip: withoutRelease }, async t => {
  override(t, stateLimits, { smallTableMax: 0, allowance: 0 })
  let fullness = 'room'
  const real = Object.getOwnPropertyDescriptor(MemoryBudget.prototype, 'fullness')!
  Object.defineProperty(MemoryBudget.prototype, 'fullness', { get: () => fullness })
  t.teardown(() => Object.defineProperty(MemoryBudget.prototype, 'fullness', real))

  const brokers = await Brokers.stopped(t, { runsHere: true })
  const addresses = brokers.listed.map(port => `127.0.0.1:${port}`)
  const jobsPort = await freePort()
  const flags = `--node-id b2 --threads 1 --jobs-port ${jobsPort} --raft-addr ${addresses[2]} --discovery-endpoints`
  const older = BrokerProcess.spawn({
    root: openRelease().root,
    dataDir: brokers.dataDir(2),
    port: await freePort(),
    flags: [...flags.split(' '), addresses.join()]
  })
  t.teardown(async () => await older.kill())
  await Promise.all([brokers.start(0), brokers.start(1), older.ready()])
  await brokers.live()

  const ports = [jobsPort, ...brokers.running.values().map(broker => broker.jobsPort)]
  const clients = ports.map(port => new LineClient(connect(port, '127.0.0.1')))
  t.teardown(() => clients.forEach(({ socket }) => socket.destroy()))
  const putAtEach = async (): Promise<string[]> =>
    await Promise.all(clients.map(async client => (await client.ask('put 0 0 600 1\r\nx')).split(' ')[0]!))
  const accepts = async (): Promise<boolean> => (await putAtEach()).every(response => response === 'INSERTED')
  await until(accepts)
  fullness = 'full'
  const responses = (await putAtEach()).join()
  t.comment(responses)
  t.match(responses, /^(INTERNAL_ERROR,OUT_OF_MEMORY,OUT_OF_MEMORY|INSERTED,INSERTED,INSERTED)$/)
  fullness = 'room'
  await until(accepts)
})
