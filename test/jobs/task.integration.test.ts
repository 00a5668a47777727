/** Handlers on the storage in memory. Whatever takes time here ends by an event. */
import { once } from 'node:events'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { setImmediate as nextTurn } from 'node:timers/promises'
import t from 'tap'
import { RingMQError } from '../../src/client/errors/error.ts'
import { JobQueue } from '../../src/jobs/job-queue.ts'
import { MemoryStorage } from '../../src/jobs/memory/storage.ts'
import { SQLiteStorage } from '../../src/jobs/sqlite/storage.ts'
import { Task } from '../../src/jobs/tasks/task.ts'
import type { JobContext } from '../../src/jobs/tasks/task-options.ts'
import { blockEventLoop } from '../client/outage-kit.ts'
import { until } from '../support/until.ts'
import { VirtualClock } from './virtual-clock.ts'
import { resetWarnings } from '../support/warnings.ts'

resetWarnings(t)

const codeOf = (error: unknown): string => (error as RingMQError).code

t.test('values go through their serializer to the handler, and their jobs are deleted', async t => {
  await using queue = await new JobQueue().start()
  const sums: number[] = []
  const sum = new Task<number[]>(queue, {
    topic: 'sums',
    handler: numbers => {
      sums.push(numbers.reduce((a, b) => a + b, 0))
    }
  })
  sum.start()
  const names: string[] = []
  const name = new Task<string>(queue, {
    topic: 'names',
    handler: async name => {
      names.push(name)
    },
    serializer: { serialize: name => name.toUpperCase(), deserialize: String }
  })
  name.start()
  await Promise.all([sum.put([1, 2]), sum.put([3], { priority: 1 }), name.put('anna')])
  await until(async () => (await queue.allStats()).size === 0)
  t.strictSame([sums, names], [[3, 3], ['ANNA']])
})

t.test('the error for a body that is not JSON names the job, its topic and the option', async t => {
  await using queue = await new JobQueue().start()
  const { promise: failure, resolve: onError } = Promise.withResolvers<unknown>()
  new Task(queue, { topic: 'emails', handler: () => t.fail('the handler ran'), onError }).start()
  await queue.put('emails', 'welcome anna')
  t.match(await failure, {
    code: 'DESERIALIZER_FAILED',
    message: /^job 1 of emails is not JSON; .*`serializer`/,
    cause: { name: 'SyntaxError' }
  })
})

t.test('a job that fails is tried again, and buried in the end', async t => {
  await using queue = await new JobQueue().start()
  const attempts: number[] = []
  const errors: string[] = []
  const task = new Task<string>(queue, {
    topic: 'a',
    handler: (_, { job }) => {
      attempts.push(job.attempts)
      throw new Error('broken')
    },
    retries: 2,
    backOff: 1,
    onError: (error, job) => errors.push(`${job?.id} ${String(error)}`)
  })
  task.start()
  await task.put('x')
  await until(async () => (await queue.stats('a')).buried === 1)
  t.strictSame(attempts, [1, 2, 3])
  t.strictSame(errors, Array.from({ length: 3 }, () => '1 Error: broken'))
  await queue.kick(1)
  await until(() => attempts.length === 6)
  t.strictSame(attempts.slice(3), [1, 2, 3], 'a kicked job begins anew')
})

t.test('a handler may take longer than the TTR', async t => {
  const clock = new VirtualClock()
  await using queue = await new JobQueue({ storage: new MemoryStorage({ clock }) }).start()
  const errors: unknown[] = []
  let isDone = false
  const task = new Task<string>(queue, {
    topic: 'a',
    handler: async (_, { job }) => {
      for (let part = 0; part < 3; part++) {
        clock.advance(90)
        await until(async () => (await queue.peek(job.id))?.remainingMs === 100, 'the job was touched')
      }
      isDone = true
    },
    onError: error => errors.push(error)
  })
  task.start()
  await task.put('x', { ttr: '100ms' })
  await until(async () => (await queue.allStats()).size === 0)
  t.strictSame([isDone, errors], [true, []])
})

