/** Lists dead letters for tests that may ask before their consumer has started. */
import type { DeadLetter, RingMQ, RingMQError } from '../../src/client/index.ts'

export async function lettersSoFar (client: RingMQ, group: string, topic: string): Promise<DeadLetter[]> {
  return await Array.fromAsync(client.deadLetters({ group, topic }).list()).catch((error: RingMQError) => {
    if (error.code === 'NOT_FOUND') return []
    throw error
  })
}
