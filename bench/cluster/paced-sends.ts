/** Sends at a steady rate whatever the responses take, and records how each send ends. */
import { type Percentiles, percentiles } from '../harness.ts'

const inFlightMax = 100_000

export interface Sent extends Percentiles {
  readonly max: number
  readonly failed: number
}

/** @returns a function that stops the sends, waits for them, and returns their latencies in milliseconds */
export function startSends (perSecond: number, send: (index: number) => Promise<unknown>): () => Promise<Sent> {
  const inFlight = new Set<Promise<unknown>>()
  const latencies: number[] = []
  const startedAt = performance.now()
  let [count, failed] = [0, 0]
  const timer = setInterval(() => {
    const now = performance.now()
    while (count < (now - startedAt) * perSecond / 1000 && inFlight.size < inFlightMax) {
      const sending: Promise<unknown> = send(count++).then(() => latencies.push(performance.now() - now), error => {
        if (failed++ === 0) console.error('the first failed send:', error)
      }).finally(() => inFlight.delete(sending))
      inFlight.add(sending)
    }
  }, 10).unref()
  return async () => {
    clearInterval(timer)
    await Promise.all(inFlight)
    const sorted = Float64Array.from(latencies).sort()
    return { ...percentiles(sorted), max: sorted.at(-1) ?? 0, failed }
  }
}