t.test('a touch that fails is repeated while the job is reserved', async t => {
  const path = join(t.testdir(), 'jobs.db')
  const storage = new SQLiteStorage({ path, flush: 'os', timeout: 1 })
  await using queue = await new JobQueue({ storage }).start()
  const touches = t.capture(storage, 'extend', storage.extend)
  const errors: unknown[] = []
  const { promise: handled, resolve } = Promise.withResolvers<boolean>()
  const task = new Task<void>(queue, {
    topic: 'a',
    handler: async (_, { cutoff }) => {
      const other = new DatabaseSync(path)
      other.exec('BEGIN IMMEDIATE')
      await until(() => touches.calls.length >= 3 || cutoff.aborted)
      other.close()
      resolve(cutoff.aborted)
    },
    onError: error => errors.push(error)
  })
  await task.put(undefined, { ttr: '8s' })
  task.start()
  t.equal(await handled, false, 'three touches have come before the end of the TTR')
  await task.close()
  t.strictSame([errors, await queue.allStats()], [[], new Map()])
})

t.test('a job on its last chance waits for the claims that are in flight when it arrives', async t => {
  const clock = new VirtualClock()
  await using queue = await new JobQueue({ storage: new MemoryStorage({ clock }) }).start()
  await queue.put('a', '')
  for (let crashes = 0; crashes < 3; crashes++) await crash(queue, clock, 'a', 1)
  const path = join(t.testdir(), 'jobs.db')
  await using slow = await new JobQueue({ storage: new SQLiteStorage({ path, flush: 'os' }) }).start()
  await slow.put('a', '')
  const other = new DatabaseSync(path)
  other.exec('BEGIN IMMEDIATE')
  new Task<void>(slow, { topic: 'a', handler: () => {} }).start()
  setTimeout(() => other.close(), 300)
  const { promise: wasLocked, resolve } = Promise.withResolvers<boolean>()
  new Task<void>(queue, { topic: 'a', handler: () => resolve(other.isOpen) }).start()
  t.equal(await wasLocked, false)
})

t.test('a handler is told to end when its time is over', async t => {
  await using queue = await new JobQueue().start()
  const errors: string[] = []
  const task = new Task<string>(queue, {
    topic: 'a',
    handler: async (_, { cutoff }) => {
      if (!cutoff.aborted) await once(cutoff, 'abort')
      throw cutoff.reason
    },
    retries: 0,
    timeout: '1ms',
    onError: error => errors.push(codeOf(error))
  })
  task.start()
  await task.put('x')
  await until(async () => (await queue.stats('a')).buried === 1)
  t.strictSame(errors, ['TIMEOUT'])
})

t.test('a handler that ends after its timeout has failed, whether it returns or throws', async t => {
  await using queue = await new JobQueue().start()
  const errors: unknown[] = []
  const task = new Task<boolean>(queue, {
    topic: 'a',
    handler: async (throws, { cutoff }) => {
      await once(cutoff, 'abort')
      if (throws) await nextTurn(undefined, { signal: cutoff })
    },
    retries: 0,
    timeout: '1ms',
    onError: error => errors.push(error)
  })
  task.start()
  t.match(await task.waitFor(await task.put(true, { keep: '1m' })), { state: 'buried', error: /took longer/ })
  t.match(await task.waitFor(await task.put(false, { keep: '1m' })), { state: 'buried', error: /took longer/ })
  t.match(errors, [{ code: 'TIMEOUT' }, { code: 'TIMEOUT' }])
})

t.test('handlers that return at the timeout of a stop have their jobs released', async t => {
  const storage = new MemoryStorage()
  const queue = await new JobQueue({ storage }).start()
  let running = 0
  const task = new Task<boolean>(queue, {
    topic: 'a',
    concurrency: 2,
    handler: async (watchesQueue, run) => {
      running++
      await once(watchesQueue ? queue.abortSignal : run.cutoff, 'abort')
    },
    onError: () => {}
  })
  task.start()
  const ids = [await task.put(false), await task.put(true)]
  await until(() => running === 2)
  await queue.stop({ timeout: 1 })
  for (const id of ids) t.match(await storage.find(id), { state: 'ready', attempts: 0 })
})

