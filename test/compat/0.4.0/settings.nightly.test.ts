/** The settings of topics that the release does not know wait until its last broker is upgraded. */
import { join } from 'node:path'
import t, { type Test } from 'tap'
import type * as sdk from '../../../src/index.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { runHere } from '../../cli/in-process.ts'
import { Brokers } from '../../support/brokers.ts'
import { until } from '../../support/until.ts'
import { openRelease } from './release.ts'

const run = async (t: Test, { address }: sdk.Broker, line: string) =>
  await runHere(t, [...line.split(' '), '--broker', address])

/** Starts a broker of the release as the first of three. */
async function startMixed (t: Test, options: sdk.BrokerOptions = {}) {
  const released: typeof sdk = await import(join(openRelease().root, 'src/index.ts'))
  const brokers = await Brokers.stopped(t, { runsHere: true, ...options })
  const discoveryEndpoints = brokers.listed.map(port => `127.0.0.1:${port}`)
  const place = { nodeId: 'b0', dataDir: brokers.dataDir(0), raftAddr: discoveryEndpoints[0]!, discoveryEndpoints }
  const [older] = await Promise.all([
    released.startBroker({ ...place, port: 0, threads: 1, raftElectionRtt: 40, loggingLevel: 'fatal' }),
    brokers.start(1),
    brokers.start(2)
  ])
  t.teardown(async () => await older.close())
  return { brokers, older }
}

t.test('beside a broker of 2ec2ec71, tiering is refused until that one is upgraded', async t => {
  const { brokers, older } = await startMixed(t, { archiveStore: await temporaryFolder(t) })
  const create = 'topic create events --set remote.storage.enable=true'
  const newer = brokers.running.get(1)!
  t.has(await run(t, older, 'topic create idle --set local.retention.ms=-1'), { code: 0 })
  // The reason is that of whichever version is the active controller.
  for (const broker of [older, newer]) {
    t.match(await run(t, broker, create), { stderr: /needs feature level 16|no tiered storage yet/ })
  }
  await older.close()
  await until(async () => /needs feature level 16/.test((await run(t, newer, create)).stderr))
  await brokers.start(0)
  await until(async () => (await run(t, newer, `${create} --if-not-exists`)).code === 0)
  t.has(await run(t, newer, 'topic alter idle --set retention.ms=1d'), { code: 0 })
})

t.test('beside a broker of 2ec2ec71, every broker refuses a default until that one is upgraded', async t => {
  const { brokers, older } = await startMixed(t)
  const setAt = async ({ address }: sdk.Broker) =>
    await runHere(t, ['cluster', 'defaults', '--set', 'retention.ms=30d', '--broker', address])
  for (const broker of [older, ...brokers.running.values()]) {
    t.match(await setAt(broker), { stderr: /log.retention.ms needs feature level 16/ })
  }
  await older.close()
  await brokers.start(0)
  await until(async () => (await setAt(brokers.running.get(1)!)).code === 0)
})
