/**
 * Encodes Raft messages for connections between brokers and for rings between threads: a fixed header, then raw bytes.
 * Numbers are little-endian, the hosts' native order. Offsets and ReadIndex rounds are float64, which is exact for safe
 * integers.
 *
 * ```
 *  0 code u8 | 1 flag u8 | 2 round u16, or zero | 4 from i32 | 8 to i32 | 12 term i32, then by kind:
 *
 *  pre-vote            16 endOffset f64     | 24 lastTerm i32                              uses round
 *  vote                16 endOffset f64     | 24 lastTerm i32                              flag: transfer
 *  pre-voted                                                                               uses round; flag: granted
 *  voted                                                                                   flag: granted
 *  append-entries      16 offset f64        | 24 highWatermark f64 | 32 endOffset f64    | 40 previousTerm i32
 *                      44 entryTerm i32     | 48 pieces u32        | 52 bytes of each piece u32 … | pieces …
 *                                                                                          flag: established
 *  … with an edition   the same up to 48    | 48 purgeTo f64       | 56 edition f64      | 64 pieces u32 …
 *  entries-appended    16 endOffset f64     | 24 offset f64        | 32 hintTerm i32       flag: 1 rejected, 2 amnesia
 *  heartbeat           16 highWatermark f64 | 24 sentEnd f64       | 32 readRound f64      flag: quiesce
 *  heartbeat-response  16 sentEnd f64       | 24 endOffset f64     | 32 readRound f64
 *  reset-log           16 offset f64        | 24 highWatermark f64 | 32 previousTerm i32 | 36 state …
 *  timeout-now
 *  … with a seal       16 sealedEnd f64
 * ```
 * Bytes from another machine are untrusted, so the decoder returns only messages that are complete and in range.
 */
import { assert } from '../../base/assert.ts'
import { copyBytes } from '../../base/copy-bytes.ts'
import type { RaftGroupKey, MemberId, Offset, Term } from '../../base/ids.ts'
import type { AppendEntries, CompactionGeneration, RaftMessage } from './messages.ts'

const Code = {
  'pre-vote': 1,
  'pre-voted': 2,
  vote: 3,
  voted: 4,
  'append-entries': 5,
  'entries-appended': 6,
  heartbeat: 7,
  'heartbeat-response': 8,
  'reset-log': 9,
  'timeout-now': 10
} as const satisfies Record<RaftMessage['kind'], number>
/** The code for an `append-entries` message that has an `edition` field (the version of a compacted log). */
const compactedCode = 11
/** The code for a `timeout-now` that has a `sealedEnd`. */
const sealedCode = 12

function codeOf (message: RaftMessage): number {
  if (message.kind === 'append-entries' && message.edition !== undefined) return compactedCode
  return message.kind === 'timeout-now' && message.sealedEnd !== undefined ? sealedCode : Code[message.kind]
}

const headerBytes = 16
/** For each message code: its size without batches or snapshot, and the highest valid value of its flag byte. */
const fixedBytes = [0, 28, 16, 28, 16, 52, 36, 40, 40, 36, 16, 68, 24]
const flagMax = [0, 0, 1, 1, 1, 1, 2, 1, 0, 0, 0, 1, 0]

/**
 * The maximum length of the array `batches` in one `append-entries`. A leader stays far below it, because it sends a
 * few MiB at a time and a batch takes at least 61 bytes.
 */
const piecesMax = 1 << 20

/** Returns the exact number of bytes that {@link writeRaftMessage} will write. */
export function raftMessageBytes (message: RaftMessage): number {
  const fixed = fixedBytes[codeOf(message)]!
  if (message.kind === 'append-entries') {
    let bytes = fixed + 4 * message.batches.length
    for (let i = 0; i < message.batches.length; i++) bytes += message.batches[i]!.length
    return bytes
  }
  return message.kind === 'reset-log' ? fixed + message.state.length : fixed
}

/**
 * Writes a message at `offset`. Its bytes are copied only here on their way to another broker or thread.
 *
 * @param view  a view of the same memory as `bytes`
 * @returns the position after the message
 */
