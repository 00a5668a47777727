/**
 * Decides, on a leader, whether a follower that cannot repair a segment may give up its log and copy the leader's.
 *
 * Invariant: at most one replica at a time lacks its log for this reason, and another is known to be intact. The leader
 * first reads its own log, and the group must be able to spare the follower. A follower acts on the consent only in the
 * term in which it asked. A later leader counts it only after a response in the later term.
 */
import type { MemberId } from '../../../base/ids.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import { noMember } from '../../raft/configuration.ts'
import type { RepairedReplica } from './options.ts'

/** A follower that was allowed to give up its log has done so by then, or no longer waits for the reply. */
const consentMs = 30_000
/** A check is valid for this long, and for twice as long as it took, because the follower asks only now and then. */
const validMsMin = 60_000

export class ReplacementConsent {
  /** Whether the owner should read the whole log, and then call {@link checked}. */
  needsCheck = false
  readonly #replica: RepairedReplica
  #intactUntilMs = 0
  #last = { member: noMember, untilMs: 0 }
  /** The round of heartbeats that the previous request has started. */
  #probe = { term: 0, round: 0, untilMs: 0 }

  constructor (replica: RepairedReplica) {
    this.#replica = replica
  }

  /** The first request is refused, because an idle group does not show whether a replica has crashed meanwhile. */
  request (member: MemberId, out: Outbox, now: number): boolean {
    const { role, term, log } = this.#replica
    const isOthersTurn = member !== this.#last.member && now < this.#last.untilMs
    if (role !== 'leader' || isOthersTurn || log.damage.count > 0) return false
    const { round, ...probe } = this.#probe
    const isConfirmed = probe.term === term && now < probe.untilMs && this.#replica.canSpare(member, round)
    this.needsCheck = isConfirmed && now >= this.#intactUntilMs
    const isAllowed = isConfirmed && !this.needsCheck
    if (isAllowed) this.#last = { member, untilMs: now + consentMs }
    this.#probe = { term, round: this.#replica.readIndex(out), untilMs: isAllowed ? 0 : now + consentMs }
    return isAllowed
  }

  /** Records that the log was read to its end. Any damage is on the log's list by now. */
  checked (begunMs: number, now: number): void {
    this.#intactUntilMs = now + validMsMin + 2 * (now - begunMs)
  }
}
