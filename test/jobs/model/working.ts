/** The calls of workers, which either reserve jobs by hand or run a task. */
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import type { RingMQError, JobContext } from '../../../src/jobs/index.ts'
import type { Client, Held } from './client.ts'
import { cancel, deleteById, put } from './controlling.ts'
import { type Call, shown } from './history.ts'
import { briefTtrMs, type Named, type Outcome } from './model.ts'
import { children, stats } from './observing.ts'
import { delays } from './plans.ts'
import { claimedOf, mayPassOver } from './unseen-claims.ts'

/** A task that gets no job within this time is stopped. Either outcome is correct. */
const idleMs = 500

export async function reserve (
  client: Client,
  topic = client.anyTopic(),
  count: number = client.dice.pick([1, 1, 2])
): Promise<void> {
  const token = client.program.plans.name('t')
  const timeout = client.dice.pick([0, 0, 0, '10ms'])
  await client.call('changes', `reserve ${topic} ${count} as ${token}`, async () => {
    const jobs = await client.queue.reserveBatch(client.real(topic), count, { timeout })
    for (const job of jobs) {
      const held = { job, token, isEnding: false }
      client.held.push(held)
      client.process.reserved.push(held)
      client.process.noteSeen(job, token)
      client.learn(job.id)
    }
    return jobs.map(claimedOf)
  }, (model, seen, call) => model.claim(topic, count, token, seen, mayPassOver(client.program, call)))
  // The failed claim has its own record.
  if (client.last.effect !== 'certain') client.last.effect = 'none'
}

export async function finish (client: Client, held: Held, outcome: Outcome): Promise<void> {
  const { job, token } = Object.assign(held, { isEnding: true })
  const { queue } = client
  const verb = { done: 'complete', buried: 'bury', waiting: 'release' }[outcome.to]
  await client.call('changes', `${verb} #${job.id} ${token} ${shown(outcome)}`, async () => {
    if (outcome.to === 'done') await queue.complete(job, JSON.stringify(outcome.result))
    else if (outcome.to === 'buried') await queue.bury(job, { error: outcome.error })
    else await queue.release(job, { delay: delays[outcome.delay], postpone: outcome.isPostponed })
  }, model => model.finish(model.held(token, job.id), outcome))
  if (client.last.effect === 'certain') held.endedAt ??= client.last.end
}

/** Ends a reservation, and makes one first if the client has none. Some tokens are used again after their end. */
export async function work (client: Client): Promise<void> {
  const { held, dice, queue } = client
  if (held.length === 0) await reserve(client)
  if (held.length === 0) return
  const next = dice.chance(0.1) ? held[0]! : held.shift()!
  const { job, token } = next
  if (job.ttrMs === briefTtrMs) await sleep(briefTtrMs * dice.pick([0, 0.6, 1, 1.5]))
  if (dice.chance(0.4)) await children(client, job.id)
  if (dice.chance(0.2)) {
    await client.call(
      'changes',
      `touch #${job.id} ${token}`,
      async () => await queue.touch(job),
      model => model.touch(model.held(token, job.id))
    )
  }
  await finish(client, next, anyOutcome(client))
}

function anyOutcome ({ dice, program: { plans } }: Client): Outcome {
  if (dice.chance(0.6)) return { to: 'done', result: plans.name('r') }
  if (dice.chance(0.6)) return { to: 'buried', error: plans.name('e') }
  return { to: 'waiting', delay: plans.anyDelay(dice), isPostponed: dice.chance(0.5) }
}

/**
 * Runs a task for one job. Its own requests are not visible: the claim lies between its start and the call of its
 * handler, and the outcome is stored between the handler's end and the end of the stop.
 */
export async function runTask (client: Client, topic = client.anyTopic(), stopsAtOnce = false): Promise<void> {
  if ((await stats(client, topic))?.['ready'] === undefined) return
  const { library, history, plans, count } = client.program
  const token = plans.name('t')
  const begin = (text: string, step: Call['step']): Call =>
    history.begin({ client: client.name, text, isRead: false, step })
  const claim: Call = begin(
    `task ${topic} as ${token}`,
    model => model.claim(topic, 1, token, claim.seen as Named[] | undefined, mayPassOver(client.program, claim))
  )
  const stopping = Promise.withResolvers<void>()
  let end: Call | undefined
  let mayGiveUp = false
  let handling: Promise<string> | undefined
  const handle = async (run: JobContext): Promise<string> => {
    history.end(claim, 'certain', [claimedOf(run.job)])
    client.process.noteSeen(run.job, token)
    count('handler')
    // A task stores no outcome once it believes that the TTR has expired.
    mayGiveUp = run.job.ttrMs === briefTtrMs
    stopping.resolve()
    await actAsHandler(client, run, token)
    const hasDeleted = client.last.text.startsWith('delete')
    const isDone = client.dice.chance(0.75)
    const name = plans.name(isDone ? 'r' : 'e')
    const outcome: Outcome = isDone ? { to: 'done', result: name } : { to: 'buried', error: `PermanentError: ${name}` }
    end = begin(`handler of #${run.job.id} ends ${shown(outcome)}`, model => {
      // If the handler's own deletion has failed, the task repeats that.
      model.finish(model.held(token), hasDeleted ? { to: 'done' } : outcome)
      return 'ok'
    })
    if (!isDone) throw new library.PermanentError(name)
    return name
  }
  const task = new library.Task(client.queue, {
    topic: client.real(topic),
    retries: 1000,
    crashRetries: 100,
    timeout: '1h',
    handler: async (_, run) => await (handling = handle(run)),
    onError: () => stopping.resolve()
  })
  task.start()
  const timer = setTimeout(stopping.resolve, idleMs)
  if (!stopsAtOnce) await stopping.promise
  clearTimeout(timer)
  await task.close()
  await handling?.catch(() => {})
  if (end === undefined) history.end(claim, 'none', 'no job')
  else history.end(end, mayGiveUp ? client.program.effectOfFailure : 'certain', 'ok')
}

/** Stops a task while its claim is in flight, so that it gives the job back. */
export const stopTask = (client: Client): Promise<void> => runTask(client, client.anyTopic(), true)

async function actAsHandler (client: Client, run: JobContext, token: string): Promise<void> {
  const { dice } = client
  const { job: { id, ttrMs }, cutoff: signal } = run
  await children(client, client.learn(id), run)
  await client.yield(dice.pick([0, 2, 8]))
  if (dice.chance(0.1)) await put(client, undefined, true)
  if (dice.chance(0.1)) return await deleteById(client, id, token)
  const isCancelled = dice.chance(0.1) && await cancel(client, id) === true
  if ((!isCancelled && !signal.aborted) || ttrMs === briefTtrMs) return
  await client.call('reads', `abort of #${id}`, async () => {
    if (!signal.aborted) await once(signal, 'abort')
    return (signal.reason as RingMQError).code
  }, model => model.held(token) === undefined ? 'CANCELLED' : 'a running job')
}
