/**
 * A client's request to reserve jobs. If the connection closes, the wait ends and the leader takes back the jobs that
 * it has not sent. Jobs that it has already sent stay reserved: the client may have received them by retrying with the
 * same token on another connection, and releasing them would give them to a second worker.
 */
import type { ClaimJob, ClaimJobs, EndClaim, JobsClaimed } from '../../../../actors/partition/jobs/messages.ts'
import { tubeResource } from '../../../../protocol/domain/acl.ts'
import type { ActorId } from '../../../../base/ids.ts'
import type { RequestBody, Reply, Undeliverable } from '../../../../runtime/actor.ts'
import type { Exchange, Polled, Work } from '../../session.ts'
import type { Requester } from '../../../gateway/requests-in-flight.ts'
import type { RequestContext } from '../../request-context.ts'
import { undeliverableCode } from '../undeliverable.ts'
import { CopiedBodies } from './copied-bodies.ts'

/** The fields by which the job queue's leader identifies a request to reserve jobs. */
type ClaimKey = Pick<EndClaim, 'token' | 'caller'>

export class JobClaim implements Requester, Work {
  readonly #exchange: Exchange
  readonly #context: RequestContext
  readonly #target: ActorId
  readonly #key: ClaimKey
  #tubes: readonly string[] | undefined

  /** @param target  the leader of the job queue */
  constructor (exchange: Exchange, context: RequestContext, target: ActorId, key: ClaimKey) {
    this.#exchange = exchange
    this.#context = context
    this.#target = target
    this.#key = key
  }

  ask (body: RequestBody<ClaimJobs | ClaimJob>, deadlineMs: number): void {
    this.#exchange.work = this
    if (body.kind === 'claim-jobs') this.#tubes = body.tubes
    this.#context.gateway.request(this, 0, this.#target, body, 0, deadlineMs)
  }

  handleResponse (_part: number, reply: Reply): void {
    this.#exchange.work = undefined
    if (reply.kind === 'undeliverable') {
      return this.#exchange.respond({ errorCode: undeliverableCode(reply as Undeliverable) })
    }
    const copies = this.#exchange.work = new CopiedBodies(this.#context.reader)
    this.#exchange.respond(copies.of(reply as JobsClaimed))
  }

  /** Tells the leader to reply now, with the jobs that it has so far. */
  stopWaiting (): void {
    this.#context.gateway.tell<EndClaim>(this.#target, { kind: 'end-claim', ...this.#key })
  }

  polled (): Polled {
    return { topics: this.#tubes?.map(tube => ({ name: tubeResource(tube) })) ?? [] }
  }

  /** Ends the wait after a change of the ACLs. The client then polls again, and is checked against the new ACLs. */
  interrupt (): void {
    this.stopWaiting()
  }

  abandoned (): void {
    this.#context.gateway.tell<EndClaim>(this.#target, { kind: 'end-claim', ...this.#key, isAbandoned: true })
  }

  release (): void {}
}
