/** The alerts of a cluster, its merged history, and their HTTP routes. */
import t from 'tap'
import { RingMQ } from '../../../src/index.ts'
import { orderedSlots } from '../../../src/protocol/apis/ordered-slots.ts'
import { groupPartition } from '../../../src/protocol/domain/group-partition.ts'
import { groupsTopic } from '../../../src/protocol/domain/internal-topics.ts'
import { runHere } from '../../cli/in-process.ts'
import { Brokers } from '../../support/brokers.ts'
import { openClient } from '../kit.ts'
import { send } from '../../console/http-kit.ts'
import { poll, until } from '../../support/until.ts'
import { Receiver } from './receiver.ts'

t.test('the alerts about tubes and quotas outlast a change of leader, and end with their causes', async t => {
  const receiver = await Receiver.open(t)
  const brokers = await Brokers.three(t, {
    runsHere: true,
    ...receiver.options,
    alertsJobWaitMs: 2000,
    httpConsole: 'auto'
  })
  const sdk = new RingMQ({ brokers: [...brokers.running.values()].map(({ address }) => address), timeout: '1m' })
  t.teardown(async () => await sdk.close())
  const queue = sdk.jobs()
  const ids = [await queue.put('waits', 'x'), await queue.put('fails', 'x')]
  await queue.bury((await queue.reserve('fails'))!)
  // One alert counts the tubes beyond the first hundred.
  for (let index = 0; index < 110; index++) {
    ids.push(await queue.put(`many-${index}`, 'x'))
    await queue.bury((await queue.reserve(`many-${index}`))!)
  }
  await sdk.admin().setPrefixQuota('fails', { jobs: 1 })
  const rules = ['JobsWaiting', 'JobsBuried', 'LimitNear']
  for (const rule of rules) await receiver.sees('firing', rule)

  await until(
    () => receiver.alerts('JobsBuried').some(({ labels }) => labels['tube'] === undefined),
    'the rest is counted'
  )

  const pageOf = async (index: number): Promise<string> =>
    (await send(brokers.running.get(index)!.address, '/metrics')).text
  const leader = await poll(
    async () => (await Promise.all([0, 1, 2].map(pageOf))).findIndex(page => page.includes('ringmq_tube_buried{')),
    index => index >= 0
  )
  await brokers.stop(leader)
  await until(() => receiver.alerts('JobsWaiting').length > 1, 'the next leader sends the alert')
  await brokers.start(leader)
  const startedMs = Date.now()
  await until(async () => {
    const { json } = await send(
      brokers.running.get(leader)!.address,
      '/api/v1/history?series=tube.buried&byBroker=true'
    )
    const at = json.times?.findLastIndex((ms: number) => ms > startedMs)
    return json.series?.filter(({ values }: any) => values[at] === 1).length > 1
  }, 'both leaders see the tube')
  t.same(rules.flatMap(rule => receiver.alerts(rule)).filter(({ status }) => status === 'resolved'), [])
  t.equal(new Set(receiver.alerts('LimitNear').map(({ fingerprint }) => fingerprint)).size, 1, 'it is one alert')
  for (const id of ids) await queue.delete(id)
  for (const rule of rules) await receiver.sees('resolved', rule)
  await until(async () => !(await sdk.admin().listAlerts()).firing.some(({ resource }) => resource === 'tube'))
})

t.test("a group's alert outlasts a change of coordinator, and ends with its cause", async t => {
  const receiver = await Receiver.open(t)
  const brokers = await Brokers.three(t, {
    runsHere: true,
    ...receiver.options,
    alertsLagForMs: 3000,
    alertsLagAgeMs: 1000,
    httpConsole: 'auto'
  })
  const addresses = [...brokers.running.values()].map(({ address }) => address)
  await using sdk = new RingMQ({ brokers: addresses, timeout: '1m' })
  await sdk.admin().createTopic({ name: 'orders', partitions: 1, replicas: 3 })
  const reset = async (to: string) => {
    const line = `group reset-offsets --group slow --topic orders --to-${to} --execute --broker ${addresses.join()}`
    await runHere(t, line.split(' '))
  }
  await reset('earliest')
  let isSending = true
  const sending = until(async () => await sdk.producer().send({ topic: 'orders', value: 'x' }) && !isSending)
  await receiver.sees('firing', 'GroupLagRising')

  const partition = groupPartition('slow', groupsTopic.partitions)
  const { leader } = (await sdk.admin().getTopicInfo(groupsTopic.name)).partitions[partition]!
  const { name } = (await brokers.status(0)).brokers.find(({ nodeId }) => nodeId === leader)!
  const index = Number(name.slice(1))
  await brokers.stop(index)
  await until(() => receiver.alerts('GroupLagRising').length > 1, 'the next coordinator sends the alert')
  await brokers.start(index)
  await until(() => receiver.alerts('GroupLagRising').length > 2, 'the former coordinator has judged it again')
  t.same(receiver.alerts('GroupLagRising').map(({ status }) => status), ['firing', 'firing', 'firing'])
  isSending = false
  await sending
  await reset('latest')
  await until(async () => !(await sdk.admin().listAlerts()).firing.some(({ resource }) => resource === 'group'))
})

