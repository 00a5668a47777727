/**
 * The followers that wait for a repair, and that an intact leader therefore does not report as in sync. A follower
 * gives itself away by asking for batches. The leader then asks it every second whether it still has damage.
 *
 * A late request costs a follower its place for a second. If a reply is lost or the leader changes, the follower's next
 * attempt names it again. Commits and `min.insync.replicas` still count it, because it stores new batches safely.
 */
import type { Message } from '../../../base/effect.ts'
import type { MemberId } from '../../../base/ids.ts'
import { isReply, type Outbox } from '../../../runtime/actor.ts'
import type { BatchesRead } from './messages.ts'
import type { RepairedReplica } from './options.ts'

interface MemberDue extends Message {
  readonly kind: 'damaged-member-due'
  readonly member: MemberId
}

/** Asks a member for a `batches-read` without batches, and returns the request's correlation id. */
type AskStatus = (member: MemberId, out: Outbox) => number

const askEveryMs = 1000

export class DamagedMembers {
  readonly #replica: RepairedReplica
  readonly #ask: AskStatus
  /** Each member has either a request in flight, whose correlation id this is, or a timer. */
  readonly #members = new Map<MemberId, number | undefined>()

  constructor (replica: RepairedReplica, ask: AskStatus) {
    this.#replica = replica
    this.#ask = ask
  }

  has (member: MemberId): boolean {
    return this.#members.has(member)
  }

  /** A replica with damage of its own keeps no list, because the others are then no worse than itself. */
  add (member: MemberId, out: Outbox): void {
    if (this.has(member) || this.#replica.log.damage.count > 0) return
    this.#replica.inSyncSet.version++
    this.#askLater(member, out)
  }

  /** @returns whether the message was for this list */
  receive (message: Message, out: Outbox): boolean {
    if (message.kind === 'damaged-member-due') {
      const { member } = message as MemberDue
      const { role, log } = this.#replica
      if (role === 'leader' && log.damage.count === 0) this.#members.set(member, this.#ask(member, out))
      else this.#remove(member)
      return true
    }
    if (this.#members.size === 0 || !isReply(message)) return false
    const member = this.#members.keys().find(member => this.#members.get(member) === message.correlation)
    if (member === undefined) return false
    if ((message as Partial<BatchesRead>).isDamaged === true) this.#askLater(member, out)
    else this.#remove(member)
    return true
  }

  #askLater (member: MemberId, out: Outbox): void {
    this.#members.set(member, undefined)
    out.timer<MemberDue>(askEveryMs, { kind: 'damaged-member-due', member })
  }

  #remove (member: MemberId): void {
    this.#members.delete(member)
    this.#replica.inSyncSet.version++
  }
}
