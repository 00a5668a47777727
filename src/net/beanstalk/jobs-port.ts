/** What the clients' sessions need of the broker around them. */
import type { ActorId } from '../../base/domain/ids.ts'
import type { JobMessage, JobRequest } from '../../actors/jobs/messages.ts'
import type { RequestBody, Reply } from '../../runtime/actor.ts'
import type { Flushable } from '../gateway/gateway.ts'

export type JobRequestBody = RequestBody<JobRequest>
/** What is told and not answered. */
export type JobNotice = Exclude<JobMessage, JobRequest>

/** Whoever asked. */
export interface JobRequester {
  /**
   * @param part   the number that the asker gave its question
   * @param reply  borrowed, bytes inside too; undefined: nobody who leads has answered, and nothing is known of what was asked for
   */
  onReply(part: number, reply: Reply | undefined): void
}

export interface JobsPort {
  /** Monotonic milliseconds. */
  readonly now: number
  /** Another one in each life of this edge. */
  readonly self: ActorId
  /**
   * Asks the leader of the jobs, whoever that is by then. The answer may come before this returns. What the question holds must stay as it is until
   * there is one.
   * @param waitMs  how long the leader itself may wait before it answers
   */
  ask(requester: JobRequester, part: number, request: JobRequestBody, waitMs: number): void
  /** Tells the leader, if there is one. The last `use-tubes` is told to later ones too, before they are asked anything. */
  tell(notice: JobNotice): void
  /** Returns a token that nobody has used. */
  nextToken(): number
  /** As {@link Gateway.flushAtTurnEnd}. */
  flushAtTurnEnd(session: Flushable): void
  /** Requests {@link JobsServer.turnEnded} at the end of this turn. */
  turnEnd(): void
}
