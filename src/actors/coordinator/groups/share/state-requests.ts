/**
 * Serves the partition leaders, which open, save and check share states. These requests do not wait for one another.
 * The table decides whether a save counts when it applies the entry, so each reply is derived from the table after the
 * commit.
 */
import { assert } from '../../../../base/assert.ts'
import { ErrorCode } from '../../../../protocol/domain/error-code.ts'
import type { Outbox, Reply } from '../../../../runtime/actor.ts'
import { noBytes } from '../member.ts'
import { reject } from '../replies.ts'
import type { ShareOpened, ShareSaved } from './entries.ts'
import type { LockHolders } from './lock-holders.ts'
import type {
  CheckShareState,
  OpenShareState,
  SaveShareState,
  ShareStateChecked,
  ShareStateKey,
  ShareStateOpened,
  ShareStateRequest
} from './messages.ts'
import type { ShareIo } from './io.ts'
import { shareStateBytes, storedBytes, type StoredShareState } from './share-states.ts'

/**
 * The limits on the share states of one coordinator. With the 16 MiB of its other state, they must fit into a snapshot
 * of 32 MiB.
 */
export const shareStateLimits = {
  /** From this size on, no state is created, and the leaders keep the existing ones small. */
  fullBytes: 8 << 20,
  /** Beyond this size, no state may grow. The difference leaves room for the records that are already in flight. */
  bytesMax: 12 << 20
}

export class ShareStateRequests {
  readonly #io: ShareIo
  readonly #holders: LockHolders
  /** The last epoch that this coordinator has proposed. The table knows only the committed ones. */
  #lastEpoch = 0
  /** The bytes that uncommitted entries will add. */
  #undecidedBytes = 0

  constructor (io: ShareIo, holders: LockHolders) {
    this.#holders = holders
    this.#io = io
  }

