/** Traffic by client and sizes, in a cluster with a broker of the release. */
import t from 'tap'
import { runHere } from '../../cli/in-process.ts'
import { BrokerProcess } from '../../support/broker-process.ts'
import { Brokers } from '../../support/brokers.ts'
import { freePort } from '../../support/ports.ts'
import { until } from '../../support/until.ts'
import { openRelease, withoutRelease } from './release.ts'

t.test('an older broker lacks traffic and the sizes of tubes, and then dies', { skip: withoutRelease }, async t => {
  const brokers = await Brokers.stopped(t, { runsHere: true })
  const addresses = brokers.listed.map(port => `127.0.0.1:${port}`)
  const flags = `--node-id b2 --threads 1 --raft-addr ${addresses[2]} --discovery-endpoints ${addresses.join()}`
  const port = await freePort()
  const older = BrokerProcess.spawn({ root: openRelease().root, dataDir: brokers.dataDir(2), port, flags: flags.split(' ') })
  t.teardown(async () => await older.kill())
  await Promise.all([brokers.start(0), brokers.start(1), older.ready()])
  await brokers.live()
  const json = async (line: string, address = brokers.running.get(0)!.address): Promise<any> =>
    JSON.parse((await runHere(t, [...line.split(' '), '--json', '--timeout', '1m', '--broker', address])).stdout)

  const { traffic } = await json('top')
  t.has(traffic.incomplete, [{ code: 'UNSUPPORTED_VERSION' }])
  t.has(traffic.users, [{ principal: 'User:ANONYMOUS' }])
  await json('jobs put mail hello')
  for (const address of [undefined, `127.0.0.1:${port}`]) {
    const { bytes } = await json('jobs stats mail', address)
    t.equal(bytes, null)
  }
  await json('topic create orders --partitions 3 --replicas 1')
  await until(async () => (await json('topic list'))[0].localBytes !== null)
  await until(async () => (await json('cluster status')).brokers.every(({ disk }: any) => disk !== null))
  await older.kill()
  t.has(await json('topic list'), [{ name: 'orders', localBytes: null }])
})