t.test('a handler that does not heed its signal loses the job, and keeps its slot until it returns', async t => {
  await using queue = await new JobQueue({ storage: new MemoryStorage({ clock: new VirtualClock() }) }).start()
  const done: string[] = []
  const errors: string[] = []
  const hanging = Promise.withResolvers<void>()
  const task = new Task<string>(queue, {
    topic: 'a',
    handler: async value => {
      if (value === 'hangs') await hanging.promise
      else done.push(value)
    },
    retries: 0,
    timeout: '1ms',
    onError: error => errors.push(codeOf(error))
  })
  task.start()
  // The task gives the job up in the last tenth of its TTR. A busy machine may miss that by a real clock.
  await task.put('hangs', { ttr: '3s' })
  await task.put('works')
  await until(async () => (await queue.stats('a')).buried === 1)
  t.hasStrict(await queue.stats('a'), { ready: 1 })
  hanging.resolve()
  await until(() => done.length === 1)
  t.equal(errors[0], 'NOT_RESERVED')
  t.ok(errors.includes('TOO_MANY_ATTEMPTS'), 'it is not begun for ever')
})

t.test('a handler can finish its job by itself', async t => {
  await using queue = await new JobQueue().start()
  const errors: unknown[] = []
  const task = new Task<string>(queue, {
    topic: 'a',
    handler: async (_, { job }) => {
      await queue.bury(job)
    },
    onError: error => errors.push(error)
  })
  task.start()
  await task.put('x')
  await until(async () => (await queue.stats('a')).buried === 1)
  await task.close()
  t.strictSame(errors, [])
})

t.test('many handlers run at the same time, and a stop waits for them', async t => {
  const warnings: unknown[] = []
  const warn = (warning: unknown): void => {
    warnings.push(warning)
  }
  process.on('warning', warn)
  t.teardown(() => process.off('warning', warn))
  const queue = await new JobQueue().start()
  const { promise: released, resolve: release } = Promise.withResolvers<void>()
  let running = 0
  const task = new Task<number>(queue, {
    topic: 'a',
    concurrency: 50,
    handler: async () => {
      running++
      await released
      running--
    }
  })
  task.start()
  await Promise.all(Array.from({ length: 60 }, async (_, index) => await task.put(index)))
  await until(() => running === 50)
  const stopping = queue.stop()
  release()
  await stopping
  t.equal(running, 0)
  await task.close()
  t.strictSame(warnings, [])
})

t.test('a stop that has waited long enough tells handlers to end, and their jobs are released', async t => {
  const queue = await new JobQueue().start()
  const errors: string[] = []
  const { promise: begun, resolve: begin } = Promise.withResolvers<void>()
  const task = new Task<string>(queue, {
    topic: 'a',
    handler: async (_, { cutoff }) => {
      begin()
      await once(cutoff, 'abort')
      throw cutoff.reason
    },
    onError: error => errors.push(codeOf(error))
  })
  task.start()
  await task.put('x')
  await begun
  await queue.stop({ timeout: 20 })
  await task.close()
  t.strictSame(errors, ['CLOSED'], 'with no second error, of the release')
})

t.test('a stop does not wait for the TTR of a handler that does not heed its signal', async t => {
  const queue = await new JobQueue().start()
  const errors: string[] = []
  const { promise: begun, resolve: begin } = Promise.withResolvers<void>()
  const task = new Task<string>(queue, {
    topic: 'a',
    handler: async () => {
      begin()
      await new Promise(() => {})
    },
    onError: error => errors.push(codeOf(error))
  })
  task.start()
  await task.put('x', { ttr: 5000 })
  await begun
  await queue.stop({ timeout: 1 })
  await task.close()
  t.strictSame(errors, ['CLOSED'], 'and not NOT_RESERVED')
})

