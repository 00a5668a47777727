/**
 * Tells the follow-up jobs of workers from the puts of a producer, which a broker that is short of memory refuses. The
 * SDK marks the puts of its handlers. Any other connection may belong to a worker until it is refused, and again after
 * it has finished a job.
 */
import type { PutJobs } from '../../../../actors/partition/jobs/messages.ts'

const sessions = new WeakMap<object, 'marks' | 'refused'>()

export function originOf (session: object, isFollowUp: boolean): PutJobs['origin'] {
  if (!isFollowUp) return sessions.has(session) ? 'producer' : undefined
  sessions.set(session, 'marks')
  return 'worker'
}

export function noteRefusal (session: object): void {
  if (!sessions.has(session)) sessions.set(session, 'refused')
}

export function noteFinish (session: object): void {
  if (sessions.get(session) === 'refused') sessions.delete(session)
}
