/**
 * One replica's part in the cuts of backups. It keeps a *hold* for each cut, only in memory. See
 * docs/internals/backup.md.
 *
 * ```
 *  hold --> mark: note the end --> confirm: still the leader? --> reads, renew --> release, or expiry
 * ```
 */
import { assert } from '../../../base/assert.ts'
import type { Offset } from '../../../base/ids.ts'
import { cutLimits, digestOf, type ListedHistory } from '../../../protocol/domain/cut-steps.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import type { Replica } from '../../../replication/replica/replica.ts'
import type { Outbox, Request } from '../../../runtime/actor.ts'
import type {
  BackupCheck,
  BackupFound,
  BackupMessage,
  BackupRead,
  BackupStep,
  BackupStepped,
  CutBounds,
  LogSurvey
} from './messages.ts'

export interface Hold {
  /** The log's first offset, and how far tombstones may have been removed, when the hold was taken. */
  readonly firstOffset: Offset
  readonly purgeEnd: number
  expiresAtMs: number
  /** The term in which the replica led when it was asked to mark. */
  term?: number
  bounds?: CutBounds
  history?: ListedHistory
  snapshot?: Uint8Array
  /** The step that awaits its reply. `attempt` tries to complete it, and returns whether it did. */
  waiting?: { readonly request: BackupStep, readonly attempt: () => boolean } | undefined
}

export type Found = Omit<BackupFound, 'kind' | 'correlation'>
export type LogRead = Omit<BackupRead, keyof Request>

const tickMs = 1000

export abstract class Cuts {
  protected readonly replica: Replica
  /** The holds by cut id, with the least recently renewed one first. */
  protected readonly holds = new Map<number, Hold>()
  #isTicking = false

  constructor (replica: Replica) {
    this.replica = replica
  }

  get isHolding (): boolean {
    return this.holds.size > 0
  }

  /** Whether no step awaits its reply. */
  get isIdle (): boolean {
    return this.holds.values().every(({ waiting }) => waiting === undefined)
  }

  /** Returns the holds, which move to another thread with the replica. */
  exportState (): Map<number, Hold> {
    return new Map(Array.from(this.holds, ([cutId, hold]) => [cutId, { ...hold, waiting: undefined }]))
  }

  takeOver (holds: ReadonlyMap<number, Hold>, out: Outbox, now: number): void {
    for (const [cutId, hold] of holds) this.holds.set(cutId, hold)
    this.receive({ kind: 'backup-check', cause: 'tick' }, out, now)
  }

  receive (message: BackupMessage, out: Outbox, now: number): void {
    if (message.kind === 'backup-step') this.step(message, out, now)
    else if (message.kind === 'backup-check') this.check(message, out, now)
    else {
      const found = message.isSnapshot ? this.#readSnapshot(message) : this.readLog(message)
      // A backup repeats a read at once if it has got a damaged batch.
      if (found.plan !== undefined && message.bytesMax > 0) {
        this.replica.repair.watch(found.plan, message.bytesMax, out, true)
      }
      out.tell<BackupFound>(message.replyTo, { kind: 'backup-found', correlation: message.correlation, ...found })
    }
    this.advanced(out)
  }

  /** Replies to the steps that can complete. Call it when the role or the high watermark may have changed. */
  advanced (out: Outbox): void {
    if (!this.isHolding) return
    for (const hold of this.holds.values()) {
      if (hold.waiting === undefined) continue
      if (!this.leads || this.replica.term !== hold.term) endWait(hold, ErrorCode.NOT_LEADER_OR_FOLLOWER, out)
      else if (hold.waiting.attempt()) {
        endWait(hold, ErrorCode.NONE, out)
        this.evict(out)
      }
    }
  }

  /** Sets the hold's bounds. Returns false if it must be called again after the next commit. */
  abstract mark (hold: Hold): boolean

  /** Starts a round of ReadIndex. The result tells whether a majority has since confirmed this leader. */
  confirm (out: Outbox): () => boolean {
    const { replica } = this
    // A group's only voter stops leading while its disk is full, but no other replica can have replaced it.
    if (replica.role !== 'leader') return () => true
    const round = replica.readIndex(out)
    return () => replica.role !== 'leader' || replica.confirmedRound >= round
  }

  /** Whether the replica believes that it leads, and can serve all that earlier leaders have committed. */
  protected get leads (): boolean {
    const { role, established, readable, uncommittableEnd } = this.replica
    return role === 'leader' ? established || uncommittableEnd !== undefined : readable
  }

  /** Compaction removes tombstones only where the leader allows it and an earlier round has removed the values. */
  protected get purgeEnd (): number {
    return Math.min(this.replica.state.purgeTo, this.replica.log.compaction.cleaned.cleanEnd)
  }

  protected step (request: BackupStep, out: Outbox, now: number): void {
    const { cutId, step } = request
    const hold = this.holds.get(cutId)
    if (step === 'survey') return reply(request, ErrorCode.NONE, out, { survey: this.survey(request) })
    if (step === 'release') this.release(cutId, out)
    else if (step === 'hold' && !this.leads) return reply(request, ErrorCode.NOT_LEADER_OR_FOLLOWER, out)
    else if (step !== 'hold' && hold === undefined) return reply(request, ErrorCode.RESOURCE_NOT_FOUND, out)
    else if (step === 'hold' || step === 'renew') this.hold(cutId, out, now)
    else return this.#beginWait(hold!, request, out)
    reply(request, ErrorCode.NONE, out)
  }

  /** Takes a hold, or renews it. */
  protected hold (cutId: number, out: Outbox, now: number): Hold {
    const hold = this.holds.get(cutId) ?? this.newHold()
    hold.expiresAtMs = now + cutLimits.holdMs
    this.holds.delete(cutId)
    this.holds.set(cutId, hold)
    this.evict(out)
    this.#tick(out)
    return hold
  }

