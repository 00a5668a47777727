/** Helpers that the storage tests share. */
import type { JobStorage, StoredJob } from '../../src/jobs/storage/storage.ts'
import type { NewFlowJob } from '../../src/jobs/storage/storage-features.ts'

export const newJob = (topic: string, more: Partial<NewFlowJob> = {}): NewFlowJob => ({
  topic,
  body: Buffer.from(`of ${topic}`),
  priority: 1024,
  delayMs: 0,
  ttrMs: 60_000,
  ...more
})

/** Sweeps until nothing more is due, then claims. */
export async function claim (
  storage: JobStorage,
  topics: readonly string[],
  count = 1,
  token = 'token'
): Promise<StoredJob[]> {
  for (let left = 1000; await storage.sweep(topics) === 0; left--) if (left === 0) throw new Error('a sweep never ends')
  return await storage.claim(topics, count, token)
}
