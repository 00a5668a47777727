/** A cluster of two racks gets a third. The command line and the SDK report what is exposed, and repair it. */
import t from 'tap'
import { RingMQ } from '../../../src/index.ts'
import { describeConfigs } from '../../../src/protocol/apis/describe-configs.ts'
import { Brokers } from '../../support/brokers.ts'
import { openClient } from '../../broker/kit.ts'
import { freePort } from '../../support/ports.ts'
import { until } from '../../support/until.ts'
import { runHere } from '../in-process.ts'

t.test('a plan is shown, throttled, cancelled and run', async t => {
  const options = { logFlush: 'os', monitorIntervalMs: 1000, alertsForMs: 0, brokerSessionMs: 30_000 } as const
  const brokers = await Brokers.stopped(t, { runsHere: true, ...options })
  await Promise.all(['a', 'a', 'b'].map(async (rack, index) => await brokers.start(index, undefined, { rack })))
  await brokers.live()
  const first = brokers.running.get(0)!
  const run = async (line: string) =>
    await runHere(t, ['cluster', ...line.split(' '), '--broker', first.address, '--timeout', '1m'])
  const sdk = new RingMQ({ brokers: first.address, timeout: '1m' })
  t.teardown(async () => await sdk.close())
  const admin = sdk.admin()
  const alerts = async (): Promise<string> =>
    (await admin.listAlerts()).firing.filter(({ rule }) => rule.endsWith('Rack')).map(({ subject }) => subject).join()

  await admin.ensureTopic({ name: 'orders' })
  await admin.ensureTopic({ name: 'single', replicas: 1 })
  t.match(await admin.listTopics(), [{ replicas: 3 }, { replicas: 1 }])
  const resourceName = String((await brokers.status(0)).brokers.find(({ name }) => name === 'b0')!.nodeId)
  const resources = [{ resourceType: 4, resourceName, configurationKeys: ['default.replication.factor'] }]
  t.match(await (await openClient(t, first)).call(describeConfigs, 4, { resources }), {
    results: [{ configs: [{ value: '3' }] }]
  })
  for (let count = 0; count < 16; count++) await sdk.producer().send({ topic: 'orders', value: Buffer.alloc(500_000) })
  t.same((await admin.getPlacement()).exposedPartitions, [], 'two racks cannot do better')

  brokers.raftPorts.push(await freePort())
  await brokers.start(3, undefined, { rack: 'c' })
  await until(async () => await alerts() === 'orders', 'the voters spread by themselves, and the topic does not')
  const pageOf = async ({ address }: typeof first) => await (await fetch(`http://${address}/metrics`)).text()
  await until(async () =>
    (await Promise.all(brokers.running.values().map(pageOf))).join().includes(
      'rack_exposed_partitions{topic="orders"} 1'
    )
  )
  t.match(
    (await run('status')).stdout,
    /would stop 1 partition.*orders.*only one replica: single.*by themselves.*--replicas 3/s
  )
  t.match((await run('rebalance')).stdout, /copies 7\.\d+ ?MiB.*orders.*nothing has changed/s)
  for (const flags of ['--replicas 0', '--throttle 1MB', '--execute --throttle fast', '--cancel --execute']) {
    t.equal((await run(`rebalance ${flags}`)).code, 2, flags)
  }
  await t.rejects(admin.rebalance({ replicas: 5 }), { code: 'INVALID_REPLICATION_FACTOR' })
  await t.rejects(admin.rebalance({ throttle: -1 }), { message: /throttle/ })

  t.match((await run('rebalance --execute --throttle 1000')).stdout, /a rebalance is running.*throttled/)
  t.match(await run('rebalance --wait --wait-timeout 2s'), { stdout: /no further partition/, stderr: /still moving/ })
  t.ok(await admin.cancelRebalance() > 0)
  await until(async () => JSON.parse((await run('status --json')).stdout).reassigning === 0)
  t.match(await admin.getPlacement(), { exposedPartitions: [{ topic: 'orders', rack: 'a' }], rebalance: { left: 0 } })

  t.ok((await admin.rebalance({ execute: true, throttle: 1000 })).bytes >= 8_000_000)
  t.match(await run('rebalance --execute --replicas 3 --throttle 0 --wait'), { code: 0 })
  t.same(await admin.getPlacement(), {
    exposedPartitions: [],
    exposedVoters: null,
    unreplicatedTopics: [],
    rebalance: { total: 0, left: 0, bytesPerSecond: 0 }
  })
  t.same(JSON.parse((await run('rebalance --json')).stdout).moves, [])
  await until(async () => await alerts() === '')

  t.match(await run('rebalance --execute --throttle 1MB'), { code: 0, stderr: /there is nothing to throttle/ })

  await brokers.stop(1)
  // If the controller has missed the broker's last message, it could place the only replica there.
  await until(async () =>
    (await brokers.status(0)).brokers.some(({ name, state }) => name === 'b1' && state !== 'live')
  )
  await admin.ensureTopic({ name: 'waiting', replicas: 1 })
  const reason = /waits? for broker \d \(b1\), which is down/
  t.match(await run('move waiting 0 --to b1'), { code: 0, stderr: reason })
  t.match((await run('move waiting 0 --to b1 --wait --wait-timeout 1ms')).stderr.split('still moving')[1], reason)
  for (const line of ['status', 'rebalance']) t.match((await run(line)).stdout, reason)
  t.match((await admin.getPlacement()).waitingMoves, [{ cause: 'down', count: 1 }])
  t.match(await run('move waiting 0 --cancel --wait'), { code: 0 })
  await brokers.stop(0)
  for (const topic of ['orders', 'single']) await t.resolves(sdk.producer().send({ topic, value: 'without rack a' }))

  await brokers.stop(2)
  const ask = async (line: string): Promise<string> =>
    (await runHere(t, [...line.split(' '), '--broker', brokers.running.get(3)!.address, '--timeout', '3s'])).stderr
  await until(async () => /NOT_CONTROLLER.*cannot reach broker \d at.*marked as down/.test(await ask('cluster status')))
  const unreachable = async () => (await brokers.status(3)).brokers.filter(({ unreachable }) => unreachable)
  await until(async () => (await unreachable()).length === 3, 'the status page marks the stopped brokers')
  // A stall can use up the short timeout before the broker has responded.
  await t.resolves(until(async () => /NOT_CONTROLLER/.test(await ask('topic create late'))))
})
