/** Lists dead letters for tests that may ask before their consumer has started. */
import { type DeadLetter, hasCode, type RingMQ } from '../../src/client/index.ts'

export async function lettersSoFar (client: RingMQ, group: string, topic: string): Promise<DeadLetter[]> {
  return await Array.fromAsync(client.deadLetters({ group, topic }).list()).catch((error: unknown) => {
    if (hasCode(error, 'NOT_FOUND')) return []
    throw error
  })
}
