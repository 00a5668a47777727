/**
 * A cluster whose consumer groups were in memory is raised to the level that keeps them in a log, while clients work:
 * no offset is lost.
 */
import t from 'tap'
import { groupsTopic } from '../../../src/protocol/domain/internal-topics.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { Cluster } from '../../support/cluster.ts'
import { ClusterClient, type Metadata } from '../../support/cluster-client.ts'
import { committedOffsets, commitOffset } from './group-offsets.ts'
import { until } from '../../support/until.ts'
import { openNetwork } from '../../support/network.ts'

const topic = 'orders'
const groups = Array.from({ length: 40 }, (_, index) => `group-${index}`)
const firstLevel = new URL('first-level.ts', import.meta.url).href
const network = await openNetwork('plain', 3)
/**
 * Brokers get their numbers by their addresses: the first has the groups in memory, the last keeps all from the next
 * level.
 */
const [holder, , last] = network.places.map((_, index) => index).sort((a, b) =>
  network.places[a]!.raftAddress < network.places[b]!.raftAddress ? -1 : 1
) as [number, number, number]
let isRaised = false

const cluster = await Cluster.start({
  network,
  folder: await temporaryFolder(t),
  flags: ['--threads', '1', '--log-flush', 'os'],
  each: broker =>
    broker === last && !isRaised
      ? { env: { NODE_OPTIONS: `${process.env.NODE_OPTIONS ?? ''} --import ${firstLevel}` } }
      : {}
})
t.teardown(async () => await cluster.close())
const client = new ClusterClient({ addresses: cluster.addresses, answerMs: 10_000 })
t.teardown(async () => await client.close())

async function committed (groupId: string): Promise<number> {
  return (await committedOffsets(client, groupId, topic, [0])).get(0)!
}

t.test('each group finds what it committed last, before, during and after', async t => {
  await client.createTopic(topic, 1, 3)
  await cluster.isHealthy(topic, 120_000)
  const offsets = new Map<string, number>()
  const wrong: string[] = []
  let next = 1
  const work = async (groupId: string): Promise<void> => {
    const found = await committed(groupId)
    if (found !== (offsets.get(groupId) ?? -1)) wrong.push(`${groupId} has ${found}, not ${offsets.get(groupId)}`)
    await commitOffset(client, groupId, topic, 0, next)
    offsets.set(groupId, next++)
  }
  for (const groupId of groups) await work(groupId)
  const logged = async (): Promise<boolean> => {
    let views: Metadata[] = []
    await until(async () => (views = await cluster.views(null)).length > 0, 'a broker responds')
    return views[0]!.topics.some(({ name, partitions }) =>
      name === groupsTopic.name && partitions.every(({ isrNodes }) => isrNodes.length === 3)
    )
  }
  t.notOk(await logged())
  await cluster.stop(last)
  isRaised = true
  await cluster.start(last)
  for (let at = 0; !await logged(); at++) await work(groups[at % groups.length]!)
  for (const groupId of groups) await work(groupId)
  t.same(wrong, [])
  await cluster.kill(holder)
  for (const groupId of groups) await work(groupId)
  t.same(wrong, [])
})
