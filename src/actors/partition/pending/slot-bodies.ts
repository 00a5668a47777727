/** Writes the bodies of slots to the log, and reads them out of its files with as few reads as possible. */
import type { Effect, Message } from '../../../base/effect.ts'
import type { Offset } from '../../../base/ids.ts'
import { bodyHeadBytes, finishBody, isBody } from '../../../storage/pending/body.ts'
import type { EntryWriter } from '../../../storage/pending/entries.ts'
import { isDelayed } from '../../../storage/pending/listing.ts'
import { type PackShare, shareOf, unpack } from '../../../storage/pending/packs.ts'
import type { BodyPlace, PendingSlots } from '../../../storage/pending/slots.ts'
import type { PendingStore } from '../../../storage/pending/store.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import type { BufferPool } from '../buffer-pool.ts'
import type { PendingReplica } from './io.ts'
import type { PendingReads } from './reads.ts'

/** Two bodies that are at most this many bytes apart in a file are fetched with one read. */
const gapBytesMax = 8192
/**
 * Reading nearby bodies in one go also loads the bytes between them, which could take 100 times as much memory as the
 * bodies. This limits the total size of those gaps.
 */
const gapsBytesMax = 1 << 20
const pieceBytesMax = 1 << 20
const retryMs = 1000
const reportedSlotsMax = 16

export interface PendingRetry extends Message {
  readonly kind: 'pending-retry'
  readonly slots: readonly number[]
  readonly term: number
}

/** Schedules a retry for these pending messages, after reading their bodies or appending to the log has failed. */
export function retryLater (slots: readonly number[], { term }: PendingReplica, out: Outbox): void {
  out.timer<PendingRetry>(retryMs, { kind: 'pending-retry', slots, term })
}

/** Reports unreadable bodies as log damage. A message counts as new damage once per due time and attempt. */
export function reportUnread (
  slots: readonly number[],
  table: PendingSlots,
  replica: PendingReplica,
  out: Outbox
): void {
  for (const slot of slots.slice(0, reportedSlotsMax)) {
    const offset = table.jobs === undefined && isDelayed(table.state(slot)) ? table.id(slot) : table.segment(slot)
    replica.cannotRead(offset as Offset, out, `row ${table.id(slot)} ${table.due(slot)} ${table.rare(slot).attempts}`)
  }
}

export interface SlotBodies {
  readonly slots: readonly number[]
  /** The bodies in the order of `slots`. A body that could not be read is undefined. */
  readonly bodies: Array<Uint8Array | undefined>
}

/** The ranges to read from one file (`pieces`), and the positions of the wanted bodies in the result (`parts`). */
interface FilePieces {
  readonly segment: number
  readonly pieces: Array<{ readonly position: number, bytes: number }>
  readonly parts: Part[]
  bytes: number
}
/** The range that must be read for one body. */
interface Part extends BodyPlace {
  /** `index` is the body's index in `SlotBodies.slots`, and `start` is where its range begins in the read buffer. */
  readonly index: number
  start: number
  /** Set if the body was compressed together with others. The range then covers that whole block (a pack). */
  readonly packed: Packed | undefined
}
interface Packed extends PackShare {
  readonly bodyBytes: number
}

export interface BodiesRead extends Effect {
  /** The memory that the read needs beyond the bodies: for the gaps between them, and for compressed blocks. */
  readonly gapsBytes: number
}

/**
 * Returns an effect that reads the bodies of `wanted.slots` into `wanted.bodies`, and then posts `finished`.
 * @param pool  lends the memory, which it reuses once every body has been given back
 */
