/**
 * What other brokers ask and tell partitions here, over connections of one thread. A partition gets each message once: the numbers of a
 * sender grow, so one that is not above the highest so far has come before, or was overtaken, and is dropped.
 */
import type { ActorId, MemberId } from '../../base/domain/ids.ts'
import { encode } from '../../base/encoding/msgpack.ts'
import type { ForeignKinds } from '../../replica/link-messages.ts'
import type { Message, Outbox, Reply, Request } from '../../runtime/actor.ts'
import { type ForeignAnswer, type ForeignMessage, isForeign, type Sender, waitMsMax } from './partition-frames.ts'

/** Leaves as much room to the actors of this thread. */
export const foreignQuestionsMax = 32_768
/** Several for each connection that there may be. */
export const livesMax = 4096

interface Asked extends Sender {
  readonly from: MemberId
}

export interface ForeignQuestionsHost {
  readonly kinds: ForeignKinds
  /** Sends an `answer` frame. @returns false: it found no connection or no room, or is too large */
  answer(to: MemberId, packed: Uint8Array): boolean
  /** A message that no partition may get from elsewhere. */
  refused(from: MemberId, kind: string): void
}

export class ForeignQuestions {
  readonly #host: ForeignQuestionsHost
  /** By the correlation of what was asked here. */
  readonly #open = new Map<number, Asked>()
  /** The highest number of each life; the one that has been silent the longest comes first. */
  readonly #heard = new Map<number, number>()

  constructor (host: ForeignQuestionsHost) {
    this.#host = host
  }

  /** @param actor  of the group that is meant; undefined: it is not here */
  take (
    from: MemberId,
    actor: ActorId | undefined,
    { life, number, thread, waitMs, message }: ForeignMessage,
    out: Outbox
  ): void {
    if (!this.#isNew(life, number)) return
    const asked = { from, life, number, thread }
    const { kinds } = this.#host
    const isAsked = waitMs !== undefined
    if (!isForeign(message, kinds) || isAsked !== (kinds.get(message.kind)!.answer !== undefined)) {
      this.#host.refused(from, message.kind)
      if (isAsked) this.#answer(asked, notTaken)
    } else if (!isAsked) {
      if (actor !== undefined) out.tell(actor, message)
    } else if (actor === undefined || this.#open.size >= foreignQuestionsMax) {
      this.#answer(asked, notTaken)
    } else {
      this.#open.set(out.ask<Request>(actor, message, Math.min(waitMs, waitMsMax)), asked)
    }
  }

  /** @returns false: it is no answer to a question from elsewhere */
  answered ({ correlation, ...reply }: Reply): boolean {
    const asked = this.#open.get(correlation)
    if (asked === undefined) return false
    this.#open.delete(correlation)
    this.#answer(asked, reply)
    return true
  }

  #answer ({ from, life, number, thread }: Asked, reply: Message): void {
    const pack = (reply: Message): Uint8Array => encode({ life, number, thread, reply } satisfies ForeignAnswer)
    // There may be room for a short one. If not, the question ends when its time is up.
    if (!this.#host.answer(from, pack(reply)) && reply !== notTaken) this.#host.answer(from, pack(notTaken))
  }

  #isNew (life: number, number: number): boolean {
    const highest = this.#heard.get(life)
    if (highest !== undefined && number <= highest) return false
    this.#heard.delete(life)
    if (this.#heard.size >= livesMax) this.#heard.delete(this.#heard.keys().next().value!)
    this.#heard.set(life, number)
    return true
  }
}

/** In place of an answer: of a kind that none has, so that the asker is told that there is none. */
const notTaken: Message = { kind: 'undeliverable' }
