/**
 * A partition's part in backups: its holds keep the log's files as they are, and it says where batches are stored.
 *
 * A compaction round in flight may finish, because it compares only batches below the cut's end.
 */
import { assert } from '../../../base/assert.ts'
import { encode } from '../../../base/encoding/msgpack.ts'
import type { Offset } from '../../../base/ids.ts'
import { cutLimits, historyDigest, type ListedHistory, noCut } from '../../../protocol/domain/cut-steps.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import type { Replica } from '../../../replication/replica/replica.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import { Cuts, type Found, type LogRead, type Hold } from './cuts.ts'
import type { BackupCheck, BackupMessage, BackupStep, LogSurvey } from './messages.ts'

export interface PartitionDependencies {
  readonly offsets: { visibleEnd(end: Offset): Offset }
  /** `floorBytes` is the free disk space below which the partition rejects new jobs or delayed messages. */
  readonly pending: { readonly floorBytes: number, readonly scheduleCount: number | undefined }
  readonly state: {
    /** Jobs and delayed messages keep the files from this offset on, with or without a hold. */
    readonly keptFrom: number
    readonly compactions: { readonly last: { readonly cleanTo: number } }
    readonly starts: { readonly committed: number }
    readonly archive: { readonly known: Pick<ListedHistory, 'generation' | 'rows'> } | undefined
  }
}

export class PartitionCuts extends Cuts {
  readonly #dependencies: PartitionDependencies

  constructor (replica: Replica, dependencies: PartitionDependencies) {
    super(replica)
    this.#dependencies = dependencies
  }

  override receive (message: BackupMessage, out: Outbox, now: number): void {
    for (const [cutId, hold] of this.holds) if (!this.isIntact(hold)) this.release(cutId, out)
    super.receive(message, out, now)
    this.replica.state.heldFrom = this.keptFrom()
    // After a restart, this saves later backups the read. A survey would make too many logs read their files at once.
    if (message.kind === 'backup-read' && message.bytesMax > 0) this.replica.log.findLastCrc(out)
  }

  /** Returns the offset from which files may be neither deleted nor compacted. */
  keptFrom (): number {
    return this.isHolding ? this.replica.log.firstOffset : Infinity
  }

  /** Whether the log still has all that is held. A reset by a new leader or a disk failure can remove it. */
  isIntact ({ firstOffset, bounds }: Hold): boolean {
    return firstOffset === this.replica.log.firstOffset &&
      (bounds === undefined || bounds.lastTerm === (this.termBefore(bounds.end) ?? 0))
  }

  mark (hold: Hold): boolean {
    const [{ log }, end] = [this.replica, this.#end]
    hold.bounds = {
      firstOffset: hold.firstOffset,
      previousTerm: this.termBefore(hold.firstOffset) ?? 0,
      logStart: log.logStartOffset,
      visibleStart: log.visibleStart,
      visibleEnd: this.#dependencies.offsets.visibleEnd(end),
      end,
      lastTerm: this.termBefore(end) ?? 0
    }
    // The log's start can move after the hold, so only the extents of this moment are sure to reach it.
    hold.history = this.#history()
    return true
  }

  get #end (): Offset {
    return this.replica.uncommittableEnd ?? this.replica.highWatermark
  }

  #history (): ListedHistory {
    const { archive, starts } = this.#dependencies.state
    const { generation = 0, rows: extents = [] } = archive?.known ?? {}
    const end = this.replica.log.visibleStart
    return { generation, start: Math.max(starts.committed, extents[0]?.start ?? end), end, rows: extents }
  }

  protected override newHold (): Hold {
    const { state, log: { firstOffset, visibleStart } } = this.replica
    return { ...super.newHold(), snapshot: state.snapshot(firstOffset, Math.min(firstOffset, visibleStart) as Offset) }
  }

  protected override check (message: BackupCheck, out: Outbox, now: number): void {
    super.check(message, out, now)
    const { log } = this.replica
    // A hold that keeps no expired segment costs no space, so a broker with a full disk can still be backed up.
    const expiredEnd = Math.min(log.logStartOffset, this.#dependencies.state.keptFrom)
    if (!this.isHolding || expiredEnd < (log.segments[1]?.base ?? Infinity)) return
    const freeBytesMin = cutLimits.freeBytesMin + this.#dependencies.pending.floorBytes
    out.effect({
      run: post => {
        log.freeBytes().then(freeBytes => {
          if (freeBytes < freeBytesMin) post<BackupCheck>({ kind: 'backup-check', cause: 'disk-short' })
        }, () => {})
      }
    })
  }

  protected override survey (request: BackupStep): LogSurvey | undefined {
    const survey = super.survey(request)
    const history = this.holds.get(request.cutId)?.history ?? this.#history()
    if (survey === undefined || history.start >= history.end) return survey
    return { ...survey, historyEnd: history.end, historyDigest: historyDigest(history) }
  }

  protected override readLog ({ cutId, fromFollower, isHistory, offset, end: wantedEnd, bytesMax }: LogRead): Found {
    const { log } = this.replica
    const hold = this.holds.get(cutId)
    if (cutId === noCut && fromFollower !== true && !this.leads) return { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER }
    if (cutId !== noCut && hold?.bounds === undefined) return { errorCode: ErrorCode.RESOURCE_NOT_FOUND }
    const history = hold?.history ?? this.#history()
    if (isHistory === true) {
      const listedEnd = Math.max(history.end, wantedEnd)
      const extents = history.rows.filter(extent => extent.end > offset && extent.start < listedEnd).slice(
        0,
        cutLimits.extentsMax
      )
      return { errorCode: ErrorCode.NONE, data: encode({ ...history, rows: extents }) }
    }
    const end = hold?.bounds?.end ?? this.#end
    const readEnd = Math.min(wantedEnd, end)
    // Followers can commit a batch before the leader has written it.
    if (offset < readEnd && offset >= log.durableEndOffset) return { errorCode: ErrorCode.OFFSET_NOT_AVAILABLE }
    const plan = log.readStored(offset as Offset, bytesMax, Math.min(readEnd, log.durableEndOffset) as Offset, 'backup')
    return {
      errorCode: ErrorCode.NONE,
      firstOffset: log.firstOffset,
      end,
      bytes: log.bytes,
      cleanEnd: log.compaction.cleaned.cleanEnd,
      cleanTo: this.#dependencies.state.compactions.last.cleanTo,
      schedules: this.#dependencies.pending.scheduleCount ?? -1,
      hasHistory: history.start < history.end,
      purgeEnd: hold?.purgeEnd ?? this.purgeEnd,
      previousTerm: offset < log.firstOffset || offset > end ? -1 : this.termBefore(offset) ?? -1,
      plan: plan && { ...plan, memory: undefined }
    }
  }

  override checkInvariants (): void {
    super.checkInvariants()
    assert(
      this.isHolding === (this.replica.state.heldFrom !== Infinity),
      'files are held exactly while there is a hold'
    )
  }
}
