/** What the last of three brokers reports. */
import t from 'tap'
import { exitCode } from '../../../src/cli/failure.ts'
import { RingMQ } from '../../../src/index.ts'
import { metadata } from '../../../src/protocol/apis/metadata.ts'
import { openClient } from '../../broker/kit.ts'
import { Brokers } from '../../support/brokers.ts'
import { eventually, until } from '../../support/until.ts'
import { runHere } from '../in-process.ts'

t.test('without a majority, no stopped broker leads, and commands say what is unknown', async t => {
  const brokers = await Brokers.three(t, {
    runsHere: true,
    logFlush: 'os',
    brokerSessionMs: 60_000,
    monitorIntervalMs: 10_000,
    httpConsole: 'auto'
  })
  const last = brokers.running.get(0)!
  const { nodeId } = (await brokers.status(0)).brokers.find(({ name }) => name === 'b0')!
  const sdk = new RingMQ({ brokers: last.address, timeout: '1m' })
  await sdk.admin().ensureTopic({ name: 'orders', partitions: 3, replicas: 1 })
  await sdk.close()
  const client = await openClient(t, last)
  const leaders = async (): Promise<number[]> => {
    const { topics } = await client.call(metadata, 9, { topics: [{ name: 'orders' }] })
    return topics[0]!.partitions.map(({ leaderId }) => leaderId).sort((a, b) => a - b)
  }
  let before: number[] = []
  await until(async () => !(before = await leaders()).includes(-1), 'each partition has a leader')
  const [kept, lost] = [before.filter(id => id === nodeId), before.filter(id => id !== nodeId).map(() => -1)]
  // After the second stop, no controller is left to fence that broker.
  await brokers.stop(1)
  await brokers.stop(2)
  await until(async () => (await brokers.status(0)).controller === null)
  await t.resolves(until(async () => (await leaders()).join() === [...lost, ...kept].join()))
  const page = await (await fetch(`http://${last.address}/metrics`)).text()
  t.ok(Number(/^ringmq_offline_partitions (\d+)/m.exec(page)![1]) >= lost.length, 'the metric counts them')

  const run = async (line: string) =>
    await runHere(t, [...line.split(' '), '--broker', last.address, '--timeout', '3s'])
  let status = { code: 0, stdout: '' }
  // A stall can use up the short timeout before the broker has responded.
  await until(async () => (status = await run('cluster status --json')).stdout.includes('"leaderlessPartitions": '))
  t.equal(status.code, exitCode.timedOut)
  const view = JSON.parse(status.stdout)
  t.match(view, { controller: null, error: { code: 'NOT_CONTROLLER' } })
  t.same(view.brokers.map(({ state }: { state: string }) => state === 'up'), [1, 2, 3].map(id => id === nodeId))
  t.equal(view.leaderlessPartitions.filter(({ topic }: { topic: string }) => topic === 'orders').length, lost.length)
  t.ok(view.unknown.includes('quorum'))
  const table = /^no active controller; \d+ of \d+ partitions without a leader[^]* up\b/
  await t.resolves(until(async () => table.test((await run('cluster status')).stdout)), 'the status has a table')
  t.match(await run('alerts list'), {
    stdout: 'on the brokers that have responded',
    stderr: 'neither fire nor resolve'
  })
  t.match(await run('top --once'), { stdout: /^RingMQ +at least: [^]*\(none seen\)/ })
  const { topics } = await client.call(metadata, 9, { topics: [{ name: 'orders' }] })
  t.equal(topics[0]!.partitions.flatMap(({ offlineReplicas }) => offlineReplicas).length, lost.length)
  const hint = /the list needs every partition, but .* a majority of the brokers may be down/
  await t.resolves(until(async () => hint.test((await run('schedule list')).stderr)), 'schedule list')
  for (const line of ['topic list', 'topic describe orders']) {
    await t.resolves(until(async () => (await run(line)).stderr.includes('only the last known state')), line)
  }
  const api = async (path: string) => await (await fetch(`http://${last.address}/api/v1/${path}`)).json()
  const isVoter = true
  await eventually(t, async () => await api('brokers'), { items: [{ isVoter }, { isVoter }, { isVoter }] })
  await eventually(t, async () => await api('cluster/placement'), { unreplicatedTopics: ['orders'] })

  // The new controller marks the third broker as down only after a whole session.
  await brokers.start(1)
  await until(async () => (status = await run('cluster status --json')).code === 0)
  const { brokers: listed, quorum } = JSON.parse(status.stdout)
  const away = listed.find(({ name }: { name: string }) => name === 'b2')
  t.match(away, { state: /^(unreachable|down)/, silentMs: -1 })
  t.match(quorum.voters.find(({ nodeId }: { nodeId: number }) => nodeId === away.nodeId), { endOffset: -1, lag: null })
})

t.test('one partition of a topic has lost its only replica', async t => {
  const brokers = await Brokers.three(t, { runsHere: true, logFlush: 'os' })
  const { address } = brokers.running.get(0)!
  const run = async (line: string, timeout = '1m') =>
    await runHere(t, [...line.split(' '), '--broker', address, '--timeout', timeout])
  await using sdk = new RingMQ({ brokers: address, timeout: '1m' })
  await sdk.admin().ensureTopic({ name: 'solo', partitions: 3, replicas: 1 })
  const { nodeId } = (await brokers.status(0)).brokers.find(({ name }) => name === 'b2')!
  const client = await openClient(t, brokers.running.get(0)!)
  const partitions = async () => (await client.call(metadata, 9, { topics: [{ name: 'solo' }] })).topics[0]!.partitions
  await until(async () => (await partitions()).length === 3)
  const lost = (await partitions()).find(({ replicaNodes }) => replicaNodes.includes(nodeId))!.index
  await brokers.stop(2)
  await until(async () => (await partitions()).some(({ index, leaderId }) => index === lost && leaderId < 0))

  t.match(await run(`produce solo hi --partition ${(lost + 1) % 3}`), { code: 0, stdout: /^produced 1 message/ })
  for (const line of ['produce solo hi', 'consume solo', `produce solo hi --partition ${lost}`]) {
    const namesIt = async () => (await run(line, '500ms')).stderr.includes(`partition ${lost} has no leader`)
    await t.resolves(until(namesIt), line)
  }

  await brokers.start(2, 'empty')
  const note = 'no move can repair it'
  await until(async () => (await run('cluster status')).stderr.includes(note), 'the status notes the loss')
  t.match(await run('cluster rebalance --replicas 3'), { code: 0, stderr: note })
})
