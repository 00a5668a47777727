/**
 * Consumer groups of all clients at once, on clusters whose brokers die, move and are upgraded while the groups read
 * and commit. All groups live in one partition of `__consumer_offsets`, so that each fault meets all of them.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { checkOut } from '../../../support/earlier-commit.ts'
import { groupPartition } from '../../../../src/protocol/domain/group-partition.ts'
import { groupsTopic } from '../../../../src/protocol/domain/internal-topics.ts'
import { ClusterAdmin } from '../../../../src/client/admin/cluster-admin.ts'
import { Cluster as AdminConnection } from '../../../../src/client/cluster/cluster.ts'
import { Cluster, type ClusterOptions } from '../../../support/cluster.ts'
import { ClusterClient } from '../../../support/cluster-client.ts'
import { openNetwork } from '../../../support/network.ts'
import { openRelease } from '../../../trials/last-release.ts'
import { applies } from '../checks.ts'
import type { Client } from '../client.ts'
import type { Results } from '../results.ts'
import { Commits } from './commits.ts'
import { Feed } from './feed.ts'
import { upgradeOneBroker } from './one-broker.ts'
import { WatchedGroup } from './watched-group.ts'

const topic = 'orders'
const partitions = 4
/** Of `__consumer_offsets`. */
const home = 0
const healthyMsMax = 240_000
/** The commit of 0.1.0. */
const firstRelease = '05fa0a4'

/** A cluster at work. `step` does something to it and then looks at all groups that have come through so far. */
interface Scene {
  readonly cluster: Cluster
  readonly step: (what: string, change: () => Promise<unknown>) => Promise<void>
}

interface Play extends Pick<ClusterOptions, 'each'> {
  readonly name: string
  /** On empty folders. */
  readonly start: (cluster: Cluster) => Promise<void>
  readonly run: (scene: Scene) => Promise<void>
}

export async function failover (results: Results, clients: readonly Client[]): Promise<void> {
  for (const play of [brokersDie, oneBecomesThree()]) await performPlay(play, results, clients)
}

/** One broker of the first release, and a cluster of the last one. */
export async function upgrade (results: Results, clients: readonly Client[]): Promise<void> {
  const root = checkOut(firstRelease)
  await results.run('a broker of 0.1.0 is upgraded, and does not go back', async () => await upgradeOneBroker(root))
  await performPlay(lastReleaseIsUpgraded(), results, clients)
}

async function performPlay (play: Play, results: Results, clients: readonly Client[]): Promise<void> {
  const members = clients.filter(client => client.join !== undefined && applies('failover', client))
  await results.run(play.name, async () => await perform(play, results, members))
}

const brokersDie: Play = {
  name: 'brokers die and come back',
  start: allBrokers,
  async run ({ cluster, step }) {
    // At first it has as many replicas as brokers had come by then.
    await cluster.isHealthy(groupsTopic.name, healthyMsMax)
    let killed = 0
    await step('kill -9 of the coordinator', async () => {
      killed = await coordinator(cluster)
      await cluster.kill(killed)
    })
    await step('it is back', async () => await cluster.start(killed))
    await step('another broker becomes the coordinator', async () => {
      await cluster.isHealthy(groupsTopic.name, healthyMsMax)
      await moveCoordinator(cluster)
    })
    await step('a rolling restart', async () => {
      for (const { index } of cluster.nodes) {
        await cluster.stop(index)
        await cluster.start(index)
        await cluster.isHealthy(groupsTopic.name, healthyMsMax)
      }
    })
    await step('kill -9 of all brokers', async () => {
      await Promise.all(cluster.nodes.map(async ({ index }) => await cluster.kill(index)))
      await cluster.repair()
    })
  }
}

/** As docs/operations/upgrade.md says. */
function lastReleaseIsUpgraded (): Play {
  const [{ root }, isOld] = [openRelease(), new Set([0, 1, 2])]
  return {
    name: 'a cluster of the last release is upgraded',
    each: broker => isOld.has(broker) ? { root } : {},
    start: allBrokers,
    async run ({ cluster, step }) {
      await cluster.isHealthy(groupsTopic.name, healthyMsMax)
      for (const { index } of cluster.nodes) {
        await step(`${index + 1} of 3 brokers are upgraded`, async () => {
          await cluster.stop(index)
          isOld.delete(index)
          await cluster.start(index)
          for (const name of [topic, groupsTopic.name]) await cluster.isHealthy(name, healthyMsMax)
        })
      }
      await step('kill -9 of the coordinator after that', async () => await cluster.kill(await coordinator(cluster)))
    }
  }
}

