/** The dialogs that move partitions. They run first, while the cluster has few, and the last ones build on each other. */
import { randomBytes } from 'node:crypto'
import { ClusterAdmin } from '../../../../src/client/admin/cluster-admin.ts'
import { freePort } from '../../../support/ports.ts'
import { until } from '../../../support/until.ts'
import type { Scene } from '../scene.ts'
import type { Case } from './case.ts'

const adminOf = ({ cluster }: Scene): ClusterAdmin => new ClusterAdmin(cluster)
const idsOf = async (scene: Scene): Promise<number[]> =>
  (await adminOf(scene).status()).brokers.toSorted((a, b) => a.name < b.name ? -1 : 1).map(({ nodeId }) => nodeId)
const settle = async (scene: Scene) => await until(async () => (await adminOf(scene).moving()).length === 0)

async function place (scene: Scene, topic: string, ...replicas: number[][]): Promise<void> {
  await adminOf(scene).reassign(replicas.map((replicas, partition) => ({ topic, partition, replicas })), true)
  await settle(scene)
}

/** Creates a topic whose three partitions are all on one broker. */
async function pile (scene: Scene, name: string, id: number): Promise<void> {
  await scene.client.admin().createTopic({ name, partitions: 3, replicas: 1 })
  await place(scene, name, [id], [id], [id])
}

/** Starts a move that the throttle keeps from ending. */
async function crawl (scene: Scene, topic: string, from: number, to: number): Promise<void> {
  await scene.client.admin().createTopic({ name: topic, partitions: 1, replicas: 1 })
  await place(scene, topic, [from])
  for (let sent = 0; sent < 8; sent++) await scene.client.producer().send({ topic, value: randomBytes(900_000) })
  await adminOf(scene).rebalance({ moves: [{ topic, partition: 0, replicas: [to] }], bytesPerSecond: 1000 })
  await until(async () => (await adminOf(scene).moving()).some(move => move.topic === topic))
}

/** Moves a partition of the preview elsewhere, and then expects the next preview to be carried out. */
async function expectPlan (scene: Scene, topic: string, button: string, elsewhere: number): Promise<string[][]> {
  const { tab } = scene
  const planned = async () =>
    (await tab.action.getByRole('row', { name: topic }).allInnerTexts()).map(row => row.trim().split(/\s+/))
  const partition = Number((await planned())[0]![1])
  await adminOf(scene).reassign([{ topic, partition, replicas: [elsewhere] }])
  await settle(scene)
  await tab.confirmChanged(button)
  const moves = await planned()
  await tab.confirm(button)
  await until(async () => (await adminOf(scene).rebalance({})).left === 0)
  const placed = (await adminOf(scene).placed([])).filter(one => one.topic === topic)
  await scene.client.admin().deleteTopic(topic)
  return [moves.map(move => move[3]!), moves.map(move => placed[Number(move[1])]!.replicas.join())]
}