export function readBodies (
  wanted: SlotBodies,
  store: PendingStore,
  { log }: PendingReplica,
  reads: PendingReads,
  finished: Message,
  pool?: BufferPool
): BodiesRead {
  const { files, gapsBytes } = piecesOf(wanted.slots, store)
  const plans = files.map(({ segment }) => log.readStored(segment as Offset, 0, log.durableEndOffset))
  return {
    gapsBytes,
    run: post => {
      let left = files.length
      const done = (): void => {
        if (--left === 0) post(finished)
      }
      for (const [i, { segment, pieces, parts, bytes }] of files.entries()) {
        const plan = plans[i]
        // If the segment has disappeared, the plan names the one before it, which has other bodies at those positions.
        if (plan?.segmentBase !== segment) {
          done()
          continue
        }
        reads.pieces({ ...plan, memory: undefined }, pieces, read => {
          takeBodies(read, parts, wanted, pool)
          pool?.give(read)
          done()
        }, pool?.take(bytes))
      }
    }
  }
}

function takeBodies (read: Uint8Array, parts: readonly Part[], { bodies }: SlotBodies, pool?: BufferPool): void {
  let packStart = -1
  let unpacked: Uint8Array[] = []
  for (const { index, start, bytes, packed } of parts) {
    let body: Uint8Array | undefined = read.subarray(start, start + bytes)
    if (packed !== undefined) {
      if (start !== packStart) unpacked = bodiesOf(body, packed)
      packStart = start
      // Copy the body, so that it does not keep the whole decompressed block in memory.
      body = unpacked[packed.index] && Buffer.from(unpacked[packed.index]!)
    }
    if (body !== undefined && isBody(body)) bodies[index] = pool?.hold(body) ?? body
  }
}

/** Decompresses a block of bodies. Any failure, even lack of memory, gives an empty list and so a later retry. */
function bodiesOf (pack: Uint8Array, { codec, bodyBytes }: Packed): Uint8Array[] {
  try {
    return unpack(pack, codec, bodyBytes)
  } catch {
    return []
  }
}

/** Returns which bytes of which segment file must be read to get the body of a message or job. */
export function placeToRead (table: PendingSlots, slot: number, index = 0): Part {
  const { segment, position, bytes } = table.place(slot)
  const column = table.optional.has(slot) ? table.optional.number(slot, 'pack') : 0
  if (column === 0) return { segment, position, bytes, index, start: 0, packed: undefined }
  const packed = { ...shareOf(column), bodyBytes: table.bodyBytes(slot) }
  return { segment, position: position - packed.index * bytes, bytes: packed.count * bytes, index, start: 0, packed }
}

function piecesOf (
  slots: readonly number[],
  { slots: table }: PendingStore
): { files: FilePieces[], gapsBytes: number } {
  const parts = slots.map((slot, index) => placeToRead(table, slot, index))
  parts.sort((a, b) => a.segment - b.segment || a.position - b.position)
  const files: FilePieces[] = []
  let gapsBytes = 0
  let packsBytes = 0
  for (const part of parts) {
    const { segment, position, bytes, packed } = part
    let file = files.at(-1)
    if (file?.segment !== segment) files.push(file = { segment, pieces: [], parts: [], bytes: 0 })
    const last = file.pieces.at(-1)
    const gap = last === undefined ? Infinity : position - last.position - last.bytes
    // The gap is negative if this body lies in the same bytes as the previous one. Those need no second read.
    if (gap >= 0) {
      if (gap <= Math.min(gapBytesMax, gapsBytesMax - gapsBytes) && last!.bytes + gap + bytes <= pieceBytesMax) {
        gapsBytes += gap
        last!.bytes += gap + bytes
        file.bytes += gap
      } else file.pieces.push({ position, bytes })
      file.bytes += bytes
      if (packed !== undefined) packsBytes += bytes
    }
    part.start = file.bytes - bytes
    file.parts.push(part)
  }
  return { files, gapsBytes: gapsBytes + packsBytes }
}

/** Writes the body of the next entry, and returns its size. */
export function writeBody (entries: EntryWriter, payload: Uint8Array, createdMs: number): number {
  const bytes = bodyHeadBytes + payload.length
  entries.reserve(bytes)
  // This is the only time that a job's body is copied between the socket and the log's memory.
  entries.bytes.set(payload, entries.end + bodyHeadBytes)
  finishBody(entries.bytes, entries.end, entries.end + bytes, createdMs, 0, payload.length)
  entries.end += bytes
  return bytes
}