function oneBecomesThree (): Play {
  let isAlone = true
  return {
    name: 'a broker alone becomes a cluster, and dies',
    each: broker => ({ knows: broker > 0 ? [0, 1, 2] : isAlone ? [] : [0] }),
    start: async cluster => await cluster.start(0),
    async run ({ cluster, step }) {
      await step('it gets two others', async () => {
        await cluster.stop(0)
        isAlone = false
        for (const { index } of cluster.nodes) await cluster.start(index)
        await cluster.isWhole()
        const places = Array.from({ length: partitions }, (_, partition) => ({ topic, partition }))
        const first =
          (await cluster.check([])).brokers.find(({ port }) => port === cluster.nodes[0]!.place.clientPort)!.nodeId
        await asAdmin(cluster, async admin => {
          const others = (await admin.status()).brokers.map(({ nodeId }) => nodeId).filter(id => id !== first)
          await admin.reassign(places.map(place => ({ ...place, replicas: [...others, first] })), true)
        })
        await cluster.isHealthy(topic, healthyMsMax)
        await cluster.isHealthy(groupsTopic.name, healthyMsMax)
        // Clients ask for the brokers every five minutes, or when another one leads. Some know no others than those of
        // the last answer.
        await asAdmin(cluster, async admin => {
          for (const place of places) await admin.electPreferred(place)
        })
      })
      await step('kill -9 of the first broker', async () => await cluster.kill(0))
    }
  }
}

async function allBrokers (cluster: Cluster): Promise<void> {
  await Promise.all(cluster.nodes.map(async ({ index }) => await cluster.start(index)))
  await cluster.isWhole(healthyMsMax)
}

/** @throws when the cluster is not as it should be; how the groups are is said in lines of their own */
async function perform ({ each, start, run }: Play, results: Results, clients: readonly Client[]): Promise<void> {
  const folder = await mkdtemp(join(tmpdir(), 'ringmq-failover-'))
  const cluster = await Cluster.prepare({
    ...each === undefined ? {} : { each },
    network: await openNetwork('plain', 3),
    folder,
    flags: ['--threads', '1']
  })
  const brokers = new ClusterClient({ addresses: cluster.addresses, answerMs: 10_000 })
  let feed: Feed | undefined
  let commits: Commits | undefined
  const groups = new Set<WatchedGroup>()
  const step = async (what: string, change: () => Promise<unknown>): Promise<void> => {
    await change()
    const written = await feed!.goesOn()
    await results.run(`${what}: commits without members`, async () => await commits!.goOn())
    await Promise.all([...groups].map(async group => {
      const isWell = await results.run(`${what}: ${group.client.name}`, async () => {
        await group.findsCommits(brokers)
        await group.goesOn(written, brokers)
        await group.findsCommits(brokers)
      })
      if (isWell) return
      groups.delete(group)
      await group.leave()
    }))
  }
  try {
    await start(cluster)
    await brokers.createTopic(topic, partitions, cluster.running.length)
    feed = new Feed(brokers, topic, partitions)
    commits = new Commits(brokers, topic)
    await step('all join', async () => {
      const target = { broker: cluster.addresses.join(), topic }
      for (
        const group of await Promise.all(
          clients.map(async client => await WatchedGroup.join(client, target, groupAtHome(client.name), partitions))
        )
      ) groups.add(group)
    })
    await run({ cluster, step })
  } catch (error) {
    throw cluster.withLogs(error)
  } finally {
    await Promise.all([...groups].map(async group => await group.leave()))
    await brokers.close()
    await feed?.stop()
    await commits?.stop()
    await cluster.close()
    await rm(folder, { recursive: true, force: true })
  }
}

/** The id of a group that lives in the partition of all. */
function groupAtHome (name: string): string {
  for (let number = 0;; number++) {
    const id = `${name}-${number}`
    if (groupPartition(id, groupsTopic.partitions) === home) return id
  }
}

/** Index of the broker that coordinates all groups. */
async function coordinator (cluster: Cluster): Promise<number> {
  let found: number | undefined
  await cluster.eventually('the groups have a coordinator', healthyMsMax, async () => {
    found = await cluster.leaderOf(groupsTopic.name, home)
    return found !== undefined
  })
  return found!
}

async function moveCoordinator (cluster: Cluster): Promise<void> {
  const before = await coordinator(cluster)
  let next: number | undefined
  await asAdmin(cluster, async admin => {
    const place = (await admin.placed([])).find(({ topic, partition }) =>
      topic === groupsTopic.name && partition === home
    )!
    next ??= place.replicas.find(id => id !== place.leader)!
    await admin.reassign([{
      topic: place.topic,
      partition: home,
      replicas: [next!, ...place.replicas.filter(id => id !== next)]
    }])
    await admin.electPreferred(place)
  })
  if (await coordinator(cluster) === before) throw new Error('the coordinator has not moved')
}

/** @param work  may be done twice: a broker can be too busy to say that it has been done */
async function asAdmin (cluster: Cluster, work: (admin: ClusterAdmin) => Promise<void>): Promise<void> {
  const connection = new AdminConnection({
    brokers: cluster.nodes.map(({ place }) => ({ host: place.host, port: place.clientPort })),
    timeoutMs: 30_000
  })
  let last: unknown
  try {
    await cluster.eventually(() => `the controller does what it is asked: ${String(last)}`, healthyMsMax, async () => {
      await work(new ClusterAdmin(connection)).catch((error: unknown) => {
        last = error
        throw error
      })
      return true
    })
  } finally {
    connection.close()
  }
}
