/**
 * Records the claims that no caller sees: those that fail, and those whose job is cancelled or given back before a
 * handler gets it. They show only between a queue and its storage. Some responses are also held back until their
 * reservations have expired, as in a frozen process.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type { JobStorage, RingMQError, StoredJob } from '../../../src/jobs/index.ts'
import type { Process, Program } from './client.ts'
import type { Dice } from './dice.ts'
import { silenceMsOf } from '../../../src/client/deadlines.ts'
import type { Call } from './history.ts'
import type { Link } from './link.ts'
import { briefTtrMs, type Model, type Named } from './model.ts'
import { nameIn } from './plans.ts'
import { refusalMs } from './sites.ts'

/** A waiting claim closes its connection if the brokers do not respond for about this long after its end. */
const giveUpMs = 1900
const lostAttemptsMax = 3

export const claimedOf = ({ id, body, attempts, crashes }: StoredJob): Named & Partial<StoredJob> => ({
  id,
  name: nameIn(body),
  attempts,
  crashes
})

/** A call that has dropped some jobs of its claim, as their confirmation failed, shows only the others. */
export const mayPassOver = ({ site: { lockedBy }, history }: Program, call: Call): boolean =>
  lockedBy === 'any program' ||
  history.changesDuring(call).some(({ client, text }) =>
    lockedBy === 'its program' || (call.client.startsWith(`${client}/`) && /^(confirm|give back)/.test(text))
  )

/** @returns a function that must be told of each job that reaches a worker, which records that claim itself */
export function recordUnseenClaims (
  storage: JobStorage,
  link: Link | undefined,
  client: string,
  program: Program,
  dice: Dice
): Process['noteSeen'] {
  const { history, plans, site } = program
  const [claim, finish] = [storage.claim.bind(storage), storage.finish.bind(storage)]
  const extend = storage.extend.bind(storage)
  const unseen = new Map<string, { call: Call, token: string, thawedAt?: number }>()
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
    // A request without a response may have reserved jobs, which the storage may give back at any later time.
    const recordLost = (effect: Call['effect']): void => {
      const { call, token } = record(count)
      const step = (model: Model): void => {
        while (model.giveBack(model.held(token)) === 'ok');
      }
      call.after = { ...call, effect }
      Object.assign(call, { text: `${call.text}, and give back`, effect: 'unknown', step })
    }
    // A retry finds the jobs of its token again. Only if they have expired meanwhile can it reserve and lose others.
    const lostAttempts = (): number => {
      const tookMs = performance.now() - startMs
      // A queue without a proxy closes a silent connection unseen.
      const lost = link === undefined ? Math.floor(tookMs / silenceMsOf(refusalMs)) : link.closes - closes!
      return site.repeatsClaims === true ? Math.min(lost, Math.ceil(tookMs / briefTtrMs), lostAttemptsMax) : 0
    }
    const jobs = await claim(topics, count, realToken, waiting).catch((error: RingMQError) => {
      if (error.code !== 'UNAVAILABLE') return failed(record(count).call, error)
      for (let left = Math.max(1, lostAttempts()); left > 0; left--) recordLost(program.effectOfFailure)
      throw error
    })
    const mayHaveGivenUp = waiting?.aborted === true && performance.now() - startMs >= giveUpMs
    if (site.repeatsClaims === true && mayHaveGivenUp) recordLost('unknown')
    for (let left = lostAttempts(); left > 0; left--) recordLost('optional')
    for (const job of jobs) unseen.set(`${job.id} ${realToken}`, record(1, [claimedOf(job)]))
    const brief = jobs.filter(job => job.ttrMs === briefTtrMs)
    if (brief.length > 0 && dice.chance(0.2)) {
      program.count('frozen claim')
      await sleep(1.5 * briefTtrMs)
      for (const { id } of brief) unseen.get(`${id} ${realToken}`)!.thawedAt = history.next()
    }
    if (jobs.some(({ crashes = 0 }) => crashes > 0)) program.count('claimAfterExpiry')
    return jobs
  }

  storage.extend = async (job, realToken, progress) => {
    const [token, start] = [unseen.get(`${job.id} ${realToken}`)?.token, history.next()]
    const isHeld = await extend(job, realToken, progress)
    if (isHeld || token === undefined || !unseen.has(`${job.id} ${realToken}`)) return isHeld
    const step = (model: Model): boolean => model.held(token) !== undefined
    history.end(
      history.begin({ client, text: `confirm #${job.id} ${token}`, isRead: false, step }, start),
      'certain',
      false
    )
    return false
  }

  storage.finish = async (job, realToken, outcome) => {
    const token = unseen.get(`${job.id} ${realToken}`)?.token
    if (token === undefined || outcome.to !== 'ready') return await finish(job, realToken, outcome)
    const step = (model: Model): unknown => model.giveBack(model.held(token), outcome.delayMs > 0 ? 'short' : 'none')
    const call = history.begin({ client, text: `give back #${job.id} ${token}`, isRead: false, step })
    // No client awaits this call, so it may still be in flight when the program ends.
    call.effect = 'unknown'
    program.count('giveBack')
    const isDone = await finish(job, realToken, outcome).catch(error => failed(call, error))
    history.end(call, 'certain', isDone ? 'ok' : 'NOT_RESERVED')
    return isDone
  }

  return ({ id, token: realToken }, token) => {
    const { call, thawedAt } = unseen.get(`${id} ${realToken}`)!
    history.calls.splice(history.calls.indexOf(call), 1)
    unseen.delete(`${id} ${realToken}`)
    if (thawedAt === undefined) return
    const step = (model: Model): string => model.held(token, id) === undefined ? 'NOT_RESERVED' : 'ok'
    history.end(
      history.begin({ client, text: `start #${id} after a freeze`, isRead: true, step }, thawedAt),
      'certain',
      'ok'
    )
  }
}
