/**
 * Lends a link's {@link LinkWindow} to the partitions of one thread whose follower is catching up.
 *
 * ```
 *   request --> waits by rank --> loan --> read --> sent --> arrived --> on the follower's disk: repaid
 * ```
 * A partition also repays a loan whose message was lost or is no longer wanted. Every loan expires, so credit returns
 * whatever becomes of the partition or the follower, and a stalled disk cannot block the link. An expiry also shrinks
 * the window.
 */
import type { MemberId } from '../../../base/ids.ts'
import { linkCount, LinkWindow, type LinkWindowOptions } from './link-window.ts'

/** How often a thread with requests or loans looks for credit that other threads or a throttle have freed. */
const checkMs = 10
/** A loan expires this long after its last step. Reading and sending get extra time for their bytes. */
const stepMsMax = 2000
const bytesPerMsMin = 256
/** The most credit that one thread takes. It leaves space for current writes in its connection's queue of 16 MiB. */
const threadBytesMax = 12 * 1024 * 1024

export interface LinkCreditOptions extends LinkWindowOptions {
  /** Calls `callback` periodically until the returned function is called. */
  readonly every: (periodMs: number, callback: () => void) => () => void
  /** The rate of `replication_throttle` in bytes per second, if it is set. */
  readonly readRate?: number | undefined
}

export interface LoanRequest {
  /** A small integer. Lower ranks go first, and equal ones in the order of their requests. */
  readonly rank: number
  readonly bytesMax: number
  /** Whether the read will wait for `replication_throttle`. */
  readonly lags: boolean
  /** Whether a quota forbids sending for now. That holds up the later requests of the same rank too. */
  isHeld(): boolean
  granted(loan: Loan): void
}

export interface Loan {
  /** How much the borrower may read or send. The last batch may reach beyond that. */
  readonly allowedBytes: number
  bytes: number
  expiresAt: number
  /** Set from the sending of the message until its arrival. */
  sent: { readonly at: number, readonly carriedBytes: number } | undefined
}

/** Returns a function that finds this thread's credit for the link to a member. */
export function linkCredits (options: LinkCreditOptions): (member: MemberId) => LinkCredit {
  const links = new Array<LinkCredit | undefined>(linkCount)
  return member => (links[member % linkCount] ??= new LinkCredit(options, member % linkCount))
}

export class LinkCredit {
  readonly window: LinkWindow
  readonly #options: LinkCreditOptions
  /** By rank, the waiting requests and the times at which they were made. A follower of a partition has at most one. */
  readonly #requests: Array<Map<LoanRequest, number>> = []
  readonly #loans = new Set<Loan>()
  #isLending = false
  #stopChecks: (() => void) | undefined

  constructor (options: LinkCreditOptions, link: number) {
    this.#options = options
    this.window = new LinkWindow(options, link)
  }

  get now (): number {
    return this.#options.clock.monotonicMs()
  }

  /** Queues a request, which may be granted before this returns. */
  request (request: LoanRequest): void {
    while (this.#requests.length <= request.rank) this.#requests.push(new Map())
    this.#requests[request.rank]!.set(request, this.now)
    this.#stopChecks ??= this.#options.every(checkMs, () => this.#check())
    this.#lend()
  }

  withdraw (request: LoanRequest): void {
    this.#requests[request.rank]!.delete(request)
  }

  sent (loan: Loan, bytes: number): void {
    const { window, now } = this
    window.lentBytes += bytes - (this.#loans.has(loan) ? loan.bytes : 0)
    window.excessBytes = Math.max(window.excessBytes >> 1, bytes - loan.allowedBytes)
    loan.bytes = bytes
    loan.expiresAt = now + stepMsMax + bytes / bytesPerMsMin
    loan.sent = { at: now, carriedBytes: window.carriedBytes }
    // The loan may have expired during a slow read, but its bytes are on the link now.
    this.#loans.add(loan)
    this.#stopChecks ??= this.#options.every(checkMs, () => this.#check())
  }

  arrived (loan: Loan): void {
    if (loan.sent === undefined) return
    this.window.arrived(loan.bytes, this.now - loan.sent.at, loan.sent.carriedBytes)
    loan.sent = undefined
    loan.expiresAt = this.now + stepMsMax
  }

  /** Does nothing if the loan has expired or was repaid. */
  repay (loan: Loan): void {
    if (!this.#loans.delete(loan)) return
    this.window.lentBytes -= loan.bytes
    this.#lend()
  }

  #check (): void {
    const { now } = this
    for (const loan of this.#loans) {
      if (now < loan.expiresAt) continue
      // This outweighs the growth at the message's arrival, so a follower with a stalled disk gets less and less.
      this.window.resize(-2 * loan.bytes)
      this.repay(loan)
    }
    this.#lend()
    if (this.#loans.size > 0 || this.#requests.some(requests => requests.size > 0)) return
    this.#stopChecks?.()
    this.#stopChecks = undefined
  }

  #lend (): void {
    // A partition that is granted a loan may run at once, and make its next request.
    if (this.#isLending) return
    this.#isLending = true
    try {
      while (this.#lendToFirst());
    } finally {
      this.#isLending = false
    }
  }

  #lendToFirst (): boolean {
    const { window, now } = this
    window.renew(now)
    const first = this.#requests.find(requests => requests.size > 0 && !requests.keys().next().value!.isHeld())
    if (first === undefined || window.lentBytes >= threadBytesMax) {
      window.leaveQueue()
      return false
    }
    const [request, since] = first.entries().next().value!
    // Few reads may wait in the throttle, because a commit may come to depend on one of them.
    const readRate = request.lags ? this.#options.readRate ?? Infinity : Infinity
    const windowBytes = Math.min(window.bytes, readRate / 2)
    // A partition may always have two messages in flight, so it can fill the window alone.
    const allowedBytes = Math.min(request.bytesMax, Math.ceil(windowBytes / 2))
    const bytes = Math.min(request.bytesMax, allowedBytes + window.excessBytes)
    if (window.queue(request.rank, since, bytes, now) >= windowBytes) return false
    const expiresAt = now + stepMsMax + bytes / Math.min(bytesPerMsMin, readRate / 1000)
    const loan: Loan = { allowedBytes, bytes, expiresAt, sent: undefined }
    first.delete(request)
    this.#loans.add(loan)
    window.lentBytes += bytes
    request.granted(loan)
    return true
  }
}
