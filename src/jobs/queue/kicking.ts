/** Kicks a topic's buried jobs with calls that every storage has. */
import type { QueueCore } from './queue-core.ts'

/** Makes up to `count` buried jobs ready, and returns how many. It leaves a listed job that is no longer buried. */
export async function kickBuried (core: QueueCore, topic: string, count: number): Promise<number> {
  let total = 0
  for (let stuckId: number | undefined; total < count;) {
    const jobs = await core.storage.first(topic, 'buried', count - total)
    if (jobs[0]?.id === stuckId || jobs.length === 0) break
    const areKicked = await Promise.all(
      jobs.map(job => core.storage.finish(job, undefined, { to: 'ready', delayMs: 0, from: 'buried' }))
    )
    const kicked = jobs.filter((_, index) => areKicked[index])
    core.workers.wake()
    total += kicked.length
    // If another program has taken the whole page, more jobs may be buried behind it.
    stuckId = kicked.length === 0 ? jobs[0]!.id : undefined
  }
  return total
}
