/**
 * Ensures that each job request gets exactly one response, even if the leader is deposed first. Requests to reserve
 * jobs (claims) are tracked separately.
 */
import { assert } from '../../../base/assert.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import { ReadIndexQueue } from '../../../replication/replica/read-index-queue.ts'
import type { Outbox, Reply } from '../../../runtime/actor.ts'
import type { PendingReplica } from '../pending/io.ts'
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

/**
 * Returns a key that is the same for a request and all its retries, or undefined if it has no retry token.
 * @param sequence  selects another call of the same sender
 */
export function callOf (request: JobRequest, sequence?: number): string | undefined {
  const { retry } = request as Retried
  return retry && `${request.kind} ${retry.sender} ${sequence ?? retry.sequence}`
}

export class JobResponses {
  readonly open = new OpenRequests<JobRequest>()
  /** The retry keys (see `callOf`) of the unanswered requests, to recognize a retry of one that is in progress. */
  readonly calls = new Set<string>()
  /** The responses that wait for Raft's ReadIndex to confirm leadership, at most one per request in flight. */
  readonly #reads: ReadIndexQueue<() => void>

  constructor (replica: PendingReplica) {
    this.#reads = new ReadIndexQueue(replica)
  }

  /** Calls `respond` once a majority has confirmed that this replica still leads, so the response is not stale. */
  confirm (out: Outbox, respond: () => void): void {
    this.#reads.add(respond, out)
    out.turnEnd()
  }

  /** Sends the responses whose leadership check has succeeded. `end` is how far the log has been applied. */
  serveConfirmed (end: number): void {
    while (this.#reads.hasReady(end)) this.#reads.take()()
  }

  send<R extends Reply> (request: JobRequest, reply: R, out: Outbox): void {
    // If leadership was lost meanwhile, the request has already been rejected.
    if (this.#close(request)) out.tell(request.replyTo, reply)
  }

  /** Sends a success response with these result fields. Frequent requests use {@link send} to avoid the copy. */
  succeed<R extends JobRequest> (request: R, result: ResultOf<R['kind']>, out: Outbox): void {
    this.send(request, { ...emptyReply(request, ErrorCode.NONE), ...result }, out)
  }

  /** Replies whether the change was made. `isRepeated` marks a retry (same token) of a request that had succeeded. */
  done (request: JobRequest, isDone: boolean, out: Outbox, isRepeated = false): void {
    const { correlation } = request
    const reply: JobDone = { kind: 'job-done', correlation, errorCode: ErrorCode.NONE, isDone, isRepeated }
    // This leader may have been replaced without knowing it, so confirm that it still leads before reporting failure.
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

  /** Rejects a request whose condition does not hold. A newer leader may know better, so leadership is confirmed. */
  changed (request: JobRequest, subject: string, out: Outbox): void {
    const text = `${subject} changed since the client has looked`
    this.confirm(out, () => this.reject(request, ErrorCode.INVALID_UPDATE_VERSION, out, text))
  }

  /** Rejects all open requests after the loss of leadership. */
  stop (out: Outbox): void {
    // A put or kick may have taken effect and is unsafe to repeat, so its error must not cause an automatic retry.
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

  checkInvariants (): void {
    const calls = this.open.all.flatMap(request => callOf(request) ?? [])
    const isSame = calls.length === this.calls.size && calls.every(call => this.calls.has(call))
    assert(isSame, 'each call in progress has exactly one open request')
  }
}