t.test('jobs are done although onError fails', async t => {
  const printed = t.capture(console, 'error', () => {})
  await using queue = await new JobQueue().start()
  const task = new Task<string>(queue, {
    topic: 'a',
    handler: (_, { job }) => {
      if (job.attempts === 1) throw new Error('of the handler')
    },
    backOff: 0,
    onError: () => {
      throw new Error('of onError')
    }
  })
  task.start()
  await task.put('x')
  await until(async () => (await queue.allStats()).size === 0)
  t.match(printed(), [{ args: [/^job 1 of a, attempt 1/, { message: 'of onError' }] }])
})

t.test('by default, an outage is printed without a stack', async t => {
  const { promise: printed, resolve } = Promise.withResolvers<unknown>()
  t.capture(console, 'error', (_, failure) => resolve(failure))
  const storage = new MemoryStorage()
  await using queue = await new JobQueue({ storage }).start()
  t.capture(storage, 'claim', async () => {
    throw new RingMQError('UNAVAILABLE', 'the storage is down', { canRetry: true })
  })
  new Task<void>(queue, { topic: 'a', handler: () => {} }).start()
  t.equal(await printed, 'the storage is down; retrying')
})

t.test('an onError that rejects is printed, and does not end the process', async t => {
  const { promise: printed, resolve } = Promise.withResolvers<unknown>()
  t.capture(console, 'error', (_, failure) => resolve(failure))
  await using queue = await new JobQueue().start()
  const onError = async (): Promise<void> => {
    throw new Error('the tracker is down')
  }
  const task = new Task<void>(queue, {
    topic: 'a',
    retries: 0,
    handler: () => {
      throw new Error('broken')
    },
    onError
  })
  task.start()
  await task.put()
  t.match(await printed, { message: 'the tracker is down' })
})

t.test('a task without values gets undefined', async t => {
  await using queue = await new JobQueue().start()
  const { promise: handled, resolve } = Promise.withResolvers<unknown[]>()
  await using task = new Task<void>(queue, { topic: 'a', handler: value => resolve([value]) })
  task.start()
  await task.put()
  t.strictSame(await handled, [undefined])
})

t.test('postponing and releasing use up no retries, also when the handler does not wait for them', async t => {
  await using queue = await new JobQueue().start()
  const attempts: number[] = []
  const errors: string[] = []
  const task = new Task<void>(queue, {
    topic: 'a',
    retries: 1,
    backOff: 0,
    handler: async (_, { job, postpone }) => {
      const run = attempts.push(job.attempts)
      if (run <= 3) await postpone('1ms')
      else if (run <= 6) await queue.release(job, { delay: 1, postpone: true })
      else if (run <= 9) postpone('1ms').catch(() => {})
      else if (run === 10) postpone('soon' as '1s').catch(() => {})
      else throw Object.assign(new Error('broken'), { code: 'BROKEN' })
    },
    onError: error => errors.push(codeOf(error))
  })
  task.start()
  await task.put()
  await until(async () => (await queue.stats('a')).buried === 1)
  t.strictSame(attempts, [1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 2])
  t.strictSame(errors, ['INVALID_ARGUMENT', 'BROKEN'])
})

t.test('a handler sees its own releases in the attempts, although they use up no retries', async t => {
  await using queue = await new JobQueue().start()
  const attempts: number[] = []
  const handler = async (_: unknown, { job }: JobContext): Promise<void> => {
    if (attempts.push(job.attempts) <= 5) await queue.release(job)
    else throw new Error('broken')
  }
  const task = new Task<void>(queue, { topic: 'a', handler, retries: 1, backOff: 0, onError: () => {} })
  task.start()
  const id = await task.put()
  await until(async () => (await queue.stats('a')).buried === 1)
  await queue.kick(id)
  await until(() => attempts.length >= 8)
  await task.close()
  t.strictSame(attempts.slice(0, 8), [1, 2, 3, 4, 5, 6, 7, 1])
})

