/** The interface through which beanstalkd sessions use the rest of the broker. */
import type { ActorId } from '../../base/ids.ts'
import type { JobMessage, JobRequest } from '../../actors/partition/jobs/messages.ts'
import type { RequestBody, Reply } from '../../runtime/actor.ts'
import type { Flushable } from '../gateway/gateway.ts'

export type JobRequestBody = RequestBody<JobRequest>
/** A message to the leader that has no reply. */
export type JobNotice = Exclude<JobMessage, JobRequest>

export interface JobRequester {
  /**
   * @param part   the number that the requester gave the request
   * @param reply undefined if no leader replied, so the outcome is unknown. The reply and its bytes are valid only
   *   during the call.
   */
  onReply(part: number, reply: Reply | undefined): void
}

export interface JobsIo {
  /** Monotonic milliseconds. */
  readonly now: number
  /** Identifies this sender to the leader. The id changes each time the thread's network actor starts. */
  readonly self: ActorId
  /**
   * Sends a request to the current leader of the job queue. The reply may come before this returns. The request's
   * contents must not change until the reply has come.
   * @param waitMs  how long the leader may wait before it replies
   */
  ask(requester: JobRequester, part: number, request: JobRequestBody, waitMs: number): void
  /**
   * Sends a one-way message to the leader, if there is one. The latest `use-tubes` is also sent to each new leader,
   * ahead of any request.
   */
  tell(notice: JobNotice): void
  /** Calls back when the leader has processed the earlier `use-tubes`, or cannot be reached. */
  confirmTubes?(done: () => void): void
  /** Returns an unused token, the number by which the leader identifies a reserve and the jobs that it gets. */
  nextToken(): number
  /** Has the session flush its responses at the end of this event loop turn; see {@link Gateway.flushAtTurnEnd}. */
  flushAtTurnEnd(session: Flushable): void
  /** Requests a call of {@link JobsServer.turnEnded} at the end of this event loop turn. */
  turnEnd(): void
}
