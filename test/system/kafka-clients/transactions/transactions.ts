/** Transactions of every client: reading those that stand in a log, then making them. */
import { mkdir } from 'node:fs/promises'
import type { Client } from '../client.ts'
import { startOwnBroker } from '../own-broker.ts'
import type { Results } from '../results.ts'
import { producing } from './producing.ts'
import { reading } from './reading.ts'

export async function transactions (results: Results, clients: readonly Client[], directory: string): Promise<void> {
  await mkdir(directory)
  await reading(results, clients, directory)
  const broker = await startOwnBroker(directory)
  try {
    await producing(results, clients, broker.address)
  } finally {
    await broker.stop()
  }
}