t.test('a job that has failed waits for at least its back-off', async t => {
  await using queue = await new JobQueue({ storage: new MemoryStorage({ clock: new VirtualClock() }) }).start()
  const handler = (): void => {
    throw new Error('broken')
  }
  new Task<void>(queue, { topic: 'a', handler, backOff: '1m', onError: () => {} }).start()
  await queue.putBatch(Array.from({ length: 20 }, () => ({ topic: 'a', body: '' })))
  await until(async () => (await queue.stats('a')).delayed === 20)
  const { remainingMs } = (await queue.peekNext('a', 'delayed'))!
  t.ok(remainingMs >= 60_000 && remainingMs <= 75_000, `${remainingMs} ms`)
})

t.test('a handler that has finished its job goes on undisturbed, and a stop waits for it', async t => {
  const queue = await new JobQueue().start()
  const { promise: finished, resolve } = Promise.withResolvers<void>()
  const events: unknown[] = []
  const task = new Task<void>(queue, {
    topic: 'a',
    handler: async (_, { job, cutoff }) => {
      await queue.delete(job)
      resolve()
      // The first touch would be due after a third of this time.
      await new Promise(resolve => setTimeout(resolve, job.ttrMs / 2))
      events.push(cutoff.aborted, await queue.put('b', 'next'))
    },
    onError: error => events.push(error)
  })
  task.start()
  await task.put(undefined, { ttr: '2s' })
  await finished
  await queue.stop()
  t.strictSame(events, [false, 2])
})

/** Lets workers vanish with the next jobs of a topic. */
async function crash (queue: JobQueue, clock: VirtualClock, topic: string, count: number): Promise<void> {
  await queue.reserveBatch(topic, count)
  clock.advance(60_001)
}

t.test('crashes have a budget of their own', async t => {
  const clock = new VirtualClock()
  const queue = await new JobQueue({ storage: new MemoryStorage({ clock }) }).start()
  await queue.putBatch([{ topic: 'a', body: '"poison"' }, { topic: 'a', body: '"failing"' }])
  for (const count of [2, 2, 1, 1, 1, 1, 1, 1]) await crash(queue, clock, 'a', count)
  const runs: string[] = []
  const errors: string[] = []
  const handler = (value: string): void => {
    runs.push(value)
    throw Object.assign(new Error('broken'), { code: 'BROKEN' })
  }
  const onError = (error: unknown): void => {
    errors.push(codeOf(error))
  }
  new Task(queue, { topic: 'a', retries: 1, crashRetries: 2, backOff: 0, handler, onError }).start()
  await until(async () => (await queue.stats('a')).buried === 2)
  t.strictSame(runs, ['failing', 'failing'], 'two crashes have cost it no retry')
  t.strictSame(errors, ['TOO_MANY_ATTEMPTS', 'BROKEN', 'BROKEN'])
  await queue.stop()
})

t.test('while a job has its last chance, its process holds no other job of any task or queue', async t => {
  const clock = new VirtualClock()
  await using queue = await new JobQueue({ storage: new MemoryStorage({ clock }) }).start()
  await using other = await new JobQueue().start()
  await queue.putBatch(Array.from({ length: 3 }, () => ({ topic: 'a', body: '' })))
  for (let crashes = 0; crashes < 3; crashes++) await crash(queue, clock, 'a', 3)
  for (const place of [queue, other]) await place.putBatch(Array.from({ length: 12 }, () => ({ topic: 'a', body: '' })))
  const reserved = async (): Promise<number> => (await queue.stats('a')).reserved + (await other.stats('a')).reserved
  const seen = { byStalled: [] as number[], byOthers: [] as number[], attempts: new Set<number>() }
  for (const place of [other, queue]) {
    new Task<void>(place, {
      topic: 'a',
      concurrency: 5,
      handler: async (_, { job }) => {
        for (let turn = 0; turn < 3; turn++) await nextTurn()
        seen[job.crashes === 3 ? 'byStalled' : 'byOthers'].push(await reserved())
        seen.attempts.add(job.attempts - job.crashes!)
      }
    }).start()
  }
  await until(async () => (await queue.allStats()).size + (await other.allStats()).size === 0)
  t.strictSame(seen.byStalled, [1, 1, 1])
  t.ok(seen.byOthers.some(count => count > 1), 'the others run side by side')
  t.strictSame(seen.attempts, new Set([1]), 'making room costs no attempt')
})

