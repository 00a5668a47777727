/**
 * The requests in flight from this thread's actors to partitions on other brokers.
 *
 * A request is sent at most once, and the requester decides whether to retry after an unknown outcome. A request fails
 * with `undeliverable` at once if it cannot be sent, or later if the peer or the connection is lost or it times out.
 */
import type { ActorId, MemberId, RaftGroupKey, ThreadIndex } from '../../base/ids.ts'
import { encode } from '../../base/encoding/msgpack.ts'
import { type RandomSource, uint53 } from '../../base/prng.ts'
import type {
  AskPartition,
  RemoteKinds,
  PartitionReply,
  TellPartition
} from '../../replication/replica/link-messages.ts'
import {
  type Message,
  type Outbox,
  type Reply,
  type Request,
  undeliverable,
  type Undeliverable
} from '../../runtime/actor.ts'
import { type RemoteMessage, isValidRemoteMessage, waitMsMax } from './partition-frames.ts'

/**
 * The most requests in flight to other brokers. Each is also an open request between two local actors, so this is set
 * to half of the actor system's limit on those.
 */
export const outgoingRequestsMax = 32_768
/** The limit on the total size of the requests in flight. It bounds what other brokers must hold for this thread. */
export const openBytesMax = 32 * 1024 * 1024

export interface OutgoingRequestsHost {
  readonly thread: ThreadIndex
  readonly random: RandomSource
  readonly kinds: RemoteKinds
  /**
   * Sends a `request` frame.
   * @returns false if there is no connection or capacity, the frame is too large, or no reply could come back
   */
  send(to: MemberId, group: RaftGroupKey, kind: string, packed: Uint8Array): boolean
}

interface Open {
  readonly replyTo: ActorId
  readonly correlation: number
  readonly kind: string
  readonly to: MemberId
  readonly bytes: number
  readonly endMs: number
}

export class OutgoingRequests {
  readonly #host: OutgoingRequestsHost
  readonly #open = new Map<number, Open>()
  #bytes = 0
  /** A random id that changes whenever the actor that owns this object restarts; 0 until the first message. */
  #incarnation = 0
  /** The sequence number of the last message sent. It strictly increases, and matches replies to requests. */
  #number = 0

  constructor (host: OutgoingRequestsHost) {
    this.#host = host
  }

  get count (): number {
    return this.#open.size
  }

  ask ({ replyTo, correlation, to, group, body, waitMs: wanted }: AskPartition, out: Outbox, now: number): void {
    const waitMs = Math.min(wanted, waitMsMax)
    const packed = this.#pack(body, waitMs)
    const hasCapacity = this.#open.size < outgoingRequestsMax && this.#bytes + packed.length <= openBytesMax
    // The reason 'mailbox-full' tells the requester that the request was certainly not delivered.
    if (!hasCapacity || !this.#host.send(to, group, body.kind, packed)) {
      out.tell<Undeliverable>(replyTo, undeliverable(correlation, 'mailbox-full'))
    } else {
      this.#bytes += packed.length
      this.#open.set(this.#number, {
        replyTo,
        correlation,
        kind: body.kind,
        to,
        bytes: packed.length,
        endMs: now + waitMs
      })
    }
  }

  tell ({ to, group, message }: TellPartition): void {
    this.#host.send(to, group, message.kind, this.#pack(message))
  }

  /**
   * Passes a reply to its requester. It is dropped if the request has ended, or was sent before this actor restarted.
   */
  onReply ({ incarnation, number, reply }: PartitionReply, out: Outbox): void {
    const open = incarnation === this.#incarnation ? this.#open.get(number) : undefined
    if (open === undefined) return
    const { kinds } = this.#host
    const isExpectedReply = reply.kind === kinds.get(open.kind)?.replyKind && isValidRemoteMessage(reply, kinds)
    this.#end(number, open, isExpectedReply ? reply : { kind: 'undeliverable', reason: 'dead' }, out)
  }

  /** Fails all requests to this member, because they or their replies may have been lost. */
  lost (member: MemberId, out: Outbox): void {
    for (const [number, open] of this.#open) {
      if (open.to === member) this.#end(number, open, { kind: 'undeliverable', reason: 'restarting' }, out)
    }
  }

  /** Fails the requests that have timed out. Called about once a second. */
  expire (now: number, out: Outbox): void {
    for (const [number, open] of this.#open) {
      if (open.endMs <= now) this.#end(number, open, { kind: 'undeliverable', reason: 'expired' }, out)
    }
  }

  #pack (message: Message, waitMs?: number): Uint8Array {
    // The id is random, so that it almost certainly differs from the one that this actor used before a restart.
    while (this.#incarnation === 0) this.#incarnation = uint53(this.#host.random)
    this.#number++
    const plain: Message & Partial<Request> = { ...message, replyTo: undefined, correlation: undefined }
    return encode(
      {
        life: this.#incarnation,
        number: this.#number,
        thread: this.#host.thread,
        waitMs,
        message: plain
      } satisfies RemoteMessage
    )
  }

  #end (
    number: number,
    { replyTo, correlation, bytes }: Open,
    reply: Message & { readonly reason?: Undeliverable['reason'] },
    out: Outbox
  ): void {
    this.#open.delete(number)
    this.#bytes -= bytes
    out.tell<Reply>(replyTo, { ...reply, correlation })
  }
}
