/** The request and the loans of one partition for one follower that is catching up. */
import type { Offset } from '../../../base/ids.ts'
import type { Progress } from '../../raft/progress.ts'
import type { LoanRequest, LinkCredit, Loan } from './link-credit.ts'

/** The order in which partitions get credit. */
export const Urgency = { internalCommit: 0, commit: 1, internal: 2, needed: 3, ordinary: 4, quota: 5 } as const

/**
 * For this long, a partition that has begun to copy goes before the others of its urgency. Few partitions copy at a
 * time, and a long log does not keep the short ones waiting.
 */
const turnMs = 2000

export class Borrower {
  readonly progress: Progress
  /** The ticks to wait after a lost message or a failed read, which might otherwise be repeated without a pause. */
  pauseTicks = 0
  /** The urgency of the latest request. */
  urgency = 0
  readonly #link: LinkCredit
  readonly #wake: () => void
  #request: LoanRequest | undefined
  /** The loan for the next message. */
  #loan: Loan | undefined
  #isWaking = false
  readonly #sent: Array<{ readonly loan: Loan, readonly endOffset: Offset }> = []
  #turnEnd = -Infinity

  /** @param wake  has the partition call {@link woke} and replicate, in a later event */
  constructor (progress: Progress, link: LinkCredit, wake: () => void) {
    this.progress = progress
    this.#link = link
    this.#wake = wake
  }

  get waits (): boolean {
    return this.#request !== undefined || this.pauseTicks > 0
  }
  get isIdle (): boolean {
    return !this.waits && this.#loan === undefined && this.#sent.length === 0
  }
  /** The credit for the next message; 0 if there is none. */
  get allowedBytes (): number {
    return this.#loan?.allowedBytes ?? 0
  }

  request (urgency: number, need: Pick<LoanRequest, 'bytesMax' | 'lags' | 'isHeld'>): void {
    this.#repayUnused()
    this.urgency = urgency
    // Partitions with waiting commits alternate, so that one which lacks little is done soon.
    const isInTurn = urgency > Urgency.commit && this.#link.now < this.#turnEnd
    let isLater = false
    this.#request = {
      ...need,
      rank: 2 * urgency + (isInTurn ? 0 : 1),
      granted: loan => {
        this.#request = undefined
        this.#loan = loan
        if (!isInTurn) this.#turnEnd = this.#link.now + turnMs
        this.#isWaking = isLater
        if (isLater) this.#wake()
      }
    }
    this.#link.request(this.#request)
    isLater = true
  }

  withdraw (): void {
    if (this.#request !== undefined) this.#link.withdraw(this.#request)
    this.#request = undefined
  }

  woke (): void {
    this.#isWaking = false
  }

  /** @returns whether the message was sent on credit */
  sent (endOffset: Offset, bytes: number): boolean {
    const loan = this.#loan
    if (loan === undefined) return false
    this.#loan = undefined
    this.#sent.push({ loan, endOffset })
    this.#link.sent(loan, bytes)
    return true
  }

  /** Takes note that the follower has received the log up to `offset`, although it may not be on its disk yet. */
  arrived (offset: Offset): void {
    for (const { loan, endOffset } of this.#sent) if (endOffset <= offset) this.#link.arrived(loan)
  }

  /**
   * Repays the loans whose messages are acknowledged, lost or no longer to be sent.
   * @returns whether a message was lost, or a loan was of no use, as after a failed read
   */
  settle (): boolean {
    const { state, match, loading, isPresent } = this.progress
    while (this.#sent.length > 0 && this.#sent[0]!.endOffset <= match) this.#link.repay(this.#sent.shift()!.loan)
    const isUnused = this.#loan !== undefined && !loading && !this.#isWaking
    if (isUnused) this.#repayUnused()
    if (state === 'replicate' && isPresent) return isUnused
    const hasLost = this.#sent.length > 0
    this.close()
    return hasLost
  }

  close (): void {
    this.withdraw()
    this.#repayUnused()
    for (const { loan } of this.#sent.splice(0)) this.#link.repay(loan)
  }

  #repayUnused (): void {
    const loan = this.#loan
    this.#loan = undefined
    if (loan !== undefined) this.#link.repay(loan)
  }
}
