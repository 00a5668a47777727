/** The steps that a replica performs for a backup's cut. See docs/internals/backup.md. */
import type { ArchiveExtent } from './archive.ts'
export const cutSteps = ['hold', 'mark', 'resume', 'confirm', 'renew', 'release'] as const
export type CutStep = typeof cutSteps[number]

/** The cut id of a request that belongs to no cut. */
export const noCut = 0

/** The offsets `[start, end)` that a replica serves from the archive, and the extents that hold them. */
export interface ListedHistory {
  readonly generation: number
  readonly start: number
  readonly end: number
  readonly rows: readonly ArchiveExtent[]
}

/** The limits on what a backup may cost a broker. Simulations lower them. */
export const cutLimits = {
  /** How many partitions a backup surveys in one request. */
  surveyedMax: 250,
  /** How many extents of the archive one read returns. */
  extentsMax: 500,
  /** A hold ends if it is not renewed for this long. */
  holdMs: 60_000,
  /** A replica keeps this many holds, and snapshots of this total size. Only its newest hold may exceed the size. */
  holdsMax: 8,
  snapshotBytesMax: 64 << 20,
  /** A hold that keeps expired segments ends when the disk has less free space than this. */
  freeBytesMin: 256 << 20,
  /** The longest pause of a transaction coordinator. It is below the 2 s for which requests wait for each other. */
  pauseMsMax: 1500,
  /** The most bytes of a snapshot in one response. */
  pieceBytesMax: 1 << 20
}

/** The hash in a survey. A static import of node:crypto would cost every thread of a broker memory. */
export const digestOf = (data: Uint8Array | string): string =>
  process.getBuiltinModule('node:crypto').hash('sha256', data)

/** The name of an index has a random part, so it identifies its extent. */
export function historyDigest ({ generation, start, end, rows: extents }: ListedHistory): string {
  const indexes = extents.filter(extent => extent.end > start && extent.start < end).map(({ index }) => index)
  return digestOf(JSON.stringify([generation, start, end, indexes]))
}
