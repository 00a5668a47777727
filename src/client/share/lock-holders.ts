/**
 * The member ids under which a consumer holds locks. An acknowledgement that got no response may still reach its leader
 * at any time, and would then end a newer lock of the same id. So the consumer takes all further locks under a new id.
 * RingMQ's leaders do not require that the coordinator knows it.
 */
import type { MemberName } from './share-member.ts'

const recentMax = 4
/** A member id has at most 36 characters, which leaves room for a hyphen and three digits in base 36. */
const suffixCount = 36 ** 3

export class LockHolders {
  /** The latest holders, newest first. */
  readonly recent: MemberName[]
  readonly #member: MemberName
  #retiredCount = 0

  constructor (member: MemberName) {
    this.#member = member
    this.recent = [member]
  }

  get current (): MemberName {
    return this.recent[0]!
  }

  /** Stops fetching as this holder. The locks that it has stay valid. */
  retire (holder: MemberName): void {
    if (holder !== this.current) return
    const suffix = (++this.#retiredCount % suffixCount).toString(36)
    this.recent.unshift({ ...this.#member, memberId: `${this.#member.memberId}-${suffix}` })
    this.recent.splice(recentMax)
  }
}
