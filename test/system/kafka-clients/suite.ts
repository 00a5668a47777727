/** Runs checks of Kafka clients, client by client, then groups of all clients on clusters that break. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { administration } from './administration.ts'
import { applies, checks, newTopic } from './checks.ts'
import type { Client } from './client.ts'
import { failover, upgrade } from './failover/failover.ts'
import { hidden } from './hidden.ts'
import { java } from './java.ts'
import { type OwnBroker, startOwnBroker } from './own-broker.ts'
import type { Results } from './results.ts'
import { type TextFile, writeTextFile } from './text-file.ts'
import { chains } from './transactions/chains.ts'
import { producing } from './transactions/producing.ts'
import { transactions } from './transactions/transactions.ts'

export interface SuiteOptions {
  /** HOST:PORT of a broker that runs; without it one is started in a process of its own. */
  readonly broker: string | undefined
  readonly clients: readonly Client[]
  /** Names of checks, `hidden`, `administration`, `transactions`, `chains`, `failover` and `upgrade`; all by default. */
  readonly checks: readonly string[] | undefined
  readonly fileBytes: number
}

export async function runSuite (options: SuiteOptions, results: Results): Promise<void> {
  const directory = await mkdtemp(join(tmpdir(), 'ringmq-clients-'))
  let own: OwnBroker | undefined
  try {
    own = options.broker === undefined ? await startOwnBroker(directory) : undefined
    const ready = await runChecks({ ...options, broker: options.broker ?? own!.address, directory }, results)
    if (own === undefined) {
      if (options.checks?.includes('transactions') ?? true) await producing(results, ready, options.broker!)
    } else {
      await own.stop()
      if (options.checks?.includes('hidden') ?? true) await hidden(results, ready, join(directory, 'hidden'))
      if (options.checks?.includes('transactions') ?? true) {
        await transactions(results, ready, join(directory, 'transactions'))
      }
      if (ready.includes(java) && (options.checks?.includes('administration') ?? true)) await administration(results)
      if (options.checks?.includes('chains') ?? true) await chains(results, ready)
      if (options.checks?.includes('failover') ?? true) await failover(results, ready)
      if (options.checks?.includes('upgrade') ?? true) await upgrade(results, ready)
    }
  } finally {
    await own?.stop()
    await rm(directory, { recursive: true, force: true })
  }
}

/** @returns the clients that can be had */
async function runChecks (
  { broker, clients, checks: wanted, directory, fileBytes }: SuiteOptions & { broker: string, directory: string },
  results: Results
): Promise<Client[]> {
  let textFile: Promise<TextFile> | undefined
  const file = async (): Promise<TextFile> => await (textFile ??= writeTextFile(join(directory, 'text'), fileBytes))
  const ready: Client[] = []
  // Downloads and builds of different clients do not wait for each other.
  const prepared = clients.map(client => client.prepare().then(() => undefined, (error: unknown) => error))
  for (const [index, client] of clients.entries()) {
    const canBeHad = async (): Promise<void> => {
      const error = await prepared[index]
      if (error !== undefined) throw error
    }
    if (!await results.run(`${client.name}: can be had`, canBeHad)) continue
    ready.push(client)
    for (const [name, check] of Object.entries(checks)) {
      if ((wanted?.includes(name) ?? true) && applies(name, client)) {
        await results.run(`${client.name}: ${name}`, async () => await check(client, broker, file))
      }
    }
    for (const [name, check] of Object.entries(client.extra ?? {})) {
      if (wanted?.includes(name) ?? true) {
        await results.run(`${client.name}: ${name}`, async () => await check(await newTopic(broker, 1)))
      }
    }
  }
  return ready
}
