/**
 * The share groups that read one partition, while this replica leads it. A group's state opens with its first request,
 * and closes when it is idle or fenced. See docs/internals/share-groups.md.
 */
import { assert } from '../../../base/assert.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import type { Message, Outbox, TimerId } from '../../../runtime/actor.ts'
import type { ChunkRead } from './chunk-reader.ts'
import {
  type DescribeShareKeys,
  emptyShareReplies,
  type ShareFailed,
  type ShareKeysDescribed,
  type ShareRequest,
  type ShareUnwatch
} from './messages.ts'
import type { BlockedKeyStats } from './operator/blocked-keys.ts'
import type { ShareIo } from './io.ts'
import { isFetch, replyEmpty } from './replies.ts'
import { type MovedState, ShareState } from './share-state.ts'
import type { CoordinatorReply } from './state-store.ts'

interface ShareDue extends Message {
  readonly kind: 'share-due'
}

export type ShareEvent = ShareDue | ChunkRead | CoordinatorReply

export class ShareGroups {
  readonly #io: ShareIo
  readonly #states = new Map<string, ShareState>()
  #timer: TimerId | undefined
  #dueAt = Infinity

  constructor (io: ShareIo) {
    this.#io = io
  }

  get count (): number {
    return this.#states.size
  }

  /** Whether a reply waits for the coordinator or the disk. */
  get isBusy (): boolean {
    return this.#states.values().some(state => state.isBusy)
  }

  get awaitsAcknowledgements (): boolean {
    return this.#states.values().some(state => state.awaitsAcknowledgements)
  }

  /** Whether a move would fail no request. A late request to open would fence the new thread's state. */
  get isIdle (): boolean {
    return this.#states.values().every(({ isBusy, store }) => !isBusy && !store.isOpening)
  }

  /** Whether saves fail, so that a move would wait for them in vain. */
  get mustStay (): boolean {
    return this.#states.values().some(({ dispatcher, store }) => dispatcher && store.errorCode !== ErrorCode.NONE)
  }

  /** The number of items that a move would copy, or more. */
  get movedItems (): number {
    let count = 0
    for (const { dispatcher } of this.#states.values()) {
      if (dispatcher !== undefined) count += dispatcher.window.touchedEnd - dispatcher.window.firstSlot
    }
    return count
  }

  *measure (now: number): Generator<BlockedKeyStats> {
    for (const { dispatcher, blockedKeys } of this.#states.values()) {
      if (dispatcher !== undefined) yield blockedKeys.measure(dispatcher, now)
    }
  }

  request (request: ShareRequest | ShareUnwatch | ShareFailed, out: Outbox, now: number): void {
    const { groupId } = request
    let state = this.#states.get(groupId)
    if (request.kind === 'share-unwatch') return state?.subscriptions.remove(request)
    if (request.kind === 'share-failed') return state?.noteFailures(request)
    if (this.#io.replica.role !== 'leader') return replyEmpty(request, ErrorCode.NOT_LEADER_OR_FOLLOWER, out)
    if (request.kind === 'share-describe-keys') {
      this.#describe(request, state, out, now)
      if (request.isMonitor !== true) return
    }
    if (state === undefined) this.#states.set(groupId, state = new ShareState(groupId, this.#io))
    state.receive(request, out, now)
    this.#advance(state, out, now)
  }

  /** Returns false for a reply that no state waits for. */
  handle (event: ShareEvent, out: Outbox, now: number): boolean {
    if (event.kind === 'share-due') this.#dueAt = Infinity
    else if (event.kind === 'share-read') event.reader.receive(event, out, now)
    else return this.#onReply(event, out, now)
    this.advance(out, now)
    return true
  }

  /** Call it whenever the log or the leadership may have changed. */
  advance (out: Outbox, now: number): void {
    for (const state of this.#states.values()) this.#advance(state, out, now)
  }

  downloaded (out: Outbox, now: number): void {
    for (const { dispatcher } of this.#states.values()) dispatcher?.reader.downloaded()
    this.advance(out, now)
  }

  endTurn (out: Outbox, now: number): void {
    for (const state of this.#states.values()) state.endTurn(out, now)
  }

  deposed (out: Outbox): void {
    for (const state of this.#states.values()) this.#close(state, ErrorCode.NOT_LEADER_OR_FOLLOWER, out)
  }

  exportState (): MovedState[] {
    return [...this.#states.values()].flatMap(state => state.exportState() ?? [])
  }

  /** Goes on with the states that this leader had on another thread, in the same term. Call it before any request. */
  takeOver (states: readonly MovedState[], out: Outbox, now: number): void {
    for (const moved of states) {
      const state = new ShareState(moved.groupId, this.#io)
      state.takeOver(moved)
      this.#states.set(moved.groupId, state)
    }
    this.advance(out, now)
  }

  close (): void {
    for (const state of this.#states.values()) state.close()
    this.#states.clear()
  }

  checkInvariants (): void {
    if (this.#states.size === 0) return
    assert(this.#dueAt < Infinity, 'a timer runs while a share state is open')
    for (const state of this.#states.values()) state.checkInvariants()
    this.#io.memory.checkInvariants()
  }

  #onReply (reply: CoordinatorReply, out: Outbox, now: number): boolean {
    for (const state of this.#states.values()) {
      if (state.store.correlation !== reply.correlation) continue
      state.store.receive(reply, out, now)
      // Fetches end empty, and the next one opens the state again.
      if (state.store.errorCode === ErrorCode.FENCED_STATE_EPOCH) this.#close(state, ErrorCode.NONE, out)
      else this.#advance(state, out, now)
      return true
    }
    return false
  }

  #advance (state: ShareState, out: Outbox, now: number): void {
    state.advance(out, now)
    if (state.idleAt <= now) return this.#close(state, ErrorCode.NONE, out)
    const dueAt = state.dueAt(now)
    if (dueAt >= this.#dueAt) return
    if (this.#timer !== undefined) out.cancel(this.#timer)
    this.#dueAt = dueAt
    this.#timer = out.timer<ShareDue>(Math.ceil(dueAt - now), { kind: 'share-due' })
  }

  #close (state: ShareState, fetchErrorCode: number, out: Outbox): void {
    this.#states.delete(state.store.groupId)
    for (const request of state.close()) {
      replyEmpty(request, isFetch(request) ? fetchErrorCode : ErrorCode.NOT_LEADER_OR_FOLLOWER, out)
    }
  }

  #describe (request: DescribeShareKeys, state: ShareState | undefined, out: Outbox, now: number): void {
    const errors = request.isMonitor === true ? undefined : state?.errors
    out.tell<ShareKeysDescribed>(request.replyTo, {
      ...emptyShareReplies[request.kind],
      correlation: request.correlation,
      errorCode: ErrorCode.NONE,
      waitReason: state?.waitReason(now) ?? null,
      ...state?.dispatcher && state.blockedKeys.describe(state.dispatcher, request.keysMax, errors, now)
    })
  }
}
