/** The calls that only read. */
import type { JobState, JobStatus, JobInfo, JobContext, RingMQError } from '../../../src/jobs/index.ts'
import type { Client } from './client.ts'
import { countedStates, type Job, type Model, type Named, type Status } from './model.ts'
import { nameIn, idempotencyKeys } from './plans.ts'

const statusOf = ({ state, result, isResultDropped, error }: JobStatus<unknown, unknown>): Status => ({
  state,
  result: Buffer.isBuffer(result) ? nameIn(result) : result as string | undefined,
  isResultDropped,
  error
})

const jobOf = ({ id, body, state, isBlocked, attempts, lastError }: JobInfo): Named & Record<string, unknown> => ({
  id,
  name: nameIn(body),
  state: isBlocked === true ? 'blocked' : state,
  attempts,
  error: lastError
})

function listOf (client: Client, jobs: readonly JobInfo[]): Named[] {
  for (const { id } of jobs) client.learn(id)
  return jobs.map(jobOf).sort((a, b) => a.id - b.id)
}

export const stats = (client: Client, topic = client.anyTopic()): Promise<Record<string, unknown> | undefined> =>
  client.call('reads', `stats ${topic}`, async () => {
    const all = await client.queue.stats(client.real(topic))
    const counts = { ...all, failed: (all.failed ?? 0) - all.buried }
    return Object.fromEntries(
      countedStates.map(state => [state, counts[state] ?? 0]).filter(([, count]) => count !== 0)
    )
  }, model => model.stats(topic))

export const status = (client: Client, id = client.anyId()): Promise<unknown> =>
  client.call(
    'reads',
    `status #${id}`,
    async () => statusOf(await client.queue.status(id)),
    (model, seen) => model.status(model.find(id), seen)
  )

/** The client goes on meanwhile. The wait has no timeout, so it must end by the time that all jobs have ended. */
export async function waitFor (client: Client, id = client.anyId()): Promise<void> {
  const { waits, ending: { signal } } = client.program
  const wait = async (): Promise<Status> =>
    statusOf(
      await client.queue.waitFor(id, { signal }).catch((error: RingMQError) => {
        if (error.code !== 'RESULT_DROPPED') throw error
        return { state: 'done', isResultDropped: true }
      })
    )
  waits.push(client.call('reads', `waitFor #${id}`, wait, (model, seen) => {
    const job = model.find(id)
    if (job === undefined) return 'NOT_FOUND'
    if (!job.plan.isKept && job.parent === -1 && model.stateOf(job) !== 'gone') return 'INVALID_ARGUMENT'
    const expected = model.status(job, seen)
    return expected.state === 'pending' ? 'a pending job' : expected
  }))
}

export const peek = (client: Client, id = client.anyId()): Promise<unknown> =>
  client.call('reads', `peek #${id}`, async () => {
    const job = await client.queue.peek(id)
    return job === undefined ? 'none' : jobOf(job)
  }, model => model.peek(model.find(id)))

/** A handler that has lost its job may get an error instead of an empty list. */
export const children = (client: Client, id = client.anyId(), run?: JobContext): Promise<unknown> =>
  client.call(
    'reads',
    `children #${id}`,
    async () =>
      (await (run?.children() ?? client.queue.children(id))).map(child => ({
        id: client.learn(child.id),
        ...statusOf(child)
      })),
    (model, seen) =>
      run !== undefined && seen === undefined && ['gone', 'buried'].includes(model.stateOf(model.find(id)))
        ? 'NOT_RESERVED'
        : model.children(id, seen)
  )

export const peekBatch = (
  client: Client,
  topic = client.anyTopic(),
  state: JobState | 'failed' = client.dice.pick([
    'ready',
    'delayed',
    'reserved',
    'buried',
    'failed'
  ])
): Promise<Named[] | undefined> =>
  client.call(
    'reads',
    `peekBatch ${topic} ${state}`,
    async () => {
      const jobs = await client.queue.peekBatch(client.real(topic), state, 100)
      // The buried jobs among the failed ones come from an earlier read.
      return listOf(client, jobs.filter(job => state !== 'failed' || job.state !== 'buried'))
    },
    (model, seen) => model.list(model.listed(topic, state), seen)
  )

/** A search must return only the jobs that match from its beginning to its end. */
export async function search (client: Client, topic = client.anyTopic()): Promise<void> {
  const text = client.dice.pick(['j', 'j1', 'e'])
  const matches = (model: Model): Job[] =>
    model.listed(topic).filter(({ plan, error = '' }) => `${plan.name} ${error}`.includes(text))
  await client.call(
    'reads',
    `search ${topic} ${text}`,
    async () => listOf(client, await client.queue.search(client.real(topic), text.toUpperCase())),
    (model, seen, call) => {
      const before = model.recall(call.start) as string[] | undefined
      return model.list(matches(model), seen, ({ label }) => before?.includes(label) !== false)
    }
  )
  client.lookedFirst(model => matches(model).map(({ label }) => label).sort())
}

export const findId = (
  client: Client,
  topic = client.anyTopic(),
  idempotencyKey = client.dice.pick(idempotencyKeys)
): Promise<unknown> =>
  client.call(
    'reads',
    `findId ${topic} ${idempotencyKey}`,
    async () => await client.queue.findId(client.real(topic), idempotencyKey) ?? -1,
    (model, seen) => {
      const job = model.holderOf(topic, idempotencyKey)
      return job === undefined ? -1 : model.idOf(job, Math.max(0, seen ?? 0))
    }
  )

export const isPaused = (client: Client, topic = client.anyTopic()): Promise<unknown> =>
  client.call(
    'reads',
    `isPaused ${topic}`,
    async () => await client.queue.isPaused(client.real(topic)),
    model => model.paused.includes(topic)
  )
