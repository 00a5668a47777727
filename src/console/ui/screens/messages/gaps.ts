/** Adds up the messages that the pages of a search, or the events of a tail, could not judge. */
import type { Gap } from '../../../api/schemas/common.ts'
import { openTransaction } from '../../../api/schemas/endpoint.ts'
import { plural } from '../../text/format.ts'

/**
 * An earlier gap without a count is dropped, because a later page tries those partitions again. No page returns to what
 * an open transaction has hidden.
 */
export function addGaps (earlier: readonly Gap[], later: readonly Gap[]): Gap[] {
  const counted = [...earlier, ...later].filter(gap => gap.messages !== undefined)
  const sums = [...new Set(counted.map(gap => gap.code))].map(code => {
    const same = counted.filter(gap => gap.code === code)
    const messages = unjudgedIn(same)
    return { code, messages, detail: same[0]!.detail.replace(/^.*? messages?/, plural(messages, 'message')) }
  })
  return [...sums, ...earlier.filter(isHidden), ...later.filter(gap => gap.messages === undefined)]
}

export const isHidden = ({ code }: Gap): boolean => code === openTransaction

export const unjudgedIn = (gaps: readonly Gap[]): number => gaps.reduce((sum, { messages = 0 }) => sum + messages, 0)