  protected newHold (): Hold {
    return { firstOffset: this.replica.log.firstOffset, purgeEnd: this.purgeEnd, expiresAtMs: 0 }
  }

  protected release (cutId: number, out: Outbox): void {
    const hold = this.holds.get(cutId)
    if (hold !== undefined) endWait(hold, ErrorCode.RESOURCE_NOT_FOUND, out)
    this.holds.delete(cutId)
  }

  /** Ends the oldest holds beyond the limits. Rejecting new ones instead would let dead clients block all backups. */
  protected evict (out: Outbox): void {
    let bytes = this.holds.values().reduce((sum, { snapshot }) => sum + (snapshot?.length ?? 0), 0)
    for (const [cutId, { snapshot }] of this.holds) {
      if (this.holds.size <= (bytes > cutLimits.snapshotBytesMax ? 1 : cutLimits.holdsMax)) return
      bytes -= snapshot?.length ?? 0
      this.release(cutId, out)
    }
  }

  protected check ({ cause }: BackupCheck, out: Outbox, now: number): void {
    for (const [cutId, { expiresAtMs }] of this.holds) {
      if (now >= expiresAtMs || cause === 'disk-short') this.release(cutId, out)
    }
    if (cause === 'tick') this.#isTicking = false
    this.#tick(out)
  }

  /** Describes the log of a state machine, which has no batches to copy. */
  protected readLog ({ cutId, offset }: LogRead): Found {
    const bounds = this.holds.get(cutId)?.bounds
    if (bounds === undefined) return { errorCode: ErrorCode.RESOURCE_NOT_FOUND }
    const { end, lastTerm } = bounds
    return { errorCode: ErrorCode.NONE, firstOffset: end, end, previousTerm: offset === end ? lastTerm : -1 }
  }

  /** Returns undefined if a read would fail. */
  protected survey (request: BackupStep): LogSurvey | undefined {
    const read = { cutId: request.cutId, isSnapshot: false, offset: 0, end: 0, bytesMax: 0 }
    const { errorCode, firstOffset = 0, end = 0, bytes = 0, cleanEnd = 0, purgeEnd = 0 } = this.readLog(read)
    if (errorCode !== ErrorCode.NONE) return undefined
    const snapshot = this.holds.get(request.cutId)?.snapshot
    const stateSha256 = snapshot === undefined ? '' : digestOf(snapshot)
    const lastCrc = end === this.replica.log.logEndOffset ? this.replica.log.lastCrc : -1
    return { firstOffset, end, lastTerm: this.termBefore(end) ?? -1, lastCrc, bytes, cleanEnd, purgeEnd, stateSha256 }
  }

  protected termBefore (offset: number): number | undefined {
    return this.replica.log.termAt(offset - 1 as Offset)
  }

  /** Returns the bounds of a state machine's log, which a snapshot replaces entirely. */
  protected appliedBounds (end = this.replica.state.appliedEnd!): CutBounds {
    const lastTerm = this.termBefore(end) ?? 0
    return {
      firstOffset: end,
      previousTerm: lastTerm,
      logStart: end,
      visibleStart: end,
      visibleEnd: end,
      end,
      lastTerm
    }
  }

  #beginWait (hold: Hold, request: BackupStep, out: Outbox): void {
    const isMark = request.step === 'mark'
    const isInOrder = isMark || (request.step === 'confirm' && hold.bounds !== undefined)
    if (!isInOrder || hold.waiting !== undefined) return reply(request, ErrorCode.INVALID_REQUEST, out)
    if (!this.leads) return reply(request, ErrorCode.NOT_LEADER_OR_FOLLOWER, out)
    hold.term ??= this.replica.term
    hold.waiting = { request, attempt: isMark ? () => hold.bounds !== undefined || this.mark(hold) : this.confirm(out) }
  }

  #readSnapshot ({ cutId, offset, bytesMax }: BackupRead): Found {
    const snapshot = this.holds.get(cutId)?.snapshot
    if (snapshot === undefined) return { errorCode: ErrorCode.RESOURCE_NOT_FOUND }
    const data = snapshot.subarray(offset, offset + Math.min(bytesMax, cutLimits.pieceBytesMax))
    return { errorCode: ErrorCode.NONE, bytes: snapshot.length, data }
  }

  #tick (out: Outbox): void {
    if (this.#isTicking || !this.isHolding) return
    this.#isTicking = true
    out.tick<BackupCheck>(tickMs, { kind: 'backup-check', cause: 'tick' })
  }

  checkInvariants (): void {
    assert(this.holds.size <= cutLimits.holdsMax, 'the holds are bounded')
    assert(this.#isTicking || !this.isHolding, 'a timer runs while a hold can expire')
    let renewedUntilMs = -Infinity
    for (const { expiresAtMs, term, waiting } of this.holds.values()) {
      assert(expiresAtMs >= renewedUntilMs, 'the least recently renewed hold comes first')
      assert(term !== undefined || waiting === undefined, 'a step waits in a known term')
      renewedUntilMs = expiresAtMs
    }
  }
}

export function reply (
  { replyTo, correlation }: BackupStep,
  errorCode: number,
  out: Outbox,
  fields?: Pick<BackupStepped, 'bounds' | 'metadata' | 'survey'>
): void {
  out.tell<BackupStepped>(replyTo, { kind: 'backup-stepped', correlation, errorCode, ...fields })
}

function endWait (hold: Hold, errorCode: number, out: Outbox): void {
  if (hold.waiting !== undefined) reply(hold.waiting.request, errorCode, out, { bounds: hold.bounds })
  hold.waiting = undefined
}
