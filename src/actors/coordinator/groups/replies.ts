/**
 * Sends the coordinator's replies, or holds them back until the changes they report are committed to the log. Also
 * provides the default fields of JoinGroup and SyncGroup replies.
 */
import type { ActorId } from '../../../base/ids.ts'
import { type Message, type Outbox, type Reply, undeliverable } from '../../../runtime/actor.ts'
import { type Caller, noBytes } from './member.ts'
import type { GroupReply, Joined, Synced } from './messages.ts'

export type ReplySink = Pick<Outbox, 'tell'>

export class HeldReplies implements ReplySink {
  readonly #held: Array<{ readonly to: ActorId, readonly reply: Reply }> = []

  tell (to: ActorId, message: Message): void {
    this.#held.push({ to, reply: message as Reply })
  }

  release (out: ReplySink): void {
    for (const { to, reply } of this.#held) out.tell(to, reply)
  }

  /** Sends the withheld replies, or errors in their place if their log entries may not have been committed. */
  settle (committed: boolean, out: ReplySink): void {
    if (committed) return this.release(out)
    for (const { to, reply } of this.#held) reject({ replyTo: to, correlation: reply.correlation }, out)
  }
}

export function respond ({ replyTo }: Caller, reply: GroupReply, out: ReplySink): void {
  out.tell(replyTo, reply)
}

/** Rejects a request, so that the caller retries at the next coordinator. */
export function reject ({ replyTo, correlation }: Caller, out: ReplySink): void {
  out.tell(replyTo, undeliverable(correlation, 'restarting'))
}

export function rejectJoin (to: Caller, memberId: string, errorCode: number, out: ReplySink): void {
  out.tell(to.replyTo, joined(to, { memberId, errorCode }))
}

export function rejectSync (to: Caller, errorCode: number, out: ReplySink): void {
  out.tell(to.replyTo, synced(to, { errorCode }))
}

/** Returns the part of a request that is needed to reply later. */
export function caller ({ replyTo, correlation }: Caller): Caller {
  return { replyTo, correlation }
}

export function joined ({ correlation }: Caller, fields: Partial<Joined>): Joined {
  return {
    kind: 'joined',
    correlation,
    errorCode: 0,
    generation: -1,
    protocolType: null,
    protocolName: null,
    leader: '',
    skipAssignment: false,
    memberId: '',
    members: [],
    ...fields
  }
}

export function synced ({ correlation }: Caller, fields: Partial<Synced>): Synced {
  return {
    kind: 'synced',
    correlation,
    errorCode: 0,
    protocolType: null,
    protocolName: null,
    assignment: noBytes,
    ...fields
  }
}
