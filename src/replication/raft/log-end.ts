/** Elections compare logs by their ends: the higher last term wins, then the higher offset (Raft paper, 5.4.1). */
import type { Offset, Term } from '../../base/ids.ts'

export interface LogEnd {
  /** The term of the last entry; 0 if there is none. */
  readonly lastTerm: Term
  /** The offset after the last entry. */
  readonly endOffset: Offset
}

export function isLonger (a: LogEnd, b: LogEnd): boolean {
  return a.lastTerm > b.lastTerm || (a.lastTerm === b.lastTerm && a.endOffset > b.endOffset)
}
