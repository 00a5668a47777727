/** How the clients of a job queue send their requests and reserve jobs. */
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import type { AnyApi, RequestToWrite } from '../../../src/protocol/api.ts'
import { jobReserve } from '../../../src/protocol/apis/jobs.ts'
import type { Invariant } from '../invariant.ts'
import type { JobHeld } from '../job-observations.ts'
import type { Ledger } from './ledger.ts'
import type { Response, SimClient } from './sim-client.ts'

export interface JobCallsOptions {
  /** The name of these jobs' place, for the invariants. */
  readonly name: string
  /** Tokens count from here, so that no two groups of clients in a run have the same one. */
  readonly firstToken: number
  readonly ledger: Ledger
  readonly tell: (what: (invariant: Invariant) => void) => void
}

export interface Claim {
  readonly tubes?: readonly string[]
  readonly id?: number
  readonly token: number
  readonly limit: number
  readonly maxWaitMs: number
}

type Claimed = Pick<NonNullable<Response<typeof jobReserve>>, 'errorCode' | 'jobs'>

/** How much longer than its wait a request may take. */
const timeoutMs = 3000
/** Clocks may be so much too fast. */
const clockShare = 0.88

export class JobCalls {
  readonly #options: JobCallsOptions
  #token: number
  #open = 0

  constructor (options: JobCallsOptions) {
    this.#options = options
    this.#token = options.firstToken
  }

  get isIdle (): boolean {
    return this.#open === 0
  }

  nextToken (): number {
    return ++this.#token
  }

  /** @param done  gets undefined if it is unknown whether jobs are reserved */
  reserve (client: SimClient, claim: Claim, done: (held: JobHeld[] | undefined) => void): void {
    const received = this.claiming(client, claim.token)
    this.call(client, jobReserve, 0, claim, response => done(received(response)))
  }

  /** Tells the invariants that a claim is sent. Returns a function for its response, which tells them its jobs. */
  claiming (client: SimClient, token: number): (response: Claimed | undefined) => JobHeld[] | undefined {
    const { name: place, tell } = this.#options
    const requestedMs = client.world.nowMs
    tell(invariant => invariant.claimSent?.(token, requestedMs))
    return response => {
      if (response?.errorCode !== ErrorCode.NONE) return undefined
      const fromMs = client.world.nowMs
      const held = response.jobs.map(({ id, ttrMs, body }): JobHeld => ({
        place,
        id,
        token,
        worker: client.name,
        text: Buffer.from(body).toString(),
        requestedMs,
        fromMs,
        ttrMs: ttrMs * clockShare,
        untilMs: requestedMs + ttrMs * clockShare
      }))
      client.world.note(
        'jobs',
        0,
        () => `${client.name}: has ${held.map(({ id }) => id).join(' ')} with token ${token}`
      )
      for (const job of held) tell(invariant => invariant.jobHeld?.(job))
      return held
    }
  }

  /** Sends a request to the leader of partition 0 of the client's topic. */
  call<A extends AnyApi> (
    client: SimClient,
    api: A,
    version: number,
    request: RequestToWrite<A>,
    done: (response: Response<A>) => void
  ): void {
    const leader = client.leaderOf(0) ?? client.anyServer()
    const { maxWaitMs = 1000 } = request as { readonly maxWaitMs?: number }
    this.#open++
    client.call(leader, api, version, request, response => {
      const code = (response as { readonly errorCode: number } | undefined)?.errorCode
      this.#options.ledger.count(code === undefined ? 'unknown' : code === ErrorCode.NONE ? 'ok' : 'failed')
      // A broker may lack the zone of a schedule.
      if (code === ErrorCode.INVALID_REQUEST && !/zone .* is unknown/.test(JSON.stringify(response))) {
        client.world.violate('SoundRequestTaken', `${client.name} was told ${JSON.stringify(response)} for ${api.name}`)
      }
      // The call stays open until the invariants know its outcome: a delete without a response may have happened.
      const end = (): void => {
        this.#open--
        done(response)
      }
      if (code === ErrorCode.NONE) end()
      else client.refresh(end)
    }, maxWaitMs + timeoutMs)
  }
}
