/** Reads the bodies of rows out of the log's files, with as few reads as possible. */
import type { Effect, Message } from '../../base/effect.ts'
import type { Offset } from '../../base/domain/ids.ts'
import { isBody } from '../../pending/body.ts'
import type { PendingStore } from '../../pending/store.ts'
import type { Outbox } from '../../runtime/actor.ts'
import type { PendingReplica } from './ports.ts'
import type { PendingReads } from './reads.ts'

/** Two bodies that are at most this many bytes apart in a file are fetched with one read. */
const gapBytesMax = 8192
/**
 * Limits the total of all gaps in one read. Gaps use memory too, and could be a hundred times larger than the bodies.
 */
const gapsBytesMax = 1 << 20
const pieceBytesMax = 1 << 20
const retryMs = 1000

export interface PendingRetry extends Message {
  readonly kind: 'pending-retry'
  readonly rows: readonly number[]
  readonly term: number
}

/** Schedules a retry for rows whose bodies could not be read, or whose entries could not be appended. */
export function retryLater (rows: readonly number[], { term }: PendingReplica, out: Outbox): void {
  out.timer<PendingRetry>(retryMs, { kind: 'pending-retry', rows, term })
}

export interface RowBodies {
  readonly rows: readonly number[]
  /** The bodies in the order of `rows`. A body that could not be read is undefined. */
  readonly bodies: Array<Uint8Array | undefined>
}

/** The ranges to read from one file (`pieces`), and the positions of the wanted bodies in the result (`parts`). */
interface FilePieces {
  readonly segment: number
  readonly pieces: Array<{ readonly position: number, bytes: number }>
  readonly parts: Part[]
  bytes: number
}
interface Part {
  readonly index: number
  readonly start: number
  readonly end: number
}

export interface BodiesRead extends Effect {
  /** The number of bytes between the bodies that are read along with them, and so take memory too. */
  readonly gapsBytes: number
}

/** Fills in the bodies, and then posts `finished`. */
export function readBodies (
  wanted: RowBodies,
  store: PendingStore,
  { log }: PendingReplica,
  reads: PendingReads,
  finished: Message
): BodiesRead {
  const { files, gapsBytes } = piecesOf(wanted.rows, store)
  const plans = files.map(({ segment }) => log.readStored(segment as Offset, 0, log.durableEndOffset))
  return {
    gapsBytes,
    run: post => {
      let left = files.length
      const done = (): void => {
        if (--left === 0) post(finished)
      }
      for (const [i, { pieces, parts }] of files.entries()) {
        const plan = plans[i]
        if (plan === undefined) {
          done()
          continue
        }
        reads.pieces({ ...plan, memory: undefined }, pieces, bytes => {
          for (const { index, start, end } of parts) {
            const body = bytes.subarray(start, end)
            if (isBody(body)) wanted.bodies[index] = body
          }
          done()
        })
      }
    }
  }
}

function piecesOf (rows: readonly number[], { rows: table }: PendingStore): { files: FilePieces[], gapsBytes: number } {
  const places = rows.map((row, index) => ({ ...table.place(row), index }))
  places.sort((a, b) => a.segment - b.segment || a.position - b.position)
  const files: FilePieces[] = []
  let gapsBytes = 0
  for (const { segment, position, bytes, index } of places) {
    let file = files.at(-1)
    if (file?.segment !== segment) files.push(file = { segment, pieces: [], parts: [], bytes: 0 })
    const last = file.pieces.at(-1)
    const gap = last === undefined ? Infinity : position - last.position - last.bytes
    if (gap <= Math.min(gapBytesMax, gapsBytesMax - gapsBytes) && last!.bytes + gap + bytes <= pieceBytesMax) {
      gapsBytes += gap
      last!.bytes += gap + bytes
      file.bytes += gap + bytes
    } else {
      file.pieces.push({ position, bytes })
      file.bytes += bytes
    }
    file.parts.push({ index, start: file.bytes - bytes, end: file.bytes })
  }
  return { files, gapsBytes }
}
