/**
 * A client that waits for jobs. If its connection ends, so does its wait, and the leader takes back the jobs that it
 * has not sent yet. Jobs that come all the same stay reserved: the client may have got them with the same token over
 * another connection, and would share them with the next worker if they were given back.
 */
import type { ClaimJob, ClaimJobs, EndClaim, JobsClaimed } from '../../../actors/jobs/messages.ts'
import type { ActorId } from '../../../base/domain/ids.ts'
import type { RequestBody, Reply, Undeliverable } from '../../../runtime/actor.ts'
import type { Exchange, Work } from '../session.ts'
import type { Requester } from '../../gateway/requests-in-flight.ts'
import type { RequestContext } from '../request-context.ts'
import { undeliverableCode } from './undeliverable.ts'

export class JobClaim implements Requester, Work {
  readonly #exchange: Exchange
  readonly #context: RequestContext
  readonly #target: ActorId
  readonly #token: number

  /** @param target  who leads the jobs */
  constructor (exchange: Exchange, context: RequestContext, target: ActorId, token: number) {
    this.#exchange = exchange
    this.#context = context
    this.#target = target
    this.#token = token
  }

  ask (body: RequestBody<ClaimJobs | ClaimJob>, deadlineMs: number): void {
    this.#exchange.work = this
    this.#context.gateway.request(this, 0, this.#target, body, 0, deadlineMs)
  }

  handleResponse (_part: number, reply: Reply): void {
    this.#exchange.work = undefined
    if (reply.kind === 'undeliverable') {
      return this.#exchange.respond({ errorCode: undeliverableCode(reply as Undeliverable) })
    }
    const { errorCode, jobs } = reply as JobsClaimed
    // The answer leaves later than the memory of the bodies is somebody else's.
    this.#exchange.respond({ errorCode, jobs: jobs.map(job => ({ ...job, body: job.body.slice() })) })
  }

  /** The jobs that are there by now are the answer. */
  stopWaiting (): void {
    this.#context.gateway.tell<EndClaim>(this.#target, { kind: 'end-claim', token: this.#token })
  }

  abandoned (): void {
    this.#context.gateway.tell<EndClaim>(this.#target, { kind: 'end-claim', token: this.#token, isAbandoned: true })
  }

  release (): void {}
}