t.test('a handler that hangs beyond its timeout has failed, and its job has not stalled', async t => {
  const storage = new MemoryStorage({ clock: new VirtualClock() })
  await using queue = await new JobQueue({ storage }).start()
  const handler = async (): Promise<void> => await new Promise(() => {})
  const task = new Task<void>(queue, {
    topic: 'a',
    handler,
    concurrency: 2,
    retries: 1,
    backOff: 0,
    timeout: '1ms',
    onError: () => {}
  })
  task.start()
  const id = await task.put(undefined, { ttr: '200ms' })
  await until(async () => (await queue.stats('a')).buried === 1)
  t.match(await queue.peek(id), { attempts: 2, crashes: 0 })
})

for (const concurrency of [1, 30]) {
  t.test(`the event loop turns between handlers that compute, with a concurrency of ${concurrency}`, async t => {
    await using queue = await new JobQueue().start()
    await queue.putBatch(Array.from({ length: 30 }, () => ({ topic: 'a', body: '' })))
    let sinceTurn = 0
    let most = 0
    const handler = (): void => {
      blockEventLoop(6)
      most = Math.max(most, ++sinceTurn)
      setImmediate(() => {
        sinceTurn = 0
      })
    }
    new Task<void>(queue, { topic: 'a', concurrency, handler }).start()
    await until(async () => (await queue.allStats()).size === 0)
    t.ok(most <= 6, `at most ${most} handlers in one turn`)
  })
}

t.test('a stop that a handler begins without awaiting it still waits for that handler', async t => {
  const storage = new MemoryStorage()
  const queue = await new JobQueue({ storage }).start()
  const { promise: stopped, resolve } = Promise.withResolvers<void>()
  const task = new Task<void>(queue, {
    topic: 'a',
    handler: () => {
      resolve(queue.stop())
    }
  })
  await task.put()
  task.start()
  await stopped
  t.equal(queue.abortSignal.aborted, true)
  t.equal(await storage.find(1), undefined)
})

t.test('waits and timeouts beyond 24.8 days do not fire at once', async t => {
  const queue = await new JobQueue().start()
  const errors: unknown[] = []
  const { promise: begun, resolve } = Promise.withResolvers<void>()
  const handler = async (_: unknown, { cutoff }: { cutoff: AbortSignal }): Promise<void> => {
    resolve()
    await new Promise(resolve => setTimeout(resolve, 30))
    cutoff.throwIfAborted()
  }
  const task = new Task<void>(queue, { topic: 'a', timeout: '100d', handler, onError: error => errors.push(error) })
  task.start()
  await task.put(undefined, { ttr: '100d' })
  await begun
  await Promise.all([task.close({ timeout: '100d' }), queue.stop({ timeout: '100d' })])
  t.strictSame(errors, [])
})

t.test('a task that was stopped does not seem to start again', async t => {
  await using queue = await new JobQueue().start()
  const task = new Task<string>(queue, { topic: 'a', handler: () => {} })
  task.start()
  task.start()
  await task.close()
  t.throws(() => task.start(), { code: 'CLOSED' })
})

t.test('wrong options are refused', async t => {
  const queue = new JobQueue()
  const handler = (): void => {}
  for (const options of [
    { topic: 'a', handler: 'send' },
    { topic: '', handler },
    { topic: 'a', handler, retries: -1 },
    { topic: 'a', handler, concurrency: 0 },
    { topic: 'a', handler, backof: 1 }
  ]) {
    t.throws(() => new Task(queue, options as never), { code: 'INVALID_ARGUMENT' })
  }
  t.throws(() => new Task({} as never, { topic: 'a', handler }), { code: 'INVALID_ARGUMENT' })
})