t.test('three brokers', async t => {
  const receiver = await Receiver.open(t)
  const brokers = await Brokers.three(t, {
    runsHere: true,
    ...receiver.options,
    monitorIntervalMs: 250,
    alertsBrokerForMs: 0,
    brokerSessionMs: 4000,
    replicaLagMsMax: 1000,
    httpConsole: 'auto'
  })
  const controller = async (): Promise<number> => {
    const { controller, brokers: all } = await brokers.status([...brokers.running.keys()][0]!)
    return Number(all.find(({ nodeId }) => nodeId === controller)?.name.at(-1))
  }
  const first = await controller()
  const [down, other] = [0, 1, 2].filter(index => index !== first) as [number, number]
  const { address } = brokers.running.get(other)!
  const sdk = new RingMQ({ brokers: address, timeout: '1m' })
  await sdk.admin().createTopic({ name: 'copied', partitions: 3, replicas: 3 })
  await sdk.admin().createTopic({ name: 'single', partitions: 3, replicas: 1 })
  for (const partition of [0, 1, 2]) await sdk.producer().send({ topic: 'copied', partition, value: 'x' })
  await sdk.close()
  const get = async (path: string): Promise<any> => (await send(address, `/api/v1/${path}`)).json

  const sizes = 'history?series=topic.logBytes&key=copied&range=now'
  await until(async () => {
    const each = (await get(`${sizes}&byBroker=true`)).series?.map(({ values }: any) => values[0])
    return each?.length === 3 && each.every(Boolean) &&
      (await get(sizes)).series?.[0]?.values[0] > 2 * Math.max(...each)
  }, 'sizes are summed over the brokers')
  const { times, series: [cpu] } = await get('history?series=broker.cpu')
  t.same([times.length, cpu.values.length, times[1] - times[0], cpu.unit], [360, 360, 250, 'ratio'])
  t.type(cpu.values.findLast(Boolean), 'number')

  const body = { rule: 'DiskFull', duration: '1h', comment: '<b>' }
  const { json: silence } = await send(address, '/api/v1/alerts/silences', { method: 'POST', body })
  t.match(silence, { rule: 'DiskFull', comment: '<b>', endsAtMs: silence.startsAtMs + 3_600_000 })
  const { json: tested } = await send(address, '/api/v1/alerts/test', { method: 'POST', body: {} })
  t.same(tested.webhooks.map(({ broker, error }: any) => `${broker} ${error}`).sort(), [
    'b0 null',
    'b1 null',
    'b2 null'
  ])

  const ids = new Map((await brokers.status(other)).brokers.map(({ name, nodeId }) => [name, nodeId]))
  const memoryOf = async (index: number): Promise<any> =>
    await get(`history?series=broker.memory&broker=${ids.get(`b${index}`)}`)

  await brokers.stop(down)
  const stoppedMs = Date.now()
  const name = { broker: `b${down}` }
  const fired = await receiver.sees('firing', 'BrokerDown', name)
  await receiver.sees('firing', 'UnderReplicated', name)
  await receiver.sees('firing', 'OfflinePartitions')
  // The next controller can resolve the alert only if one of its own samples has shown the broker as down.
  await until(async () => (await brokers.status(other)).brokers.some(({ state }) => state === 'fenced'))
  const fencedMs = Date.now()
  await until(async () => (await memoryOf(other)).times?.at(-1) > fencedMs + 250)
  const listed = await get('alerts')
  t.equal(listed.firing.filter(({ rule }: any) => rule === 'BrokerDown').length, 1)
  t.match(listed, { silences: [silence], incomplete: [{ code: 'BROKER_NOT_AVAILABLE' }] })

  // Without the controller, no majority is left.
  await brokers.stop(first)
  const survivor = { broker: `b${other}` }
  const alone = await receiver.sees('firing', 'NoController', survivor)
  t.match(alone, { annotations: { summary: new RegExp(`cannot reach .*b${down}`) } })
  const client = await openClient(t, brokers.running.get(other)!)
  await client.call(orderedSlots, 0, { name: 'copied', slots: [1] })
  await receiver.sees('resolved', 'RoutingFailures', survivor)
  t.ok((await get('history?series=broker.cpu')).series[0].values.some(Boolean), 'the history needs no majority')
  const states = (): string[] =>
    receiver.alerts('BrokerDown').filter(({ fingerprint }) => fingerprint === fired.fingerprint).map(one => one.status)
  const sentBefore = states().length
  t.equal(states().at(-1), 'firing', 'the loss of the controller resolves nothing')

  // The broker that sent the alert stays away, so the resolution must come from another.
  const startingMs = Date.now()
  await brokers.start(down)
  await receiver.sees('resolved', 'NoController', survivor)
  await receiver.sees('firing', 'BrokerDown', { broker: `b${first}` })
  await receiver.sees('resolved', 'BrokerDown', name)
  t.ok(states().length <= sentBefore + 4, 'a new controller does not keep repeating the alert')
  await brokers.start(first)
  for (const rule of ['UnderReplicated', 'OfflinePartitions']) await receiver.sees('resolved', rule)
  await until(async () => (await get('alerts')).firing?.length === 0)

  const memory = await memoryOf(down)
  const sampledMs: number[] = memory.times.filter((_: number, at: number) => memory.series[0].values[at] !== null)
  t.same(sampledMs.filter(ms => ms > stoppedMs + 250 && ms < startingMs), [], 'the downtime is a gap')
  t.ok(sampledMs.at(-1)! > startingMs)
  t.equal((await send(address, `/api/v1/alerts/silences/${silence.id}`, { method: 'DELETE' })).status, 204)
  t.equal((await send(address, `/api/v1/alerts/silences/${silence.id}`, { method: 'DELETE' })).status, 404)
})
