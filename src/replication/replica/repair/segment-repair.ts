/**
 * Repairs one damaged segment from the other replicas. Each attempt takes these steps, as far as it gets:
 *
 * ```
 *  check again --> ask all for the batch --> hand over the lead --> close the segment --> copy --> swap
 * ```
 * Invariant: nothing is removed or overwritten before its replacement is verified and synced. The replica keeps its log
 * and its vote, and goes on replicating, so any number of replicas may repair themselves at once.
 */
import { assert } from '../../../base/assert.ts'
import type { MemberId, Offset } from '../../../base/ids.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import { Reopening } from '../../../runtime/actors/cell.ts'
import { isDiskFull } from '../../../storage/disk/disk.ts'
import { Interruption } from '../../../storage/log/compaction/round.ts'
import { standInBytes } from '../../../storage/log/repair/lost-segments.ts'
import { CopyTooLarge, type Hole, type Rebuild } from '../../../storage/log/repair/segment-rebuilds.ts'
import type { Segment } from '../../../storage/log/segments/segment.ts'
import { cleanEndOf } from '../compaction-generations.ts'
import type { ActorTask } from './actor-task.ts'
import { type AskMember, IntactCopies, NoCopy } from './intact-copies.ts'
import type { RepairedReplica, RepairOutcome } from './options.ts'
import type { ThreadRepairs } from './thread-repairs.ts'

/** Begins a transfer of the leadership. */
export type HandOver = (to: MemberId, out: Outbox, now: number) => void

const handOver = { pollMs: 20, pollsMax: 50 }

export class SegmentRepair {
  /** The outcome that was last reported. */
  reported: string | undefined
  /** When an attempt last got further than `busy`, or the first one ended. */
  progressMs: number | undefined
  /** The first offset that the last attempt needed, or lacked. */
  offset: Offset
  readonly #replica: RepairedReplica
  readonly #segment: Segment
  readonly #repairs: ThreadRepairs
  readonly #handOver: HandOver
  /** The hole at which a copy has failed. Later attempts try it first, so that they do not copy the segment in vain. */
  #unfilled: Hole | undefined
  /** Whether the copy may cover the offsets of lost files too. */
  #mayGrow = false
  #isTooLarge = false

  constructor (replica: RepairedReplica, segment: Segment, repairs: ThreadRepairs, handOver: HandOver) {
    this.#replica = replica
    this.#segment = segment
    this.#repairs = repairs
    this.#handOver = handOver
    this.offset = segment.base
  }

