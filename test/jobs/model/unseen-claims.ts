/**
 * Records the claims that no caller sees: those that fail, and those whose job is cancelled or given back before a
 * handler gets it. They show only between a queue and its storage.
 */
import type { JobStorage, RingMQError, StoredJob } from '../../../src/jobs/index.ts'
import type { Program } from './client.ts'
import type { Call } from './history.ts'
import type { Link } from './link.ts'
import type { Model, Named, Outcome } from './model.ts'
import { nameIn } from './plans.ts'

/** A waiting claim closes its connection if the brokers do not respond for about this long after its end. */
const giveUpMs = 1900
const givenBack: Outcome = { to: 'waiting', delay: 'none', isPostponed: true }

export const claimedOf = ({ id, body, attempts }: StoredJob): Named & { attempts: number } => ({
  id,
  name: nameIn(body),
  attempts
})

export const mayPassOver = ({ site: { lockedBy }, history }: Program, call: Call): boolean =>
  lockedBy === 'any program' || (lockedBy === 'its program' && history.changesDuring(call).length > 0)

/** @returns a function that must be told of each job that reaches a worker, which records that claim itself */
export function recordUnseenClaims (
  storage: JobStorage,
  link: Link | undefined,
  client: string,
  program: Program
): (id: number, token: string) => void {
  const { history, plans, site } = program
  const [claim, finish] = [storage.claim.bind(storage), storage.finish.bind(storage)]
  const unseen = new Map<string, { call: Call, token: string }>()
  const failed = (call: Call, error: RingMQError): never => {
    history.end(
      call,
      error.code !== 'UNAVAILABLE' ? 'none' : program.effectOfFailure,
      error.code
    )
    throw error
  }

  storage.claim = async (topics, count, realToken, waiting) => {
    const [start, startMs, closes] = [history.next(), performance.now(), link?.closes]
    const topic = plans.topics.find(topic => plans.real(topic) === topics[0])!
    const record = (count: number, seen?: Named[]): { call: Call, token: string } => {
      const token = plans.name('t')
      const step = (model: Model): unknown => model.claim(topic, count, token, seen, mayPassOver(program, call))
      const call = history.begin({ client, text: `claim ${topic} ${count} as ${token}`, isRead: false, step }, start)
      history.end(call, 'certain', seen)
      return { call, token }
    }
    const jobs = await claim(topics, count, realToken, waiting).catch(error => failed(record(count).call, error))
    const mayHaveGivenUp = waiting?.aborted === true && performance.now() - startMs >= giveUpMs
    if (site.repeatsClaims === true && (link?.closes !== closes || mayHaveGivenUp)) {
      const { call, token } = record(count)
      const step = (model: Model): void => {
        while (model.finish(model.held(token), givenBack) === 'ok');
      }
      call.after = { ...call, effect: mayHaveGivenUp ? 'unknown' : 'optional' }
      Object.assign(call, { text: `${call.text}, and give back`, effect: 'unknown', step })
    }
    for (const job of jobs) unseen.set(`${job.id} ${realToken}`, record(1, [claimedOf(job)]))
    return jobs
  }

  storage.finish = async (job, realToken, outcome) => {
    const token = unseen.get(`${job.id} ${realToken}`)?.token
    if (token === undefined || outcome.to !== 'ready') return await finish(job, realToken, outcome)
    const step = (model: Model): unknown => model.finish(model.held(token), givenBack)
    const call = history.begin({ client, text: `give back #${job.id} ${token}`, isRead: false, step })
    const isDone = await finish(job, realToken, outcome).catch(error => failed(call, error))
    history.end(call, 'certain', isDone ? 'ok' : 'NOT_RESERVED')
    return isDone
  }

  return (id, token) => {
    history.calls.splice(history.calls.indexOf(unseen.get(`${id} ${token}`)!.call), 1)
    unseen.delete(`${id} ${token}`)
  }
}