export function writeRaftMessage (message: RaftMessage, bytes: Uint8Array, view: DataView, offset: number): number {
  const code = codeOf(message)
  assert(message.from > 0 && message.to > 0 && message.term >= 0, 'a message is between members, in a term')
  view.setUint32(offset, code, true)
  view.setInt32(offset + 4, message.from, true)
  view.setInt32(offset + 8, message.to, true)
  view.setInt32(offset + 12, message.term, true)
  switch (message.kind) {
    case 'pre-vote':
      view.setUint16(offset + 2, message.round, true)
      writeEnd(view, offset, message)
      break
    case 'vote':
      bytes[offset + 1] = message.transfer ? 1 : 0
      writeEnd(view, offset, message)
      break
    case 'pre-voted':
      view.setUint16(offset + 2, message.round, true)
      bytes[offset + 1] = message.granted ? 1 : 0
      break
    case 'voted':
      bytes[offset + 1] = message.granted ? 1 : 0
      break
    case 'append-entries':
      return writeEntries(message, bytes, view, offset)
    case 'entries-appended':
      bytes[offset + 1] = message.rejected ? 1 : message.amnesia ? 2 : 0
      view.setFloat64(offset + 16, message.endOffset, true)
      view.setFloat64(offset + 24, message.offset, true)
      view.setInt32(offset + 32, message.hintTerm, true)
      break
    case 'heartbeat':
      bytes[offset + 1] = message.quiesce ? 1 : 0
      view.setFloat64(offset + 16, message.highWatermark, true)
      view.setFloat64(offset + 24, message.sentEnd, true)
      view.setFloat64(offset + 32, message.readRound, true)
      break
    case 'heartbeat-response':
      view.setFloat64(offset + 16, message.sentEnd, true)
      view.setFloat64(offset + 24, message.endOffset, true)
      view.setFloat64(offset + 32, message.readRound, true)
      break
    case 'timeout-now':
      if (message.sealedEnd !== undefined) view.setFloat64(offset + 16, message.sealedEnd, true)
      break
    case 'reset-log':
      view.setFloat64(offset + 16, message.offset, true)
      view.setFloat64(offset + 24, message.highWatermark, true)
      view.setInt32(offset + 32, message.previousTerm, true)
      bytes.set(message.state, offset + 36)
      return offset + 36 + message.state.length
  }
  return offset + fixedBytes[code]!
}

function writeEnd (
  view: DataView,
  offset: number,
  { endOffset, lastTerm }: { endOffset: Offset, lastTerm: Term }
): void {
  view.setFloat64(offset + 16, endOffset, true)
  view.setInt32(offset + 24, lastTerm, true)
}

function writeEntries (message: AppendEntries, bytes: Uint8Array, view: DataView, offset: number): number {
  const { batches, edition } = message
  assert(batches.length <= piecesMax, 'the pieces are within the limit of the receiver')
  if (message.isEstablished === true) bytes[offset + 1] = 1
  view.setFloat64(offset + 16, message.offset, true)
  view.setFloat64(offset + 24, message.highWatermark, true)
  view.setFloat64(offset + 32, message.endOffset, true)
  view.setInt32(offset + 40, message.previousTerm, true)
  view.setInt32(offset + 44, message.entryTerm, true)
  if (edition !== undefined) {
    view.setFloat64(offset + 48, edition.purgeTo, true)
    view.setFloat64(offset + 56, edition.id, true)
  }
  const sizesAt = offset + fixedBytes[codeOf(message)]!
  view.setUint32(sizesAt - 4, batches.length, true)
  let end = sizesAt + 4 * batches.length
  for (let i = 0; i < batches.length; i++) {
    const batch = batches[i]!
    view.setUint32(sizesAt + 4 * i, batch.length, true)
    copyBytes(batch, bytes, end)
    end += batch.length
  }
  return end
}

/**
 * Reads the message that fills `bytes[start..end)`. Its byte fields are views of `bytes`.
 *
 * @param view  a view of the same memory as `bytes`
 * @returns undefined if the bytes are not a complete, valid message
 */
export function readRaftMessage (
  bytes: Uint8Array,
  view: DataView,
  start: number,
  end: number
): RaftMessage | undefined {
  if (end - start < headerBytes) return undefined
  const code = bytes[start]!
  const fixed = code === 0 ? undefined : fixedBytes[code]
  const holdsBytes = code === Code['append-entries'] || code === compactedCode || code === Code['reset-log']
  if (fixed === undefined || (holdsBytes ? end - start < fixed : end - start !== fixed)) return undefined
  const flag = bytes[start + 1]!
  const round = view.getUint16(start + 2, true)
  if (flag > flagMax[code]! || (round !== 0 && code > Code['pre-voted'])) return undefined
  const message = readKind(code, flag, round, bytes, view, start, end)
  return flag === 1 && message?.kind === 'append-entries' ? { ...message, isEstablished: true } : message
}

