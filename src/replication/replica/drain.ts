/**
 * Lets share consumers acknowledge their records before a planned change of leader, because most clients acknowledge
 * only at the broker that delivered them. The leader grants no locks meanwhile, and serves everything else. See
 * docs/internals/share-groups.md.
 *
 * ```
 *  idle --request--> waiting --all is acknowledged, or time is up--> over --the change has ended or failed--> idle
 * ```
 *
 * Java and franz-go send one request at a time, so acknowledgements can wait behind a fetch. During a drain, the fetch
 * of a member that holds locks therefore ends after 10 ms.
 *
 * A reassignment drains once the new replicas have caught up, before the joint configuration. The transfer is dropped
 * if the successor dies or stops, because it would block writes or cause a second election. A leader with a damaged log
 * does not wait.
 */
import type { Message } from '../../base/effect.ts'
import type { Outbox } from '../../runtime/actor.ts'

/** It suffices for a client that has buffered a second's work from each of three leaders. */
export const drainMsMax = 4000
/** Grants resume if the change itself takes longer than this. */
const changeMsMax = 3000

/** Only wakes the actor, so a timer of an earlier drain does no harm. */
export interface DrainDue extends Message {
  readonly kind: 'drain-due'
}

export class Drain {
  /** Whether the broker stops, so that grants never resume. */
  isFinal = false
  readonly #isAwaited: () => boolean
  #phase: 'idle' | 'waiting' | 'over' = 'idle'
  #phaseEndsAt: number | undefined

  /** @param isAwaited  whether there are acknowledgements to wait for */
  constructor (isAwaited: () => boolean) {
    this.#isAwaited = isAwaited
  }

  get isActive (): boolean {
    return this.#phase !== 'idle'
  }

  /** Stops the grants, and returns whether the leader may change now. A repeated call does not extend the wait. */
  request (): boolean {
    if (this.#phase === 'idle') this.#phase = 'waiting'
    return this.#phase === 'over' || !this.#isAwaited()
  }

  /** Returns whether an active drain still waits. */
  waits (out: Outbox, now: number): boolean {
    if (this.#phase !== 'waiting') return false
    if (!this.#isAwaited() || now >= (this.#phaseEndsAt ?? Infinity)) {
      this.#phase = 'over'
      this.#phaseEndsAt = now + changeMsMax
    } else if (this.#phaseEndsAt === undefined) {
      this.#phaseEndsAt = now + drainMsMax
      out.timer<DrainDue>(drainMsMax, { kind: 'drain-due' })
    }
    return this.#phase === 'waiting'
  }

  /**
   * Ends a drain that no longer waits, and returns whether grants resume.
   * @param isChanging  whether the change is in progress. Raft ticks meanwhile, so this phase needs no timer
   */
  maybeEnd (isChanging: boolean, now: number): boolean {
    if (this.isFinal || this.#phase !== 'over' || (isChanging && now < this.#phaseEndsAt!)) return false
    this.#phase = 'idle'
    this.#phaseEndsAt = undefined
    return true
  }
}
