/**
 * Questions of this thread's actors to partitions on other brokers, until each has its answer or there will be none.
 *
 * A question is sent once: who does not know what became of it asks anew, or does not. It ends with `undeliverable` at once when it
 * cannot be sent, and later when its peer or the connection to it is lost, or its time is up.
 */
import type { ActorId, MemberId, RaftGroupKey, ThreadIndex } from '../../base/domain/ids.ts'
import { encode } from '../../base/encoding/msgpack.ts'
import { type RandomSource, uint53 } from '../../base/prng.ts'
import type { AskPartition, RemoteKinds, PartitionReply, TellPartition } from '../../replica/link-messages.ts'
import {
  type Message,
  type Outbox,
  type Reply,
  type Request,
  undeliverable,
  type Undeliverable
} from '../../runtime/actor.ts'
import { type RemoteMessage, isValidRemoteMessage, waitMsMax } from './partition-frames.ts'

/** Half of what an actor system can have open: each takes a second place there, for the one who asked the links. */
export const outgoingRequestsMax = 32_768
/** Of all questions that are open: what other brokers may have to hold for this thread. */
export const openBytesMax = 32 * 1024 * 1024

export interface OutgoingRequestsHost {
  readonly thread: ThreadIndex
  readonly random: RandomSource
  readonly kinds: RemoteKinds
  /** Sends an `ask` frame. @returns false: it found no connection or no room, or is too large */
  send(to: MemberId, group: RaftGroupKey, packed: Uint8Array): boolean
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
  /** Another number for each life of the links; 0: nothing was asked yet. */
  #incarnation = 0
  /** Of the last message: each has a higher one than all before. */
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
    // This reason says that nobody has got the question.
    if (!hasCapacity || !this.#host.send(to, group, packed)) {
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
    this.#host.send(to, group, this.#pack(message))
  }

  /** An answer for an earlier life of the links, or to a question that has ended, is dropped. */
  onReply ({ incarnation, number, reply }: PartitionReply, out: Outbox): void {
    const open = incarnation === this.#incarnation ? this.#open.get(number) : undefined
    if (open === undefined) return
    const { kinds } = this.#host
    const isExpectedReply = reply.kind === kinds.get(open.kind)?.replyKind && isValidRemoteMessage(reply, kinds)
    this.#end(number, open, isExpectedReply ? reply : { kind: 'undeliverable', reason: 'dead' }, out)
  }

  /** What was sent to this member may not have arrived, or its answer will not. */
  lost (member: MemberId, out: Outbox): void {
    for (const [number, open] of this.#open) {
      if (open.to === member) this.#end(number, open, { kind: 'undeliverable', reason: 'restarting' }, out)
    }
  }

  /** Every second or so. */
  expire (now: number, out: Outbox): void {
    for (const [number, open] of this.#open) {
      if (open.endMs <= now) this.#end(number, open, { kind: 'undeliverable', reason: 'expired' }, out)
    }
  }

  #pack (message: Message, waitMs?: number): Uint8Array {
    // Among so many numbers no two lives meet.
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
