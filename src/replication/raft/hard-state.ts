/**
 * The state that a member must persist: its term and its vote in that term. Outgoing messages wait here until both are
 * on disk.
 */
import { assert } from '../../base/assert.ts'
import type { MemberId, Term } from '../../base/ids.ts'
import { noMember } from './configuration.ts'
import type { RaftMessage } from './messages.ts'
import type { RaftIo } from './io.ts'

/**
 * The most messages that may wait for term and vote to be saved; beyond it the oldest is dropped. Only one message per
 * kind and recipient waits.
 */
const heldMax = 64

export class HardState {
  readonly #io: RaftIo
  term: Term
  vote: MemberId
  #unsaved = false
  #held: RaftMessage[] = []

  /** @param term, vote  the last durable values */
  constructor (io: RaftIo, term: Term, vote: MemberId) {
    this.#io = io
    this.term = term
    this.vote = vote
  }

  get isUnsaved (): boolean {
    return this.#unsaved
  }

  remember (term: Term, vote: MemberId): void {
    assert(term > this.term || (term === this.term && this.vote === noMember), 'terms grow, and each has one vote')
    this.term = term
    this.vote = vote
    this.#unsaved = true
    // Messages that were waiting for the previous term and vote to be saved are obsolete.
    this.#held = []
    this.#io.persist(term, vote)
  }

  /**
   * Handles the completion of {@link RaftIo.persist}, and sends the messages that were waiting for it.
   * @returns whether the current state has just become durable; false for an older state or a repeated completion
   */
  saved (term: Term, vote: MemberId): boolean {
    if (!this.#unsaved || term !== this.term || vote !== this.vote) return false
    this.#unsaved = false
    const held = this.#held
    this.#held = []
    for (const message of held) this.#io.send(message)
    return true
  }

  /**
   * Sends a message, or holds it until term and vote are durable. A held message must not refer to buffers that are
   * valid only during this call. Only a leader sends such messages, and its term is already durable, so they are never
   * held.
   */
  send (message: RaftMessage): void {
    if (!this.#unsaved) return this.#io.send(message)
    // A message replaces a waiting one of the same kind and recipient. Otherwise, while the disk is slow, responses to
    // repeated requests would fill the queue and push out the one response that matters.
    const before = this.#held.findIndex(({ kind, to }) => kind === message.kind && to === message.to)
    if (before >= 0) this.#held.splice(before, 1)
    if (this.#held.length === heldMax) this.#held.shift()
    this.#held.push(message)
  }

  checkInvariants (): void {
    const held = this.#held
    assert(held.length <= (this.#unsaved ? heldMax : 0), 'messages wait only for an unsaved term or vote')
    const kinds = new Set(held.map(({ kind, to }) => `${kind} ${to}`))
    assert(kinds.size === held.length, 'one message of a kind waits for each member')
  }
}
