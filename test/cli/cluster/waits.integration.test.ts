/** Commands that wait, on real brokers, while another operator changes what they wait for. */
import t from 'tap'
import { movesMax } from '../../../src/actors/controller/active/move-limiter.ts'
import { ClusterAdmin } from '../../../src/client/admin/cluster-admin.ts'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import { parseAddress } from '../../../src/base/address.ts'
import { RingMQ } from '../../../src/index.ts'
import { Brokers } from '../../support/brokers.ts'
import { apiOf, okOf } from '../../console/api/kit.ts'
import { freePort } from '../../support/ports.ts'
import { until } from '../../support/until.ts'
import { runHere } from '../in-process.ts'

t.test('a wait ends with what has happened', async t => {
  const brokers = await Brokers.three(t, { logFlush: 'os', brokerSessionMs: 10_000, httpConsole: 'on' })
  brokers.raftPorts.push(await freePort())
  await brokers.start(3)
  const { address } = brokers.running.get(2)!
  const run = async (line: string) =>
    await runHere(t, ['cluster', ...line.split(' '), '--broker', address, '--timeout', '1m'])
  const sdk = new RingMQ({ brokers: address, timeout: '1m' })
  const cluster = new Cluster({ brokers: [parseAddress(address)!], timeoutMs: 60_000 })
  t.teardown(async () => {
    cluster.close()
    await sdk.close()
  })
  const other = new ClusterAdmin(cluster)
  const ids = new Map((await other.status()).brokers.map(({ name, nodeId }) => [name, nodeId]))
  const [a, b, c, down] = ['b0', 'b1', 'b2', 'b3'].map(name => ids.get(name)!) as [number, number, number, number]
  await brokers.stop(3)
  await until(async () => (await other.status()).brokers.some(({ nodeId, fenced }) => nodeId === down && fenced))

  const orders = { topic: 'orders', partition: 0 }
  const isMoving = async (): Promise<boolean> => (await other.moving()).length > 0
  const reset = async (): Promise<void> => {
    await sdk.admin().ensureTopic({ name: 'orders', partitions: 1, replicas: 2 })
    await other.reassign([{ ...orders, replicas: [a, b] }])
    await until(async () => (await other.status()).reassigning === 0)
  }
  /** A move to the broker that is down never ends by itself. */
  const during = async (line: string, interfere: () => Promise<unknown>, hasBegun = isMoving) => {
    const waiting = run(line)
    await until(hasBegun)
    await interfere()
    return await waiting
  }
  const move = `move orders 0 --to ${a},${b},${down} --wait --wait-timeout 2m`
  const plan = async () => await other.rebalance({ moves: [{ ...orders, replicas: [a, b, down] }] })

  await reset()
  t.match(await during(move, async () => await other.reassign([{ ...orders, replicas: null }])), {
    code: 7,
    stderr: new RegExp(`1 of 1 partition did not arrive.*orders/0 (is on|goes to) ${a} ${b} instead of`)
  }, 'cancelled')
  await reset()
  t.match(
    await during(move, async () => await other.reassign([{ ...orders, replicas: [a, c] }])),
    { code: 7, stderr: new RegExp(`${a} ${c} instead of`) },
    'replaced'
  )
  await reset()
  t.match(
    await during(move, async () => {
      await sdk.admin().deleteTopic('orders')
      await sdk.admin().createTopic({ name: 'orders', partitions: 1, replicas: 2 })
    }),
    { code: 4, stderr: /topic orders was deleted meanwhile/ }
  )

  await reset()
  await other.reassign([{ ...orders, replicas: [a, b, down] }], true)
  t.match(await run(move.replace('2m', '1ms')), { code: 6, stdout: /is moving to .* already/ }, 'a repeated move')
  t.match(await run(`drain ${a} --dry-run`), { code: 7, stderr: /only 2 other brokers are up/ })
  t.match(await run('move orders 0 --cancel --wait'), { code: 0, stdout: new RegExp(`is on ${a} ${b}\n$`) })
  t.notOk(await isMoving())

  // So many moves wait for the broker that is down that the last one does not start.
  await sdk.admin().createTopic({ name: 'wide', partitions: movesMax + 1, replicas: 1 })
  await other.reassign(
    Array.from({ length: movesMax + 1 }, (_, partition) => ({ topic: 'wide', partition, replicas: [down] }))
  )
  t.match(await run(`transfer-leader wide ${movesMax} --to ${down}`), { code: 7, stderr: /cannot lead/ })
  await sdk.admin().deleteTopic('wide')

  for (const line of [`move orders 0 --to ${a},${b}`, `transfer-leader orders 0 --to ${a}`]) {
    await plan()
    t.match(await run(line), { code: 0 })
    t.match(await other.rebalance({}), { left: 0 }, `${line} ends the planned move`)
  }
  for (
    const [request, body] of [
      ['PUT /moves/orders/0', { to: [a, b] }],
      ['PUT /topics/orders/partitions/0/leader', { broker: a }]
    ] as const
  ) {
    await plan()
    await okOf(apiOf(address))(request, body)
    t.match(await other.rebalance({}), { left: 0 }, `${request} ends the planned move`)
  }

  for (
    const drop of [async () => await other.rebalance({ cancels: true }), async () => await other.drain(down, true)]
  ) {
    await plan()
    const [reads, { rebalance }] = [{ hasPlan: false }, ClusterAdmin.prototype]
    // The command asks for the progress once it has read the plan.
    const asked = t.capture(ClusterAdmin.prototype, 'rebalance', async function (this: ClusterAdmin, request: object) {
      reads.hasPlan ||= Object.keys(request).length === 0
      return await rebalance.call(this, request)
    })
    t.match(await during('rebalance --wait', drop, async () => reads.hasPlan), { code: 7, stderr: /did not arrive/ })
    asked.restore()
  }

  await other.drain(down, false)
  await other.reassign([{ ...orders, replicas: [down, b] }], true)
  const isDraining = async () => (await other.status()).brokers.some(({ draining }) => draining)
  t.match(
    await during(`drain ${a} --wait`, async () => await other.drain(a, false), isDraining),
    { code: 7, stderr: /the drain of broker .* was undone/ }
  )
  t.notOk(await isDraining())

  await reset()
  await cluster.brokers()
  t.match(
    await during(move, async () => {
      await brokers.stop(2)
      await brokers.start(3)
    }),
    { code: 0, stdout: /moved 1 partition\n$/ },
    'the broker that the command was given has stopped'
  )
})
