/**
 * Tracks the requests that wait for leadership transfers to complete. A transfer can fail silently (the leader has
 * died, or its successor fell behind), so every wait has a deadline. A leader also refuses a transfer until the
 * successor has responded to it once, so the order is repeated.
 */
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import type { MemberId, PartitionIndex, TopicId } from '../../../base/ids.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import type { Respond } from '../replies.ts'
import type { PartitionResult } from '../messages.ts'
import type { Awaited } from './leader-choice.ts'

/** The maximum number of waiting requests. */
const openMax = 1000
/** Orders are repeated rarely and only a few times, because a leader accepts no writes during a transfer. */
const [repeatMs, repeatsMax] = [1500, 3]

interface Election {
  readonly respond: Respond
  readonly results: PartitionResult[]
  awaited: readonly Awaited[]
  readonly deadline: number
}

export class Elections {
  #open: Array<Election & { orderedAt: number, repeats: number }> = []

  add (election: Election, now: number, out: Outbox): void {
    if (election.awaited.length === 0 || this.#open.length >= openMax) return finish(election, out)
    this.#open.push({ ...election, orderedAt: now, repeats: 0 })
  }

  /** Returns the incomplete transfers that are due to be ordered again. */
  takeRepeats (now: number): Awaited[] {
    return this.#open.flatMap(election => {
      if (election.repeats === repeatsMax || now - election.orderedAt < repeatMs) return []
      election.repeats++
      election.orderedAt = now
      return election.awaited
    })
  }

  /** Records that `leader` now leads the partition. */
  led (topicId: TopicId, partition: PartitionIndex, leader: MemberId, out: Outbox): void {
    for (const election of this.#open) {
      // A request may list the same partition twice.
      election.awaited = election.awaited.filter(awaited =>
        awaited.topicId !== topicId || awaited.partition !== partition || awaited.to !== leader
      )
    }
    this.#finishWhere(({ awaited }) => awaited.length === 0, out)
  }

  expire (now: number, out: Outbox): void {
    this.#finishWhere(({ deadline }) => deadline <= now, out)
  }

  /** Replies to all waiting requests, because this controller is no longer active. */
  abandon (out: Outbox): void {
    this.#finishWhere(() => true, out)
  }

  #finishWhere (isOver: (election: Election) => boolean, out: Outbox): void {
    if (!this.#open.some(isOver)) return
    const over = new Set(this.#open.filter(isOver))
    this.#open = this.#open.filter(election => !over.has(election))
    for (const election of over) finish(election, out)
  }
}

/** Replies to a request. Incomplete transfers are reported as timed out, although they may still complete. */
function finish ({ respond, results, awaited }: Election, out: Outbox): void {
  for (const { index } of awaited) {
    results[index] = {
      ...results[index]!,
      errorCode: ErrorCode.REQUEST_TIMED_OUT,
      errorMessage: 'the leadership transfer has not completed yet'
    }
  }
  respond({ kind: 'elections-held', errorCode: ErrorCode.NONE, errorMessage: null, results }, out)
}
