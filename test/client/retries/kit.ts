/** Consumers whose work fails as the test says, and what they leave behind. */
import type { Test } from 'tap'
import {
  type Broker,
  type DeadLetter,
  type RetriedMessage,
  type RetryingConsumerOptions,
  RingMQ
} from '../../../src/index.ts'
import { lettersSoFar } from '../../support/dead-letters.ts'

export const soon = { maxRetries: 2, initialDelay: 20, maxDelay: 50 } as const
export const billing = { group: 'billing', topics: ['orders'], retry: soon } satisfies RetryingConsumerOptions

export function connect (t: Test, { address }: Pick<Broker, 'address'>): RingMQ {
  const client = new RingMQ({ brokers: address })
  t.teardown(async () => await client.close())
  return client
}

export async function order (client: RingMQ, values: readonly string[], topic = 'orders'): Promise<void> {
  await client.producer({ transactionalId: 'shop' }).transaction(tx => {
    for (const value of values) tx.send({ topic, key: value, value, headers: { from: 'shop' } })
  })
}

export interface Running {
  /** `VALUE/ATTEMPT` of each message that the work was given. */
  readonly seen: string[]
  readonly ended: Promise<void>
  /** Ends the consumer, and resolves when it has ended. */
  stop(): Promise<void>
}

/** Runs until it is stopped, at the latest with the test. */
export function run (
  t: Test,
  client: RingMQ,
  options: RetryingConsumerOptions,
  work: (message: RetriedMessage) => void | Promise<void>,
  concurrency?: number
): Running {
  const seen: string[] = []
  const end = new AbortController()
  const running = client.retryingConsumer({ onError: () => {}, ...options }).forEach(async message => {
    seen.push(`${message.value}/${message.attempt}`)
    await work(message)
  }, { signal: end.signal, concurrency })
  running.catch(() => {}) // the caller of stop() gets the error
  const stop = async (): Promise<void> => {
    end.abort()
    await running
  }
  t.teardown(async () => await stop().catch(() => {}))
  return { seen, ended: running, stop }
}

export async function deadLettersOf (client: RingMQ, group = 'billing', topic = 'orders'): Promise<DeadLetter[]> {
  return await lettersSoFar(client, group, topic)
}
