/** Rewrites a log batch of delayed messages so that their bodies are compressed in groups, called packs. */
import { pack as compress } from '../../protocol/record/codecs/unpack.ts'
import type { Codec } from '../../protocol/record/compression.ts'
import { ControlType } from '../../protocol/record/control-types.ts'
import { type HiddenFrame, hiddenValueAt } from '../../protocol/record/hidden-batch.ts'
import { type Columns, EntryCursor, EntryWriter } from './entries.ts'
import { lengthBytes, packBodiesMax, packColumn, packContentBytesMax } from './packs.ts'
import { SlotState } from './slots.ts'
import type { Deadline } from './deadlines.ts'

/** The smallest group of bodies worth compressing. Below this size, the codec's overhead outweighs the gain. */
const contentBytesMin = 256
/** The overhead for each compressed message: a field that records where its body is in the compressed data. */
const columnBytes = 13
/** Compressed bodies cost more to read, so compression is used only if it saves at least this fraction of the size. */
const savingMin = 1 / 8

interface Entry extends Columns {
  readonly id: number
  readonly due: Deadline
  readonly body: Uint8Array
}

/** Whether a body may be compressed. Schedules and messages that await a commit are read too often for that. */
const isPackable = (state: number): boolean =>
  state === SlotState.waiting || state === SlotState.held || state === SlotState.condition

/** Returns the batch with its bodies compressed. `frame` must hold the header fields that it was built with. */
export function packBodies (batch: Uint8Array, codec: Codec, frame: HiddenFrame): Uint8Array {
  const writer = new EntryWriter()
  const cursor = new EntryCursor()
  cursor.open(frame.type, batch, hiddenValueAt(batch, 0), 0)
  let run: Entry[] = []
  let contentBytes = 0
  const endRun = (): void => {
    write(writer, frame.type, run, codec, contentBytes < contentBytesMin ? undefined : packOf(run, contentBytes, codec))
    run = []
    contentBytes = 0
  }
  while (cursor.next()) {
    const { id, due, state, priority, attempts, token, idempotencyKey, optional, bodyAt, bodyBytes } = cursor
    const body = batch.subarray(bodyAt, bodyAt + bodyBytes)
    const entry = { id, due, state, priority, attempts, token, idempotencyKey, optional, body }
    const isFull = run.length === packBodiesMax || contentBytes + lengthBytes + bodyBytes > packContentBytesMax
    if (isFull || !isPackable(state)) endRun()
    run.push(entry)
    if (isPackable(state)) contentBytes += lengthBytes + bodyBytes
    else endRun()
  }
  endRun()
  return writer.frame(cursor.flags, frame)
}

/** Compresses the bodies of these messages together. Returns undefined if that saves too little space. */
function packOf (run: readonly Entry[], contentBytes: number, codec: Codec): Uint8Array | undefined {
  const content = Buffer.allocUnsafe(contentBytes)
  let at = 0
  for (const { body } of run) {
    content.set(body, content.writeUInt32BE(body.length, at))
    at += lengthBytes + body.length
  }
  const compressed = compress(codec, content)
  const shareBytes = Math.ceil((lengthBytes + compressed.length) / run.length)
  const bodiesBytes = contentBytes - lengthBytes * run.length
  if ((shareBytes + columnBytes) * run.length > bodiesBytes * (1 - savingMin)) return undefined
  const pack = Buffer.alloc(shareBytes * run.length)
  pack.set(compressed, pack.writeUInt32BE(compressed.length))
  return pack
}

function write (writer: EntryWriter, type: number, run: readonly Entry[], codec: Codec, pack?: Uint8Array): void {
  if (pack !== undefined) writer.body(pack)
  for (const [index, entry] of run.entries()) {
    const { id, body } = entry
    if (pack === undefined) writer.body(body)
    // `pack` locates a body within a compressed group. Always set it, since a copied message may have an old value.
    const column = pack === undefined ? 0 : packColumn({ codec, count: run.length, index }, body.length)
    const columns = { ...entry, optional: { ...entry.optional, pack: column } }
    const bytes = pack === undefined ? body.length : pack.length / run.length
    if (type === ControlType.put) writer.put(id, columns, bytes)
    else writer.relocated(id, columns, bytes)
  }
}