  open (request: OpenShareState, out: Outbox, now: number): void {
    const { groupId, topicId, partition, replyTo } = request
    const { table, membership, budget } = this.#io
    const group = request.needsNoMember === true ? table.groups.get(groupId) : undefined
    const hasOffset = group?.type === 'share' && group.offsets.offsetOf(topicId, partition) >= 0
    const firstCount = membership.firstCount(groupId, topicId) ?? (hasOffset ? Infinity : undefined)
    if (firstCount === undefined) return out.tell(replyTo, this.#unopened(request, ErrorCode.GROUP_ID_NOT_FOUND))
    const growth = table.shares.get(groupId, topicId, partition) === undefined ? shareStateBytes(0) : 0
    // The budget of the other state matters too, because the first save adds a committed offset.
    const isFull = growth > 0 && (this.#isFull || !budget.hasCapacityFor(growth))
    if (isFull || budget.memoryRefusal(groupId, growth) !== undefined) {
      return out.tell(replyTo, this.#unopened(request, ErrorCode.COORDINATOR_NOT_AVAILABLE))
    }
    const stateEpoch = this.nextEpoch(now)
    const entry: ShareOpened = { kind: 'share-opened', id: groupId, topicId, partition, stateEpoch }
    this.#decide(entry, growth, request, () => this.#opened(request, stateEpoch, firstCount), out)
  }

  save (request: SaveShareState, out: Outbox, now: number): void {
    const { groupId, topicId, partition, stateEpoch, sequence, wholeSequence, startOffset, finishedCount } = request
    const state = this.#owned(request, stateEpoch)
    if (state === undefined) return out.tell(request.replyTo, this.#status(request, ErrorCode.FENCED_STATE_EPOCH))
    this.#holders.note(request, this.#io.table.groups.get(groupId)?.roster, now)
    const keptBytes = sequence === wholeSequence ? 0 : state.whole.length
    const growth = Math.max(0, shareStateBytes(keptBytes + request.bytes.length) - storedBytes(state))
    if (growth > 0 && this.#bytes + growth > shareStateLimits.bytesMax) {
      return out.tell(request.replyTo, this.#status(request, ErrorCode.COORDINATOR_NOT_AVAILABLE))
    }
    this.#noteReport(request, now)
    const entry: ShareSaved = {
      kind: 'share-saved',
      id: groupId,
      topicId,
      partition,
      stateEpoch,
      sequence,
      wholeSequence,
      startOffset,
      finishedCount,
      // Copy the bytes, because they may point into a ring buffer that is reused after this call.
      bytes: new Uint8Array(request.bytes),
      at: this.#io.wallMs(now)
    }
    this.#decide(entry, growth, request, () => this.#verdict(request, this.isSaved(request)), out)
  }

  check (request: CheckShareState, out: Outbox, now: number): void {
    this.#noteReport(request, now)
    out.tell(request.replyTo, this.#verdict(request, this.#owned(request, request.stateEpoch) !== undefined))
  }

  /**
   * Returns an epoch that no leader has had. It is at least the time of day, so that it does not repeat even if this
   * log has lost its end while the leader of a partition kept running.
   */
  nextEpoch (now: number): number {
    const { table, wallMs } = this.#io
    this.#lastEpoch = Math.max(this.#lastEpoch, table.shares.lastEpoch, Math.floor(wallMs(now))) + 1
    return this.#lastEpoch
  }

  /** Whether the table holds this save, or a later one of the same leader. */
  isSaved (save: SaveShareState): boolean {
    return (this.#owned(save, save.stateEpoch)?.sequence ?? 0) >= save.sequence
  }

  /** Returns the offset at which a leader starts, or -1 if the group's settings decide. */
  startOffset ({ groupId, topicId, partition }: ShareStateKey, firstCount: number): number {
    const committed = this.#io.table.groups.get(groupId)!.offsets.offsetOf(topicId, partition)
    // In a partition that is newer than the subscription, `latest` would skip the first records.
    return committed < 0 && partition >= firstCount ? 0 : committed
  }

  checkInvariants (isSettled: boolean): void {
    assert(isSettled ? this.#undecidedBytes === 0 : this.#undecidedBytes >= 0, 'only uncommitted saves reserve bytes')
  }

  get #bytes (): number {
    return this.#io.table.shares.bytes + this.#undecidedBytes
  }
  get #isFull (): boolean {
    return this.#bytes >= shareStateLimits.fullBytes
  }

  #noteReport ({ groupId, report }: ShareStateRequest, now: number): void {
    if (report === undefined) return
    const { table, membership, losses, wallMs } = this.#io
    const group = table.groups.get(groupId)
    membership.noteFetches(groupId, report.fetchers, now)
    if (group !== undefined && report.lostCount > 0) losses.add(group, report.lostCount, wallMs(now))
  }

  #owned ({ groupId, topicId, partition }: ShareStateKey, stateEpoch: number): StoredShareState | undefined {
    const { shares } = this.#io.table
    const state = shares.get(groupId, topicId, partition)
    return state !== undefined && shares.isCurrent(state, stateEpoch) ? state : undefined
  }

  #decide (
    entry: ShareOpened | ShareSaved,
    growth: number,
    request: ShareStateRequest,
    reply: () => Reply,
    out: Outbox
  ): void {
    this.#undecidedBytes += growth
    this.#io.decisions.decide([entry], (committed, out) => {
      this.#undecidedBytes -= growth
      if (committed) out.tell(request.replyTo, reply())
      else reject(request, out)
    }, out)
  }

  #opened (request: OpenShareState, stateEpoch: number, firstCount: number): ShareStateOpened {
    // Another open or a deletion may have been committed together with this one.
    const state = this.#owned(request, stateEpoch)
    if (state === undefined) return this.#unopened(request, ErrorCode.FENCED_STATE_EPOCH)
    const fields = { startOffset: this.startOffset(request, firstCount), whole: state.whole, changes: state.changes }
    return { ...this.#status(request, ErrorCode.NONE), kind: 'share-state-opened', stateEpoch, ...fields }
  }

  #unopened (request: OpenShareState, errorCode: number): ShareStateOpened {
    const fields = { stateEpoch: 0, startOffset: -1, whole: noBytes, changes: noBytes }
    return { ...this.#status(request, errorCode), kind: 'share-state-opened', ...fields }
  }

  #verdict (request: ShareStateRequest, isCurrent: boolean): ShareStateChecked {
    return this.#status(request, isCurrent ? ErrorCode.NONE : ErrorCode.FENCED_STATE_EPOCH)
  }

  #status (request: ShareStateRequest, errorCode: number): ShareStateChecked {
    const { correlation, groupId, topicId, partition } = request
    const { table, membership } = this.#io
    const settings = table.settings.of(groupId).share
    return {
      kind: 'share-state-checked',
      correlation,
      errorCode,
      settings,
      holders: settings.isOrdered
        ? this.#holders.factsFor(request, table.groups.get(groupId)?.roster, settings.lockMs)
        : undefined,
      members: membership.membersOn(groupId, topicId, partition),
      isFull: this.#isFull
    }
  }
}
