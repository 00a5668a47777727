/**
 * Frees the disk space of old segments, on the leader. A segment below the log start offset is kept as long as it holds
 * undelivered (pending) messages. When those are only a small part of such segments, the leader copies them to the end
 * of the log, so that the segments can be deleted.
 *
 * ```
 *  kept files  [ m . . . . . ] [ . . m . . m ] [ . m . . . . ] | what readers see       m: pending; the rest is dead
 *                |                   |     |                                relocated [ m m m ]
 *                +-------------------+-----+--------------------------------------------^
 * ```
 * One pass visits each pending message once, and empties all the files that {@link planRelocation} chose.
 */
import { assert } from '../../../base/assert.ts'
import type { Message } from '../../../base/effect.ts'
import { packBodies } from '../../../storage/pending/body-packer.ts'
import { EntryWriter } from '../../../storage/pending/entries.ts'
import { packContentBytesMax } from '../../../storage/pending/packs.ts'
import { SlotState } from '../../../storage/pending/slots.ts'
import type { PendingStore } from '../../../storage/pending/store.ts'
import { Codec } from '../../../protocol/record/compression.ts'
import { ControlType } from '../../../protocol/record/control-types.ts'
import type { PendingReplica } from './io.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import type { MemoryBudget } from '../../../runtime/memory-budget.ts'
import type { BusySlots } from './busy-slots.ts'
import { planRelocation } from './relocation-plan.ts'
import type { PendingReads } from './reads.ts'
import type { DiskSpace } from './disk-space.ts'
import { placeToRead, readBodies, reportUnread, retryLater, type SlotBodies } from './slot-bodies.ts'
import type { TurnShare } from './turn-share.ts'
import { WriteWindow } from './write-window.ts'

const batchBytesMax = 1 << 20
const batchSlotsMax = 8192
/** The maximum number of segment files that one batch reads from. All of them are open during the read. */
const batchFilesMax = 32
/** The most compressed blocks that one batch may read. Reading a single body means decompressing its whole block. */
const batchPacksMax = 2 * batchBytesMax / packContentBytesMax
/** The scan for messages to copy lets other work run each time it has checked this many slots of the store. */
const stepSlots = 65_536
const pauseMs = 1
/** How long copying pauses when it must wait for earlier writes to reach the disk, or for a free space check. */
const waitMs = 5
/** How many bytes a copied message or job adds to the log besides its body and texts, with short names. */
const typicalEntryBytes = 56

interface Round {
  /** This pass copies the pending messages out of all segments below this offset. */
  readonly end: number
  /** The slot of the table of pending messages at which the scan continues. */
  next: number
}
interface Batch extends SlotBodies {
  bytes: number
  /** How to compress the new batch. If any of the original bodies were compressed, one of their codecs is reused. */
  readonly codec: Codec
}

export interface PendingRelocationRead extends Message {
  readonly kind: 'pending-relocation-read'
  readonly relocated: Batch
}
export interface PendingRelocationStep extends Message {
  readonly kind: 'pending-relocation-step'
  readonly round: Round
}
export type RelocationMessage = PendingRelocationRead | PendingRelocationStep

export interface RelocationOptions {
  readonly replica: PendingReplica
  readonly reads: PendingReads
  readonly share: TurnShare
  readonly budget?: MemoryBudget | undefined
  /** Whether the partition belongs to `__jobs`. Jobs have more fields than messages, in memory and in the log. */
  readonly holdsJobs?: boolean
}

export class Relocation {
  readonly window: WriteWindow
  readonly #replica: PendingReplica
  readonly #reads: PendingReads
  readonly #busy: BusySlots
  readonly #space: DiskSpace
  readonly #budget: MemoryBudget | undefined
  readonly #entries: EntryWriter
  #round: Round | undefined
  #reading: Batch | undefined
  /** The log offset where the last batch of copies ends. The next pass waits until the store has caught up to it. */
  #appendedEnd = 0
  /** The base offset of the oldest segment with pending messages when the previous copying pass began. */
  #oldest = -1
  /**
   * The estimated bytes per message in the log besides its body and texts, raised to the highest average of any copied
   * batch. If it were too low, long idempotency keys would look like wasted space and be copied again and again.
   */
  #entryBytes = typicalEntryBytes

  constructor ({ replica, reads, share, budget, holdsJobs }: RelocationOptions, busy: BusySlots, space: DiskSpace) {
    this.window = new WriteWindow(replica.log, share)
    this.#entries = new EntryWriter(holdsJobs)
    this.#replica = replica
    this.#reads = reads
    this.#busy = busy
    this.#space = space
    this.#budget = budget
  }

  get isRunning (): boolean {
    return this.#round !== undefined
  }

