/** Pairs of job calls whose order matters. Each pair works on the tube `name`, which has no worker. */
import type { JobQueue } from '../../../src/jobs/index.ts'

type Call<T = unknown> = (queue: JobQueue, name: string) => Promise<T>

export interface RelatedCalls {
  readonly first: Call
  readonly second: Call
  /** Whether each call has taken effect once, and the second one last. */
  readonly isInOrder: Call<boolean>
}

const hasBodies = (...expected: string[]): Call<boolean> => async (queue, name) =>
  (await queue.peekBatch(name, 'ready', 10)).map(({ body }) => String(body)).join() === expected.join()

export const relatedCalls: Readonly<Record<string, RelatedCalls>> = {
  'two puts': {
    first: (queue, name) => queue.put(name, 'old'),
    second: (queue, name) => queue.put(name, 'new'),
    isInOrder: hasBodies('old', 'new')
  },
  'put and cancel': {
    first: (queue, name) => queue.put(name, 'old', { idempotencyKey: name, keep: 0 }),
    second: (queue, name) => queue.cancel({ topic: name, idempotencyKey: name }),
    isInOrder: hasBodies()
  },
  'debounced puts': {
    first: (queue, name) => queue.put(name, 'old', { debounceId: name }),
    second: (queue, name) => queue.put(name, 'new', { debounceId: name }),
    isInOrder: hasBodies('new')
  },
  'pause and resume': {
    first: (queue, name) => queue.pause(name, { force: true }),
    second: (queue, name) => queue.resume(name),
    isInOrder: async (queue, name) => !await queue.isPaused(name)
  },
  'set and remove limits': {
    first: (queue, name) => queue.setLimits(name, { concurrency: 1 }),
    second: (queue, name) => queue.setLimits(name, {}),
    isInOrder: async (queue, name) => (await queue.limits(name)).concurrency === undefined
  },
  'set and delete a schedule': {
    first: (queue, name) => queue.setSchedule(name, { topic: name, body: '' }, { every: '300d' }),
    second: (queue, name) => queue.deleteSchedule(name, { topic: name }),
    isInOrder: async (queue, name) => await queue.getSchedule(name, { topic: name }) === undefined
  }
}