export const cases: readonly Case[] = [{
  dialog: 'topics/topic-actions MovePartition',
  title: 'does not undo a move that it did not show',
  async run (t, scene) {
    const [{ tab }, [a, b, c]] = [scene, await idsOf(scene)]
    await pile(scene, 'moved', a!)
    await tab.open('/ui/topics/moved/partitions', 'Move partition 0')
    await tab.fill({ Brokers: String(c) })
    await tab.previewed()
    await place(scene, 'moved', [b!])
    t.match(await tab.confirmChanged('Move'), new RegExp(`From\\s+${b}`))
    await tab.confirm('Move')
    await settle(scene)
    t.same((await scene.client.admin().getTopicInfo('moved')).partitions[0]!.replicas, [c])
    await scene.client.admin().deleteTopic('moved')
  }
}, {
  dialog: 'topics/topic-actions ChangeLeader',
  title: 'does not replace a leader that it did not show',
  async run (t, scene) {
    const { tab, createTopic } = scene
    const now = async () => (await adminOf(scene).placed([])).find(({ topic }) => topic === 'led')!
    await createTopic('led')
    await until(async () => (await now()).inSync.length === 3)
    await tab.open('/ui/topics/led/partitions', 'Leader of partition 0')
    const { replicas, leader, ...place } = await now()
    const other = replicas.find(id => id !== leader)!
    await adminOf(scene).transferLeader({ ...place, target: replicas, planned: undefined }, other)
    await tab.confirmChanged('Change leader')
    t.equal((await now()).leader, other)
    await tab.action.getByLabel('New leader').selectOption(String(leader))
    await tab.confirm('Change leader')
    await until(async () => (await now()).leader === leader)
  }
}, {
  dialog: 'brokers/placement Rebalance',
  title: 'starts exactly the moves of its preview',
  async run (t, scene) {
    const [a, b] = await idsOf(scene)
    await pile(scene, 'uneven', a!)
    await scene.tab.open('/ui/brokers', 'Rebalance')
    const [planned, placed] = await expectPlan(scene, 'uneven', 'Rebalance', b!)
    t.same(placed, planned)
  }
}, {
  dialog: 'brokers/broker-actions BrokerActions',
  title: 'fills with exactly the moves of its preview',
  async run (t, scene) {
    const [a, b, c] = await idsOf(scene)
    await pile(scene, 'piled', a!)
    await scene.tab.open(`/ui/brokers/${c}`, 'Fill')
    const [planned, placed] = await expectPlan(scene, 'piled', 'Fill', b!)
    t.same(placed, planned)
  }
}, {
  dialog: 'brokers/throttle ChangeThrottle',
  title: 'changes only the throttle, and none that it did not show',
  async run (t, scene) {
    const [{ tab }, [a, b]] = [scene, await idsOf(scene)]
    await pile(scene, 'unbalanced', a!)
    await crawl(scene, 'slow', a!, b!)
    await tab.open(`/ui/brokers/${a}`, 'Change throttle')
    await tab.fill({ Throttle: String(4 / 1024) })
    await adminOf(scene).rebalance({ bytesPerSecond: 2048 })
    t.match(await tab.confirmChanged('Change throttle'), /Current throttle\s+2 KiB/)
    await tab.submit('Change throttle')
    t.equal(await tab.page.getByRole('status').innerText(), 'Moves are throttled to 4 KiB per second.')
    t.has(await adminOf(scene).rebalance({}), { total: 1, left: 1, bytesPerSecond: 4096 })
    await tab.open('/ui/brokers', 'Change throttle')
    await tab.fill({ Throttle: '0' })
    await tab.confirm('Change throttle')
    t.equal(await tab.page.getByRole('status').innerText(), 'Moves are not throttled.')
    await until(async () => (await adminOf(scene).rebalance({})).left === 0)
    t.same((await scene.client.admin().getTopicInfo('slow')).partitions[0]!.replicas, [b], 'the move has gone on')
    for (const topic of ['unbalanced', 'slow']) await scene.client.admin().deleteTopic(topic)
  }
}, {
  dialog: 'brokers/placement CancelRebalance',
  title: 'cancels no moves that it did not count',
  async run (t, scene) {
    const [{ tab }, [a, b]] = [scene, await idsOf(scene)]
    await crawl(scene, 'first-crawl', a!, b!)
    await tab.open('/ui/brokers', 'Cancel rebalance')
    await adminOf(scene).rebalance({ moves: [{ topic: 'led', partition: 0, replicas: await idsOf(scene) }] })
    t.match(await tab.confirmChanged('Cancel rebalance'), 'of 2 moves')
    await tab.confirm('Cancel rebalance')
    await settle(scene)
    await scene.client.admin().deleteTopic('first-crawl')
  }
}, {
  dialog: 'brokers/broker-actions BrokerActions',
  title: 'asks again before it drains a topic that it did not show, and counts the moves that are running',
  async run (t, scene) {
    const { tab, brokers } = scene
    brokers.raftPorts.push(await freePort())
    await brokers.start(3)
    await until(async () => (await adminOf(scene).status()).brokers.filter(({ fenced }) => !fenced).length === 4)
    const [a, , , added] = await idsOf(scene)
    await tab.open(`/ui/brokers/${added}`, 'Drain')
    await crawl(scene, 'crawl', added!, a!)
    t.match(await tab.confirmChanged('Drain'), 'crawl')
    await t.resolves(tab.action.getByText('Moves are throttled to').waitFor(), 'it names the throttle')
    await tab.confirm('Drain')
    t.equal(await tab.page.getByRole('status').innerText(), '1 partition will move.')
  }
}, {
  dialog: 'brokers/broker-list CancelMove',
  title: 'is refused during a drain, and cancels no move that it did not show',
  async run (t, scene) {
    const [{ tab }, [, b, , added]] = [scene, await idsOf(scene)]
    await tab.open('/ui/brokers', 'Cancel the move of crawl 0')
    await t.resolves(tab.page.getByText('Moves are throttled to').waitFor())
    t.match(await tab.page.locator('tr', { hasText: 'crawl' }).innerText(), /\d+ %/, 'its progress')
    await t.rejects(tab.confirm('Cancel move'), /stop the drain first/)
    await adminOf(scene).drain(added!, false)
    await adminOf(scene).reassign([{ topic: 'crawl', partition: 0, replicas: [b!] }])
    t.match(await tab.confirmChanged('Cancel move'), new RegExp(`To\\s+${b}`))
    await tab.confirm('Cancel move')
    await settle(scene)
    t.same((await scene.client.admin().getTopicInfo('crawl')).partitions[0]!.replicas, [added])
    await scene.client.admin().deleteTopic('crawl')
  }
}, {
  dialog: 'brokers/broker-actions BrokerActions',
  title: 'stops a drain that is stopped already, after it has shown its end',
  async run (t, scene) {
    const [{ tab }, id] = [scene, (await idsOf(scene))[3]!]
    await adminOf(scene).drain(id, true)
    await tab.open(`/ui/brokers/${id}`, 'Stop draining')
    await tab.page.getByText('drained', { exact: true }).waitFor()
    await adminOf(scene).drain(id, false)
    await tab.confirm('Stop draining')
    t.notOk((await adminOf(scene).status()).brokers.some(({ draining }) => draining))
  }
}, {
  dialog: 'brokers/broker-actions BrokerActions',
  title: 'removes no broker that has got replicas again',
  async run (t, scene) {
    const [{ tab, brokers }, id] = [scene, (await idsOf(scene))[3]!]
    await adminOf(scene).drain(id, true)
    await tab.open(`/ui/brokers/${id}`, 'Remove')
    await adminOf(scene).drain(id, false)
    await pile(scene, 'late', id)
    tab.expectError(/status of 400 .*\/brokers\/\d+$/)
    await t.rejects(tab.confirm('Remove'), /Failed/)
    await scene.client.admin().deleteTopic('late')
    await adminOf(scene).drain(id, true)
    await brokers.stop(3)
    await until(async () => (await adminOf(scene).status()).brokers.some(({ fenced }) => fenced))
    await tab.confirm('Remove')
    t.equal((await idsOf(scene)).length, 3)
  }
}]