  /** @throws if I/O fails, or the replica closes */
  async attempt (task: ActorTask, ask: AskMember): Promise<RepairOutcome> {
    const { log } = this.#replica
    const segment = this.#segment
    const offset = log.damage.of(segment)?.offset
    // After a start, the replica may have yet to learn that the damaged batch is committed.
    if (offset === undefined || offset >= log.highWatermark) return 'busy'
    const damage = await log.damage.check({ offset, bytes: 1 }, task.signal)
    this.offset = damage?.offset ?? offset
    if (damage === undefined) return log.damage.clear(segment) ? 'readable' : 'busy'
    const copies = new IntactCopies(this.#replica, ask)
    const holders = await copies.survey(damage.offset)
    if (holders.length === 0 && (copies.isDeleted || this.#isLostOldest)) return await this.#lose(task, copies)
    // Without any other copy, a closed segment is still worth one try, because the fault may lie in its index alone.
    if (holders.length === 0 && (this.#unfilled !== undefined || segment.base >= log.closedEnd)) return 'no-copy'
    const handsOver = await task.inActor((out, now) => {
      // A successor with damage of its own is better only if this replica cannot repair itself.
      const successor = holders.find(({ isDamaged }) => !isDamaged) ?? (this.#unfilled && holders[0])
      const handsOver = successor !== undefined && this.#replica.role === 'leader'
      if (handsOver) this.#handOver(successor.member, out, now)
      if (segment === log.segments.at(-1)) log.endSegment(out)
      log.compaction.stop()
      return handsOver
    })
    // Some repairs need a follower, and the controller may have returned the leadership by the next attempt.
    for (let left = handsOver ? handOver.pollsMax : 0; left > 0 && this.#replica.role === 'leader'; left--) {
      await task.sleep(handOver.pollMs)
    }
    const isClosed = segment.base < log.closedEnd && log.rebuilds.endOf(segment) <= log.highWatermark
    if (!isClosed || log.compaction.isRunning || this.#repairs.isCopying) return 'busy'
    // The offsets may have been in a file of their own, which the table of pending messages names.
    const isPastEnd = damage.position > 0 && damage.position === segment.size
    const hasPending = this.#replica.state.keptFrom < Math.min(log.rebuilds.endOf(segment), log.snapshotOffset)
    if (this.#isTooLarge || (isPastEnd && hasPending)) return 'whole-log'
    this.#mayGrow = isPastEnd || segment.size === standInBytes
    this.#repairs.isCopying = true
    try {
      return await this.#patchOrAdopt(task, copies) ? 'repaired' : 'busy'
    } catch (error) {
      if (error instanceof Interruption || isDiskFull(error)) return 'full'
      this.#isTooLarge = error instanceof CopyTooLarge
      if (this.#isTooLarge) return 'whole-log'
      if (!(error instanceof NoCopy)) throw error
      this.offset = error.hole.offset
      return error.outcome
    } finally {
      this.#repairs.isCopying = false
    }
  }

  get #isLostOldest (): boolean {
    return this.#segment.size === standInBytes && this.#segment === this.#replica.log.segments[0]
  }

  /**
   * Handles a batch that the other replicas have deleted or lost. They may still have the segment's later batches, or
   * this replica's state may lack the segment. Only a copy of an intact log can bring those back.
   */
  async #lose (task: ActorTask, copies: IntactCopies): Promise<RepairOutcome> {
    const { log, state } = this.#replica
    const end = log.rebuilds.endOf(this.#segment)
    const { isGone, intactMember } = await copies.lookFor(Math.min(end, log.logEndOffset) - 1 as Offset)
    // A partition can do without a file that all have lost, but a state machine cannot.
    const isDispensable = end <= Math.min(state.keptFrom, log.snapshotOffset) ||
      (this.#isLostOldest && state.appliedEnd === undefined)
    const deletes = isGone && isDispensable
    if (deletes && this.#isLostOldest && log.logStartOffset >= end) {
      await log.damage.removeStandIn(this.#segment)
      await task.inActor(() => {
        throw new Reopening('no replica has the pending messages of its lost oldest segment')
      })
    }
    await task.inActor((out, now) => {
      if (deletes) log.deleteBefore(Math.min(end, log.highWatermark) as Offset, out)
      else if (intactMember !== undefined && this.#replica.role === 'leader') this.#handOver(intactMember, out, now)
    })
    return deletes ? 'deleted' : 'whole-log'
  }

  /** @returns false if the log was busy */
  async #patchOrAdopt (task: ActorTask, copies: IntactCopies): Promise<boolean> {
    const { log, state } = this.#replica
    try {
      if (this.#unfilled !== undefined) await copies.patch(this.#unfilled)
      return await this.#rebuild(task, this.#segment, { keepsOwn: true, fill: copies.patch }, () => true)
    } catch (error) {
      if (!(error instanceof NoCopy)) throw error
      this.#unfilled = error.hole
      if (error.outcome !== 'other-version') throw error
      // Compacted batches cannot give the state that the replay has missed, and no snapshot may be saved without it.
      if (log.damage.distrustsState && log.rebuilds.endOf(this.#segment) > log.oldestSnapshotOffset) {
        throw new NoCopy(error.hole, 'whole-log')
      }
    }
    // As for a compaction, a snapshot must cover the segments, and no backup or pending message may need them. A leader
    // that has not compacted up to `purgeTo` must send the same version of its log throughout its term. A start from
    // the older snapshot needs the transaction markers after it.
    const maySwap = (): boolean =>
      log.rebuilds.endOf(this.#segment) <= Math.min(state.keptFrom, log.snapshotOffset) &&
      Math.min(log.rebuilds.endOf(this.#segment), copies.purgeTo) <= log.oldestSnapshotOffset &&
      (this.#replica.role === 'follower' || state.purgeTo <= cleanEndOf(log))
    for (const segment of copies.beginAdoption(this.#segment)) {
      if (!maySwap() || !await this.#rebuild(task, segment, { keepsOwn: false, fill: copies.adopt }, maySwap)) {
        return false
      }
    }
    return true
  }

  async #rebuild (task: ActorTask, segment: Segment, how: Rebuild, maySwap: () => boolean): Promise<boolean> {
    const { log } = this.#replica
    const { rebuilds } = log
    const output = { ...await rebuilds.copy(segment, how, task.signal), mayHaveGrown: this.#mayGrow }
    return await task.inActor(out => {
      assert(this.#repairs.isCopying, 'the thread copies no other segment meanwhile')
      assert(!log.compaction.isRunning || !log.segments.includes(segment), 'no compaction begins in a damaged log')
      return maySwap() ? rebuilds.swap(segment, output, out) : rebuilds.discard(segment)
    })
  }
}
