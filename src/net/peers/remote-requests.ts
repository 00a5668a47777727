/**
 * Delivers the requests and one-way messages that other brokers send to local partitions over this thread's
 * connections. A partition gets each message at most once. Each sender numbers its messages in increasing order, so a
 * message whose number is not above the highest seen is a duplicate or was overtaken, and is dropped.
 */
import { BoundedMap } from '../../base/collections/bounded.ts'
import type { ActorId, MemberId } from '../../base/ids.ts'
import { encode } from '../../base/encoding/msgpack.ts'
import type { RemoteKinds } from '../../replication/replica/link-messages.ts'
import type { Message, Outbox, Reply, Request } from '../../runtime/actor.ts'
import {
  type RemoteReply,
  type RemoteMessage,
  isValidRemoteMessage,
  type Sender,
  waitMsMax
} from './partition-frames.ts'

/**
 * The most requests of other brokers in flight on this thread. It is half of the actor system's limit on open requests,
 * which leaves the other half to the thread's own actors.
 */
export const remoteRequestsMax = 32_768
/**
 * The most senders that are tracked to detect duplicate messages. A restarted sender counts as a new one, so the limit
 * is several times the number of possible connections.
 */
export const incarnationsMax = 4096

interface Origin extends Sender {
  readonly from: MemberId
}

export interface RemoteRequestsHost {
  readonly kinds: RemoteKinds
  /** Sends a `response` frame. @returns false if there is no connection or capacity, or the frame is too large */
  respond(to: MemberId, packed: Uint8Array): boolean
  /** Reports a message that is malformed or may not come from another broker. */
  rejected(from: MemberId, kind: string): void
}

export class RemoteRequests {
  readonly #host: RemoteRequestsHost
  /** Who sent each request in flight. The key is the correlation id used to forward it to the local partition. */
  readonly #open = new Map<number, Origin>()
  /** The highest message number from each sender, by the sender's random id. The longest-silent sender is first. */
  readonly #highestSeen = new BoundedMap<number, number>(incarnationsMax)

  constructor (host: RemoteRequestsHost) {
    this.#host = host
  }

  /** @param actor the actor of the target partition, or undefined if that partition is not on this broker */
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
      if (expectsReply) this.#respond(origin, failureReply)
    } else if (!expectsReply) {
      if (actor !== undefined) out.tell(actor, message)
    } else if (actor === undefined || this.#open.size >= remoteRequestsMax) {
      this.#respond(origin, failureReply)
    } else {
      this.#open.set(out.ask<Request>(actor, message, Math.min(waitMs, waitMsMax)), origin)
    }
  }

  /** @returns false if the reply does not belong to a remote request */
  onReply ({ correlation, ...reply }: Reply): boolean {
    const origin = this.#open.get(correlation)
    if (origin === undefined) return false
    this.#open.delete(correlation)
    this.#respond(origin, reply)
    return true
  }

  #respond ({ from, life, number, thread }: Origin, reply: Message): void {
    const pack = (reply: Message): Uint8Array => encode({ life, number, thread, reply } satisfies RemoteReply)
    // If the reply cannot be sent, try a short failure reply. If that fails too, the sender's request times out.
    if (!this.#host.respond(from, pack(reply)) && reply !== failureReply) this.#host.respond(from, pack(failureReply))
  }

  #isNew (incarnation: number, number: number): boolean {
    const highest = this.#highestSeen.get(incarnation)
    if (highest !== undefined && number <= highest) return false
    this.#highestSeen.delete(incarnation)
    this.#highestSeen.set(incarnation, number)
    return true
  }
}

/** Sent back when a request fails. The requesting broker treats any unexpected kind of reply as undeliverable. */
const failureReply: Message = { kind: 'undeliverable' }
