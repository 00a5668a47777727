/** Runs the checks of beanstalkd clients, then lets them work on a cluster whose brokers stop and die. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { startOwnBroker } from '../own-broker.ts'
import type { Results } from '../results.ts'
import { jobChecks, runJobCheck } from './checks.ts'
import type { JobClient } from './connection.ts'
import { jobsFailover } from './failover.ts'

export interface JobSuiteOptions {
  /** HOST:PORT of a server that runs; without it a broker is started. */
  readonly server: string | undefined
  readonly clients: readonly JobClient[]
  /** `jobs` and `jobs-failover`; both by default. */
  readonly checks: readonly string[] | undefined
}

export async function runJobSuite ({ server, clients, checks }: JobSuiteOptions, results: Results): Promise<void> {
  const ready: JobClient[] = []
  for (const client of clients) if (await results.run(`${client.name}: can be had`, client.prepare)) ready.push(client)
  if (checks?.includes('jobs') ?? true) await runJobChecks(results, ready, server)
  if (server === undefined && (checks?.includes('jobs-failover') ?? true)) await jobsFailover(results, ready)
}

async function runJobChecks (
  results: Results,
  clients: readonly JobClient[],
  server: string | undefined
): Promise<void> {
  const directory = await mkdtemp(join(tmpdir(), 'ringmq-jobs-'))
  const own = server === undefined ? await startOwnBroker(directory) : undefined
  try {
    for (const client of clients) {
      // They wait for delays most of the time.
      await Promise.all(
        Object.entries(jobChecks).map(async ([name, check]) =>
          await results.run(
            `${client.name}: ${name}`,
            async () => await runJobCheck(check, client, server ?? own!.jobsAddress)
          )
        )
      )
    }
  } finally {
    await own?.stop()
    await rm(directory, { recursive: true, force: true })
  }
}
