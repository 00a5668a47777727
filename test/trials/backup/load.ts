/** The clients of the backup trial. Each works in numbered steps, so two numbers say what a backup must contain. */
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import type { RingMQ } from '../../../src/index.ts'
import { asText, type TextMessage } from '../../system/stream-processors/traffic.ts'
import { until } from '../../support/until.ts'
import type { Site } from './site.ts'

/** What a client knows about one backup. */
export interface History {
  /** The number of steps that were acknowledged before the backup began. The backup must contain them. */
  readonly acknowledged: number
  /** The number of steps that had begun when the backup ended. The backup cannot contain any later one. */
  readonly begun: number
  /** The steps that failed and were repeated. Only these may have taken effect twice. */
  readonly repeated: ReadonlySet<number>
}

export type Counts = Record<string, number>

export interface Workload {
  readonly name: string
  /** The pause between two steps. */
  readonly pauseMs: number
  prepare(source: Site): Promise<void>
  step(source: Site, step: number): Promise<void>
  /** Compares a restored cluster with the history, and returns what it has checked. @throws at a difference */
  check(restored: Site, history: History): Promise<Counts>
}

const retryPauseMs = 100

/** Takes one step after the other, and repeats each until it is acknowledged. */
export class Loop {
  acknowledged = 0
  readonly repeated = new Set<number>()
  readonly errors: string[] = []
  readonly #name: string
  readonly #stopped = new AbortController()
  readonly #done: Promise<void>

  constructor (name: string, pauseMs: number, take: (step: number) => Promise<void>) {
    this.#name = name
    this.#done = this.#run(pauseMs, take)
  }

  async #run (pauseMs: number, take: (step: number) => Promise<void>): Promise<void> {
    const { signal } = this.#stopped
    while (!signal.aborted) {
      let waitMs = pauseMs
      try {
        await take(this.acknowledged)
        this.acknowledged++
      } catch (error) {
        this.repeated.add(this.acknowledged)
        this.errors.push(`${this.#name}: ${String(error)}`)
        waitMs = retryPauseMs
      }
      await sleep(waitMs, undefined, { signal }).catch(() => {})
    }
  }

  /** Waits until this many steps are acknowledged. */
  async reaches (steps: number): Promise<void> {
    await until(() => this.acknowledged >= steps).catch(() => {
      throw new Error(`${this.#name} is stuck at step ${this.acknowledged}; its last error: ${this.errors.at(-1)}`)
    })
  }

  /** Resolves when the current step has ended. */
  async stop (): Promise<void> {
    this.#stopped.abort()
    await this.#done
  }
}

export const range = (end: number): number[] => Array.from({ length: end }, (_, index) => index)

export const stepsIn = (messages: readonly TextMessage[]): number[] => messages.map(({ value }) => Number(value))

/** Asserts that the steps count up from 0, once each, and end at a point that the client passed during the backup. */
export function assertPrefix (steps: readonly number[], { acknowledged, begun, repeated }: History): void {
  let next = 0
  for (const step of steps) {
    if (step === next) next++
    else assert.ok(step < next && repeated.has(step), `step ${step} stands where step ${next} belongs`)
  }
  assert.ok(next >= acknowledged, `${acknowledged} steps were acknowledged before the backup, but it has ${next}`)
  assert.ok(next <= begun, `${begun} steps had begun by the end of the backup, but it has ${next}`)
}

/**
 * Returns a partition's committed messages from `offset` on. It writes a last message and reads up to that one, which
 * shows that the partition takes writes, and that no open transaction blocks its consumers.
 */
export async function readAll (client: RingMQ, topic: string, partition = 0, offset = 0): Promise<TextMessage[]> {
  const last = await client.producer().send({ topic, partition, key: 'end', value: 'end' })
  const reader = client.reader({ topic, deserializers: asText })
  const pages: Array<readonly TextMessage[]> = []
  await until(async () => {
    const { messages, nextOffset } = await reader.fetch({ partition, offset })
    pages.push(messages)
    offset = nextOffset
    return offset > last.offset
  }, `${topic}/${partition} can be read to its end`).finally(async () => await reader.close())
  return pages.flat().filter(({ key }) => key !== 'end')
}