function readKind (
  code: number,
  flags: number,
  round: number,
  bytes: Uint8Array,
  view: DataView,
  start: number,
  end: number
): RaftMessage | undefined {
  const from = view.getInt32(start + 4, true) as MemberId
  const to = view.getInt32(start + 8, true) as MemberId
  const term = view.getInt32(start + 12, true) as Term
  if (from < 1 || to < 1 || term < 0) return undefined
  const flag = flags === 1
  switch (code) {
    case Code['pre-voted']:
      return { kind: 'pre-voted', from, to, term, round, granted: flag }
    case Code.voted:
      return { kind: 'voted', from, to, term, granted: flag }
    case Code['timeout-now']:
      return { kind: 'timeout-now', from, to, term }
  }
  const first = view.getFloat64(start + 16, true) as Offset
  if (!isOffset(first)) return undefined
  if (code === sealedCode) return { kind: 'timeout-now', from, to, term, sealedEnd: first }
  if (code === Code['pre-vote'] || code === Code.vote) {
    const lastTerm = view.getInt32(start + 24, true) as Term
    if (lastTerm < 0) return undefined
    if (code === Code['pre-vote']) return { kind: 'pre-vote', from, to, term, round, lastTerm, endOffset: first }
    return { kind: 'vote', from, to, term, lastTerm, endOffset: first, transfer: flag }
  }
  const second = view.getFloat64(start + 24, true) as Offset
  if (!isOffset(second)) return undefined
  const holdsEntries = code === Code['append-entries'] || code === compactedCode
  if (code === Code.heartbeat || code === Code['heartbeat-response'] || holdsEntries) {
    const third = view.getFloat64(start + 32, true) as Offset
    if (!isOffset(third)) return undefined
    if (code === Code.heartbeat) {
      return {
        kind: 'heartbeat',
        from,
        to,
        term,
        highWatermark: first,
        sentEnd: second,
        readRound: third,
        quiesce: flag
      }
    }
    if (code === Code['heartbeat-response']) {
      return { kind: 'heartbeat-response', from, to, term, sentEnd: first, endOffset: second, readRound: third }
    }
    const previousTerm = view.getInt32(start + 40, true) as Term
    const entryTerm = view.getInt32(start + 44, true) as Term
    const batches = readPieces(bytes, view, start + fixedBytes[code]! - 4, end)
    if (previousTerm < 0 || entryTerm < 0 || third < first || batches === undefined) return undefined
    const message: AppendEntries = {
      kind: 'append-entries',
      from,
      to,
      term,
      offset: first,
      previousTerm,
      endOffset: third,
      entryTerm,
      highWatermark: second,
      batches
    }
    if (code !== compactedCode) return message
    const edition = readGeneration(view, start + 48)
    return edition === undefined ? undefined : { ...message, edition }
  }
  const otherTerm = view.getInt32(start + 32, true) as Term
  if (otherTerm < 0) return undefined
  if (code === Code['entries-appended']) {
    return {
      kind: 'entries-appended',
      from,
      to,
      term,
      rejected: flag,
      endOffset: first,
      offset: second,
      hintTerm: otherTerm,
      amnesia: flags === 2
    }
  }
  return {
    kind: 'reset-log',
    from,
    to,
    term,
    offset: first,
    previousTerm: otherTerm,
    highWatermark: second,
    state: bytes.subarray(start + 36, end)
  }
}

function readGeneration (view: DataView, at: number): CompactionGeneration | undefined {
  const purgeTo = view.getFloat64(at, true) as Offset
  const id = view.getFloat64(at + 8, true)
  return isOffset(purgeTo) && Number.isSafeInteger(id) && id <= purgeTo ? { purgeTo, id } : undefined
}

function readPieces (bytes: Uint8Array, view: DataView, start: number, end: number): Uint8Array[] | undefined {
  const count = view.getUint32(start, true)
  let at = start + 4 + 4 * count
  if (count > piecesMax || at > end) return undefined
  const pieces: Uint8Array[] = []
  for (let i = 0; i < count; i++) {
    const length = view.getUint32(start + 4 + 4 * i, true)
    if (length > end - at) return undefined
    pieces.push(bytes.subarray(at, at + length))
    at += length
  }
  return at === end ? pieces : undefined
}

/** Whether a float64 field holds a non-negative safe integer. */
function isOffset (value: number): boolean {
  return value >= 0 && Number.isSafeInteger(value)
}

/** The size of a group key: 16 bytes of topic id, then the partition as int32. */
export const groupKeyBytes = 20
const keyPattern = /^[0-9a-f]{32}-(0|[1-9]\d{0,9})$/

/** @throws AssertionError  if the key is malformed, which is a bug, since keys come from the broker's own metadata */
export function writeGroupKey (group: RaftGroupKey, bytes: Uint8Array, view: DataView, offset: number): void {
  assert(keyPattern.test(group), 'a group key is 32 hex digits and a partition')
  for (let i = 0; i < 16; i++) bytes[offset + i] = parseInt(group.slice(2 * i, 2 * i + 2), 16)
  view.setInt32(offset + 16, Number(group.slice(33)), true)
}

export function readGroupKey (bytes: Uint8Array, view: DataView, offset: number): RaftGroupKey {
  let id = ''
  for (let i = 0; i < 16; i++) id += bytes[offset + i]!.toString(16).padStart(2, '0')
  return `${id}-${view.getInt32(offset + 16, true)}` as RaftGroupKey
}
