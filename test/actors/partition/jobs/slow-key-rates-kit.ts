/** Customers with a slow key rate, on a manual clock. */
import type { Test } from 'tap'
import { jobOf, type Jobs, limitsRequest, open } from './kit.ts'

const intervalMs = 180_000
const groups = 3
/** The clock also moves while the brokers work, and a key may be late by that. */
const lateMsMax = 3000

/** Moves the date, and waits until the leader has seen it. */
export async function advance (jobs: Jobs, ms: number): Promise<void> {
  jobs.cluster.aheadMs += ms
  await jobs.cluster.run(1100)
}

/**
 * The keys start in groups, a minute apart. Each gets its next job only shortly before its turn, and workers ask from
 * then on. The brokers restart in the second round, and the leader fails in the third.
 */
export async function runCustomers (t: Test, { keyCount, rounds }: Record<'keyCount' | 'rounds', number>) {
  const jobs = await open(t, {}, { initial: [1, 2, 3], jobs: { hasManualClock: true } })
  const { cluster } = jobs
  const dateMs = (): number => cluster.scheduler.clock.wallMs() + cluster.aheadMs
  await jobs.call(limitsRequest({ keyRate: 20, keyPerMs: 20 * intervalMs, keyBurst: 1 }))
  const names = Map.groupBy(Array(keyCount).keys(), index => index % groups)
  const starts = new Map<string, number>()
  const gaps: number[] = []
  const firstMs = dateMs()
  for (let turn = 0; turn < rounds * groups; turn++) {
    const keys = names.get(turn % groups)!.map(String)
    const dueMs = (starts.get(keys[0]!) ?? firstMs - intervalMs + turn * intervalMs / groups) + intervalMs
    await jobs.call({ kind: 'put-jobs', jobs: keys.map(key => jobOf(key, { key })) })
    cluster.aheadMs += Math.max(0, dueMs - 1500 - dateMs())
    for (let left = keys.length; left > 0;) {
      const request = jobs.claimRequest({ limit: 1000, waitMs: 10_000 })
      const response = jobs.send(request)
      await cluster.until(() => response() !== undefined, 'the next jobs', 20_000)
      const claimed: Array<{ id: number, key: string }> = response().jobs
      if (claimed.length === 0) throw new Error('a key does not start')
      for (const { id, key } of claimed) {
        if (starts.has(key)) gaps.push(dateMs() - starts.get(key)!)
        starts.set(key, dateMs())
        jobs.send({ kind: 'finish-job', id, token: request.token, to: 'deleted', delayMs: 0, priority: -1 })
      }
      left -= claimed.length
    }
    await cluster.run(100)
    if (turn === groups) await jobs.restart()
    if (turn === 2 * groups) await jobs.failOver()
  }
  gaps.sort((a, b) => a - b)
  t.comment(`${gaps.length} gaps from ${gaps[0]} to ${gaps.at(-1)} ms`)
  t.equal(gaps.length, keyCount * (rounds - 1))
  t.ok(gaps[0]! >= intervalMs, "a key's starts are an interval apart")
  t.ok(gaps.at(-1)! <= intervalMs + lateMsMax, 'no start is late')
}
