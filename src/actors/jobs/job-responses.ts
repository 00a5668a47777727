/** Gives each request, other than a claim, exactly one response, also if the leader is deposed first. */
import { ErrorCode } from '../../domain/error-code.ts'
import { ReadIndexQueue } from '../../replica/read-index-queue.ts'
import type { Outbox, Reply } from '../../runtime/actor.ts'
import type { PendingReplica } from '../pending/ports.ts'
import {
  emptyReply,
  isRepeatable,
  type JobDone,
  type JobRequest,
  reject,
  type ResultOf,
  type Retried
} from './messages.ts'
import { OpenRequests } from './open-requests.ts'

/** Returns the name that all attempts of a call share, or undefined if the request has no retry token. */
export function callOf (request: JobRequest): string | undefined {
  const { retry } = request as Retried
  return retry && `${request.kind} ${retry.sender} ${retry.sequence}`
}

export class JobResponses {
  readonly open = new OpenRequests<JobRequest>()
  /** The names of the calls that have an open request. */
  readonly calls = new Set<string>()
  /** Responses that wait for ReadIndex, at most one for each request in flight. */
  readonly #reads: ReadIndexQueue<() => void>

  constructor (replica: PendingReplica) {
    this.#reads = new ReadIndexQueue(replica)
  }

  /** Delays a response that is true only if this replica still leads. */
  confirm (out: Outbox, respond: () => void): void {
    this.#reads.add(respond, out)
    out.turnEnd()
  }

  /** @param end  the exclusive offset up to which the store has applied the log */
  serveConfirmed (end: number): void {
    while (this.#reads.hasReady(end)) this.#reads.take()()
  }

  send<R extends Reply> (request: JobRequest, reply: R, out: Outbox): void {
    // If leadership was lost meanwhile, the request has already been rejected.
    if (this.#close(request)) out.tell(request.replyTo, reply)
  }

  /** Sends the response that the request declares. Frequent requests use {@link send}, which copies nothing. */
  succeed<R extends JobRequest> (request: R, result: ResultOf<R['kind']>, out: Outbox): void {
    this.send(request, { ...emptyReply(request, ErrorCode.NONE), ...result }, out)
  }

  /** @param isRepeated  whether an earlier request with the same token has already done it */
  done (request: JobRequest, isDone: boolean, out: Outbox, isRepeated = false): void {
    const { correlation } = request
    const reply: JobDone = { kind: 'job-done', correlation, errorCode: ErrorCode.NONE, isDone, isRepeated }
    // A deposed leader may have stale state, so confirm leadership before reporting failure.
    if (isDone) this.send(request, reply, out)
    else this.confirm(out, () => this.send(request, reply, out))
  }

  /** Rejects a request because the leader cannot append now. A retry reaches either this leader or its successor. */
  fail (request: JobRequest, out: Outbox): void {
    this.reject(request, ErrorCode.NOT_LEADER_OR_FOLLOWER, out)
  }

  reject (request: JobRequest, errorCode: number, out: Outbox, errorMessage?: string): void {
    this.#close(request)
    reject(request, errorCode, out, errorMessage)
  }

  /** Rejects all open requests after the loss of leadership. */
  stop (out: Outbox): void {
    // The outcome of a put or a kick is unknown, so its error must not invite an automatic retry.
    for (const request of this.open.takeAll()) {
      reject(request, isRepeatable(request) ? ErrorCode.NOT_LEADER_OR_FOLLOWER : ErrorCode.REQUEST_TIMED_OUT, out)
    }
    this.#reads.clear()
    this.calls.clear()
  }

  #close (request: JobRequest): boolean {
    if (this.calls.size > 0) this.calls.delete(callOf(request) ?? '')
    return this.open.delete(request)
  }
}
