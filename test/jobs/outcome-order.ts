/** The check that every way to end a job follows the puts that its queue has made before. */
import type { Test } from 'tap'
import { type Job, type JobQueue, Task } from '../../src/jobs/index.ts'

export async function checkOutcomeOrder (t: Test, queue: JobQueue): Promise<void> {
  const endings: Record<string, (job: Job) => Promise<unknown>> = {
    complete: job => queue.complete(job),
    deleteById: job => queue.delete(job.id),
    deleteBatch: job => queue.deleteBatch([job]),
    release: job => queue.release(job),
    bury: job => queue.bury(job)
  }
  const stored = new Set<string>()
  const followUp = (name: string): unknown =>
    queue.put('follow-ups', Buffer.alloc(200_000)).then(() => stored.add(name))
  for (const [name, end] of Object.entries(endings)) {
    await queue.put(name, '')
    const job = (await queue.reserve(name))!
    followUp(name)
    await end(job)
    t.ok(stored.has(name), `${name} follows a put`)
  }
  for (const event of ['completed', 'failed'] as const) {
    const handler = (): void => {
      followUp(event)
      if (event === 'failed') throw new Error('no price')
    }
    const task = new Task<void>(queue, { topic: event, handler, retries: 0, onError: () => {} })
    await task.put()
    const wasStored = await new Promise(resolve => task.on(event, () => resolve(stored.has(event))).start())
    t.ok(wasStored, `a task's job is ${event} after its handler's put`)
    await task.close()
  }
}
