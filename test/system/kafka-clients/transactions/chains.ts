/**
 * Exactly once: programs of every client copy a topic in transactions with their group's offsets, while those who
 * coordinate and keep these, and the programs themselves, are killed. Afterwards each message is in the copy once.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { groupPartition } from '../../../../src/protocol/domain/group-partition.ts'
import { groupsTopic, type InternalTopic, transactionsTopic } from '../../../../src/protocol/domain/internal-topics.ts'
import { seededRandom } from '../../../../src/base/prng.ts'
import { Cluster } from '../../../support/cluster.ts'
import { ClusterClient, sleep } from '../../../support/cluster-client.ts'
import { openNetwork } from '../../../support/network.ts'
import { firstSeed } from '../../../support/seeds.ts'
import type { Chain, Client, Link } from '../client.ts'
import type { Results } from '../results.ts'
import { feed, partitions, readCommitted } from './copied-topics.ts'
import { Copiers } from './copiers.ts'
import { wrongCopies } from './copies.ts'

const programs = 2
const rounds = 2
const betweenMs = [2500, 5000] as const
const downMsMax = 1500
const copiedMsMax = 120_000
const leaderMsMax = 60_000

export async function chains (results: Results, clients: readonly Client[]): Promise<void> {
  const folder = await mkdtemp(join(tmpdir(), 'ringmq-chains-'))
  const cluster = await Cluster.start({
    network: await openNetwork('plain', 3),
    folder,
    flags: ['--threads', '1', '--jobs-port', '0']
  })
  const client = new ClusterClient({ addresses: cluster.addresses, answerMs: 5000 })
  try {
    for (const { name, chain } of clients) {
      if (chain !== undefined) {
        await results.run(
          `${name}: exactly once, while brokers and programs die`,
          async () => await copy({ name, chain, cluster, client })
        )
      }
    }
  } finally {
    await client.close()
    await cluster.close()
    await rm(folder, { recursive: true, force: true })
  }
}

async function copy (
  { name, chain, cluster, client }: { name: string, chain: Chain, cluster: Cluster, client: ClusterClient }
): Promise<void> {
  const [input, output, group] = [`${name}-in`, `${name}-out`, `${name}-group`]
  for (const topic of [input, output]) await client.createTopic(topic, partitions, cluster.nodes.length)
  const links = Array.from({ length: chain.isAlone === true ? 1 : programs }, (_, i): Link => ({
    broker: cluster.addresses.join(),
    input,
    output,
    group,
    id: `${name}-${i}`
  }))
  const feeding = new AbortController()
  const fed = feed(client, input, feeding.signal)
  const copiers = new Copiers(chain, links)
  const random = seededRandom(firstSeed)
  const killLeader = async (topic: string, partition: number): Promise<void> => {
    let index: number | undefined
    await cluster.eventually(
      `${topic}/${partition} has a leader`,
      leaderMsMax,
      async () => (index = await cluster.leaderOf(topic, partition)) !== undefined
    )
    await cluster.kill(index!)
    await sleep(random.next() * downMsMax)
    await cluster.start(index!)
  }
  const killCoordinator = async ({ name, partitions }: InternalTopic, key: string): Promise<void> =>
    await killLeader(name, groupPartition(key, partitions))
  const faults = [
    async () => await killCoordinator(transactionsTopic, links[0]!.id),
    async () => copiers.kill(random.next()),
    async () => await killCoordinator(groupsTopic, group),
    async () => await killLeader(output, 0)
  ]
  try {
    for (let round = 0; round < rounds; round++) {
      for (const fault of faults) {
        await sleep(betweenMs[0] + random.next() * (betweenMs[1] - betweenMs[0]))
        await fault()
      }
    }
    feeding.abort()
    await fed
    const sent = await readCommitted(client, input)
    for (const deadline = performance.now() + copiedMsMax; performance.now() < deadline; await sleep(500)) {
      if (new Set(await readCommitted(client, output).catch(() => [])).size >= new Set(sent).size) break
    }
    await copiers.stop()
    const wrong = wrongCopies(sent, await readCommitted(client, output))
    if (wrong !== undefined) throw new Error(wrong)
  } catch (error) {
    throw cluster.withLogs(error)
  } finally {
    feeding.abort()
    await copiers.stop()
    for (const [text, count] of copiers.endings) {
      console.log(
        `       ${count} programs ended with: ${text.split('\n').findLast(line => /error/i.test(line)) ?? text}`
      )
    }
  }
}