  /** Starts to copy the pending messages out of old segments, if that frees enough space. Call it periodically. */
  check (store: PendingStore, out: Outbox, isCompacted = false): void {
    if (this.isRunning || store.end < this.#appendedEnd || !this.#replica.canAppend) return
    const { slots } = store
    const ends = planRelocation(this.#replica.log, slots, this.#space, this.#entryBytes, isCompacted)
    if (ends.length === 0) return
    // If the previous round failed to empty the oldest segment, retry only that one. Segments are deleted oldest first,
    // so emptying later ones would free nothing.
    const { oldestSegment } = slots
    this.#round = { end: oldestSegment === this.#oldest ? ends[0]! : ends.at(-1)!, next: 0 }
    this.#oldest = oldestSegment
    this.#space.roundBegun(slots.bytesBefore(this.#round.end))
    this.#step(this.#round, store, out)
  }

  received (message: RelocationMessage, store: PendingStore, dateMs: number, out: Outbox): void {
    if (message.kind === 'pending-relocation-step') {
      if (message.round === this.#round && this.#reading === undefined) this.#step(message.round, store, out)
    } else if (message.relocated === this.#reading) this.#append(message.relocated, store, dateMs, out)
  }

  /** Frees the buffer that was used to copy pending messages to the end of the log. */
  shrink (): void {
    this.#entries.shrink()
  }

  /** Ends the pass after the batch in flight. */
  finish (): void {
    if (this.#round !== undefined) this.#round.next = Infinity
  }

  stop (): void {
    this.#round = this.#reading = undefined
    this.#appendedEnd = 0
    this.#oldest = -1
    this.window.clear()
  }

  checkInvariants (): void {
    this.window.checkInvariants(this.#reading?.bytes ?? 0)
    if (this.#reading === undefined) return
    assert(this.isRunning, 'bodies are copied only in a pass')
    assert(this.#reading.slots.every(slot => this.#busy.has(slot)), 'a row is locked while its body is copied')
  }

  /**
   * Picks the next messages to copy, and starts reading their bodies. It skips messages that are being changed or are
   * in an open transaction, because either they are soon gone or the next pass copies them.
   */
  #step (round: Round, store: PendingStore, out: Outbox): void {
    if (!this.#replica.canAppend || this.#space.relocationBytes <= 0) {
      this.#round = undefined
      return
    }
    if (!this.window.isOpen || !this.#space.allowsRelocation) return this.#resume(store, waitMs, out)
    const { slots: table } = store
    const end = Math.min(table.end, round.next + stepSlots)
    const slots: number[] = []
    const files = new Set<number>()
    const packs = new Set<string>()
    let codec: Codec = Codec.none
    let bytes = 0
    while (
      round.next < end && slots.length < batchSlotsMax && bytes < batchBytesMax && files.size < batchFilesMax &&
      packs.size < batchPacksMax
    ) {
      const slot = round.next++
      const state = table.state(slot)
      if (state === 0 || state === SlotState.open || table.segment(slot) >= round.end || this.#busy.has(slot)) continue
      this.#busy.add(slot)
      slots.push(slot)
      const { segment, position, packed } = placeToRead(table, slot)
      files.add(segment)
      if (packed !== undefined) packs.add(`${segment}/${position}`)
      codec = packed?.codec ?? codec
      bytes += table.bodyBytes(slot) + table.optional.textBytesOf(slot) + this.#entryBytes
    }
    if (slots.length === 0) return this.#resume(store, pauseMs, out)
    this.#reading = { slots, bodies: [], bytes, codec }
    const finished: PendingRelocationRead = { kind: 'pending-relocation-read', relocated: this.#reading }
    const read = readBodies(this.#reading, store, this.#replica, this.#reads, finished)
    this.#reading.bytes += read.gapsBytes
    this.window.take(this.#reading.bytes)
    out.effect(read)
  }

  #append ({ slots, bodies, bytes, codec }: Batch, store: PendingStore, timestampMs: number, out: Outbox): void {
    const { slots: table } = store
    const entries = this.#entries
    this.#reading = undefined
    const left: number[] = []
    let textBytes = 0
    for (const [i, slot] of slots.entries()) {
      const body = bodies[i]
      if (body === undefined || !this.#replica.canAppend) {
        left.push(slot)
        continue
      }
      entries.body(body)
      entries.relocated(table.id(slot), table.columns(slot), body.length)
      textBytes += table.optional.textBytesOf(slot)
    }
    if (entries.count > 0) {
      this.#entryBytes = Math.max(this.#entryBytes, Math.ceil((entries.size - entries.end - textBytes) / entries.count))
      const frame = { type: ControlType.relocated, offsets: 1, timestampMs }
      const batch = entries.frame(0, frame)
      this.#appendedEnd = this.#replica.append(codec === Codec.none ? batch : packBodies(batch, codec, frame), out)
    }
    this.window.appended(bytes)
    this.#resume(store, Math.max(pauseMs, this.#budget?.stepPauseMs() ?? 0), out)
    if (left.length === 0) return
    // These messages were not copied. Unlock and requeue them, because they may have become due meanwhile.
    for (const slot of left) this.#busy.free(slot, out)
    retryLater(left, this.#replica, out)
    if (this.#replica.canAppend) reportUnread(left, table, this.#replica, out)
  }

  #resume ({ slots }: PendingStore, delayMs: number, out: Outbox): void {
    const round = this.#round!
    if (round.next < slots.end) out.timer<PendingRelocationStep>(delayMs, { kind: 'pending-relocation-step', round })
    else this.#round = undefined
  }
}
