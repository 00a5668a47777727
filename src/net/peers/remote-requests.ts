/**
 * What other brokers ask and tell partitions here, over connections of one thread. A partition gets each message once: the numbers of a
 * sender grow, so one that is not above the highest so far has come before, or was overtaken, and is dropped.
 */
import type { ActorId, MemberId } from '../../base/domain/ids.ts'
import { encode } from '../../base/encoding/msgpack.ts'
import type { RemoteKinds } from '../../replica/link-messages.ts'
import type { Message, Outbox, Reply, Request } from '../../runtime/actor.ts'
import {
  type RemoteReply,
  type RemoteMessage,
  isValidRemoteMessage,
  type Sender,
  waitMsMax
} from './partition-frames.ts'

/** Leaves as much room to the actors of this thread. */
export const remoteRequestsMax = 32_768
/** Several for each connection that there may be. */
export const incarnationsMax = 4096

interface Origin extends Sender {
  readonly from: MemberId
}

export interface RemoteRequestsHost {
  readonly kinds: RemoteKinds
  /** Sends an `answer` frame. @returns false: it found no connection or no room, or is too large */
  respond(to: MemberId, packed: Uint8Array): boolean
  /** A message that no partition may get from elsewhere. */
  rejected(from: MemberId, kind: string): void
}

export class RemoteRequests {
  readonly #host: RemoteRequestsHost
  /** By the correlation of what was asked here. */
  readonly #open = new Map<number, Origin>()
  /** The highest number of each life; the one that has been silent the longest comes first. */
  readonly #highestSeen = new Map<number, number>()

  constructor (host: RemoteRequestsHost) {
    this.#host = host
  }

  /** @param actor  of the group that is meant; undefined: it is not here */
  take (
    from: MemberId,
    actor: ActorId | undefined,
    { life, number, thread, waitMs, message }: RemoteMessage,
    out: Outbox
  ): void {
    if (!this.#isNew(life, number)) return
    const origin = { from, life, number, thread }
    const { kinds } = this.#host
    const expectsReply = waitMs !== undefined
    if (!isValidRemoteMessage(message, kinds) || expectsReply !== (kinds.get(message.kind)!.replyKind !== undefined)) {
      this.#host.rejected(from, message.kind)
      if (expectsReply) this.#respond(origin, notTaken)
    } else if (!expectsReply) {
      if (actor !== undefined) out.tell(actor, message)
    } else if (actor === undefined || this.#open.size >= remoteRequestsMax) {
      this.#respond(origin, notTaken)
    } else {
      this.#open.set(out.ask<Request>(actor, message, Math.min(waitMs, waitMsMax)), origin)
    }
  }

  /** @returns false: it is no answer to a question from elsewhere */
  onReply ({ correlation, ...reply }: Reply): boolean {
    const origin = this.#open.get(correlation)
    if (origin === undefined) return false
    this.#open.delete(correlation)
    this.#respond(origin, reply)
    return true
  }

  #respond ({ from, life, number, thread }: Origin, reply: Message): void {
    const pack = (reply: Message): Uint8Array => encode({ life, number, thread, reply } satisfies RemoteReply)
    // There may be room for a short one. If not, the question ends when its time is up.
    if (!this.#host.respond(from, pack(reply)) && reply !== notTaken) this.#host.respond(from, pack(notTaken))
  }

  #isNew (incarnation: number, number: number): boolean {
    const highest = this.#highestSeen.get(incarnation)
    if (highest !== undefined && number <= highest) return false
    this.#highestSeen.delete(incarnation)
    if (this.#highestSeen.size >= incarnationsMax) this.#highestSeen.delete(this.#highestSeen.keys().next().value!)
    this.#highestSeen.set(incarnation, number)
    return true
  }
}

/** In place of an answer: of a kind that none has, so that the asker is told that there is none. */
const notTaken: Message = { kind: 'undeliverable' }
