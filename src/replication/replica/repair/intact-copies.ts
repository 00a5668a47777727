/**
 * Decides which batches of other replicas may take the place of damaged ones, during one attempt at a repair.
 *
 * The same offset and term imply the same batch, so a replica normally *patches* its segment: it takes only what it
 * cannot read, and every batch keeps its position. But replicas compact at their own pace, and a mixture of two
 * versions could bring a deleted key back:
 *
 * ```
 *  offset         10         20
 *  this replica   K=v  ...   damaged      its compaction has stopped at the damage
 *  the other      gap  ...   gap          has purged the tombstone that was at 20
 * ```
 * Where the versions differ, the replica therefore *adopts* whole segments, oldest first, from a log that is compacted
 * at least as far as its own. The result is what an interrupted round of its own would have left.
 */
import type { MemberId, Offset } from '../../../base/ids.ts'
import { batchBytesOf, batchHeaderBytes, crcOf, nextOffsetOf } from '../../../protocol/record/record-batch.ts'
import type { Hole } from '../../../storage/log/repair/segment-rebuilds.ts'
import { endedAt, type SoundBatches, soundStart, stepBytes } from '../../../storage/log/repair/sound-batches.ts'
import type { Segment } from '../../../storage/log/segments/segment.ts'
import { cleanEndOf } from '../compaction-generations.ts'
import type { BatchesRead } from './messages.ts'
import type { RepairedReplica, RepairOutcome } from './options.ts'

/** Resolves to undefined if the member does not reply. */
export type AskMember = (member: MemberId, offset: Offset, bytesMax: number) => Promise<BatchesRead | undefined>

/** No other replica has returned batches that can fill the hole. */
export class NoCopy extends Error {
  override name = 'NoCopy'
  readonly hole: Hole
  readonly outcome: RepairOutcome

  constructor (hole: Hole, outcome: RepairOutcome) {
    super(`no replica has returned offset ${hole.offset}`)
    this.hole = hole
    this.outcome = outcome
  }
}

/** The checksum covers a batch from this position on. */
const checkedFrom = 21

export class IntactCopies {
  /** Whether an intact replica has said that it has deleted a batch that was asked for. */
  isDeleted = false
  readonly #replica: RepairedReplica
  readonly #ask: AskMember
  /** The other members. The one that has last helped comes first. */
  #members: MemberId[]
  /** The highest values of all replicas. One that lags may hold batches that a leader has compacted further. */
  #cleanTo: number
  #purgeTo: number
  /** How far all batches before the next adopted one are compacted. */
  #cleanEnd = 0

  constructor (replica: RepairedReplica, ask: AskMember) {
    const { configuration: { voters, outgoing, learners }, self, state } = this.#replica = replica
    this.#ask = ask
    this.#members = [...new Set([...voters, ...outgoing, ...learners])].filter(member => member !== self)
    this.#cleanTo = state.cleanTo
    this.#purgeTo = state.purgeTo
  }

  /** Below this offset, some replica may have removed tombstones and transaction markers. */
  get purgeTo (): number {
    return this.#purgeTo
  }

  /** Asks all other members for one batch, and returns those that have it intact. */
  async survey (offset: Offset): Promise<Array<{ readonly member: MemberId, readonly isDamaged: boolean }>> {
    const holders = []
    for (const member of this.#members) {
      const read = await this.#read(member, offset, Infinity, 1)
      if (read !== undefined) holders.push({ member, isDamaged: read.reply.isDamaged })
    }
    return holders
  }

  /** Finds out whether the files of all other members begin after this offset, and which of them has no damage. */
  async lookFor (offset: Offset): Promise<{ readonly isGone: boolean, readonly intactMember: MemberId | undefined }> {
    const replies = await Array.fromAsync(this.#members, async member => await this.#ask(member, offset, 1))
    const intactMember = this.#members.find((_, index) => replies[index]?.isDamaged === false)
    return { isGone: replies.every(reply => reply?.isGone === true), intactMember }
  }

  /** Returns exactly the batches that were in the hole. */
  readonly patch = async (hole: Hole): Promise<SoundBatches> =>
    await this.#fill(hole, async sound => {
      if (hole.offset >= this.#cleanTo) return sound
      const batch = sound.bytes.subarray(0, batchBytesOf(sound.bytes, 0))
      const isSame = resembles(await hole.readRemains(batch.length), batch)
      return isSame ? { bytes: batch, end: nextOffsetOf(batch, 0) as Offset } : undefined
    })

  /**
   * Returns the segments to adopt, up to the damaged one. Earlier ones are included if they may still hold values whose
   * tombstones the others have purged.
   */
  beginAdoption (damaged: Segment): Segment[] {
    const { log } = this.#replica
    const suffices = Math.min(this.#purgeTo, log.rebuilds.endOf(damaged)) <= cleanEndOf(log)
    this.#cleanEnd = suffices ? cleanEndOf(log) : Infinity
    return suffices ? [damaged] : log.segments.slice(0, log.segments.indexOf(damaged) + 1)
  }

  /** Returns the next batches of an adopted segment. */
  readonly adopt = async (hole: Hole): Promise<SoundBatches> =>
    await this.#fill(hole, async (sound, { logStart, cleanEnd, purgeTo }) => {
      const { log } = this.#replica
      // A less compacted version could hold aborted or deleted records, which this replica no longer knows as such.
      if (cleanEnd < Math.max(cleanEndOf(log), Math.min(this.#cleanTo, hole.end))) return undefined
      // Compaction also drops whatever lies below its own log's start.
      if (logStart > Math.max(hole.offset, log.logStartOffset)) return undefined
      if (Math.min(purgeTo, sound.end) > this.#cleanEnd) return undefined
      this.#cleanEnd = Math.min(this.#cleanEnd, cleanEnd)
      return sound
    })

  /** @throws NoCopy */
  async #fill (
    hole: Hole,
    select: (sound: SoundBatches, reply: BatchesRead) => Promise<SoundBatches | undefined>
  ): Promise<SoundBatches> {
    let hasOtherVersion = false
    for (const member of this.#members) {
      const read = await this.#read(member, hole.offset, hole.end, stepBytes)
      const selected = read && await select(read.sound, read.reply)
      hasOtherVersion ||= read !== undefined
      if (selected === undefined) continue
      this.#members = [member, ...this.#members.filter(other => other !== member)]
      return selected
    }
    throw new NoCopy(hole, hasOtherVersion ? 'other-version' : 'no-copy')
  }

  async #read (member: MemberId, offset: Offset, end: number, bytesMax: number) {
    const reply = await this.#ask(member, offset, bytesMax)
    if (reply === undefined) return undefined
    this.isDeleted ||= reply.isGone && !reply.isDamaged
    this.#cleanTo = Math.max(this.#cleanTo, reply.cleanTo)
    this.#purgeTo = Math.max(this.#purgeTo, reply.purgeTo)
    const found = soundStart(reply.batches, { offset, end, terms: this.#replica.log.terms })
    const sound = endedAt(found, end)
    return sound.end === offset ? undefined : { reply, sound }
  }
}

/** Whether damaged bytes were this batch, because they still have either its checksum or what that covers. */
function resembles (remains: Uint8Array, batch: Uint8Array): boolean {
  if (remains.length < batchHeaderBytes) return false
  return crcOf(remains, 0) === crcOf(batch, 0) ||
    Buffer.compare(remains.subarray(checkedFrom), batch.subarray(checkedFrom)) === 0
}
