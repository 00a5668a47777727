/**
 * Producers and workers of all beanstalkd clients on three brokers, of which the one that leads the jobs is stopped,
 * then another is killed.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { jobsTopic } from '../../../../src/protocol/domain/internal-topics.ts'
import { Cluster } from '../../../support/cluster.ts'
import { openNetwork } from '../../../support/network.ts'
import { freePort } from '../../../support/ports.ts'
import type { Results } from '../results.ts'
import type { JobClient } from './connection.ts'
import { Crew } from './crew.ts'

const healthyMsMax = 240_000

export async function jobsFailover (results: Results, clients: readonly JobClient[]): Promise<void> {
  const folder = await mkdtemp(join(tmpdir(), 'ringmq-jobs-failover-'))
  const ports = [await freePort(), await freePort(), await freePort()]
  const cluster = await Cluster.prepare({
    network: await openNetwork('plain', ports.length),
    folder,
    flags: ['--threads', '1'],
    each: broker => ({ env: { RINGMQ_JOBS_PORT: String(ports[broker]) } })
  })
  const crews = clients.map(client => new Crew(client, ports.map(port => `127.0.0.1:${port}`)))
  const each = async (what: string, holds: (crew: Crew) => Promise<void>): Promise<void> => {
    await Promise.all(
      crews.map(async crew => await results.run(`${what}: ${crew.client.name}`, async () => await holds(crew)))
    )
  }
  await results.run('the broker that leads the jobs stops, and another one dies', async () => {
    try {
      await cluster.repair()
      await cluster.isWhole(healthyMsMax)
      for (const crew of crews) crew.start()
      await each('all put jobs and do them', async crew => await crew.goesOn())
      for (const end of ['stop', 'kill'] as const) {
        await cluster.isHealthy(jobsTopic.name, healthyMsMax)
        const leader = (await cluster.leaderOf(jobsTopic.name, 0))!
        await cluster[end](leader)
        await each(`${end} of the leader`, async crew => await crew.goesOn())
        await cluster.start(leader)
      }
      await each('each job is done, and deleted once', async crew => await crew.finish())
    } catch (error) {
      throw cluster.withLogs(error)
    } finally {
      await Promise.all(crews.map(async crew => await crew.close()))
      await cluster.close()
      await rm(folder, { recursive: true, force: true })
    }
  })
}
