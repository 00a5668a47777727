/** Formats the records of a stored batch as unambiguously escaped text or as JSON. */
import { isUtf8 } from 'node:buffer'
import { decodeUntrusted } from '../../base/encoding/msgpack.ts'
import { printable } from '../../base/text/printable.ts'
import { messagesIn, type ReceivedMessage } from '../../client/reader/topic-reader.ts'
import { controlRecordOf } from '../../protocol/record/control-record.ts'
import { ControlType } from '../../protocol/record/control-types.ts'
import { forgottenMaxOf, isGap } from '../../protocol/record/gap-batch.ts'
import { hiddenTypeOf, hiddenValueAt } from '../../protocol/record/hidden-batch.ts'
import { isControl } from '../../protocol/record/record-batch.ts'
import { isMarker, markerOf } from '../../protocol/record/transaction-marker.ts'
import { timeAsText } from '../log/batch-view.ts'
import { bytesAsText, contentAsText, messageAsJson } from '../terminal/output.ts'

/** Returns one line of text for each record of a batch, which must have been validated. */
export function recordLines (batch: Uint8Array): string[] {
  if (isControl(batch, 0)) return [`    ${JSON.stringify(controlOf(batch))}`]
  const lines: string[] = []
  for (const { offset, timestamp, ...content } of messagesOf(
    batch,
    reason => lines.push(`    cannot be read: ${reason}`)
  )) {
    lines.push(
      `    ${offset}  ${timeAsText(timestamp < 0 ? null : timestamp)}  ${contentAsText(content, storedAsText)}`
    )
  }
  return lines
}

/** Returns one JSON object for each record of a batch, which must have been validated. */
export function recordsAsJson (batch: Uint8Array): object[] {
  if (isControl(batch, 0)) return [controlOf(batch)]
  const records: object[] = []
  for (const message of messagesOf(batch, reason => records.push({ unreadable: reason }))) {
    records.push(messageAsJson(message))
  }
  return records
}

function messagesOf (bytes: Uint8Array, onDamage: (reason: string) => void): Iterable<ReceivedMessage> {
  return messagesIn({ partition: 0, offset: 0, end: Infinity, bytes }, ({ reason }) => onDamage(reason))
}

/** Returns the decoded fields of a control batch. */
function controlOf (batch: Uint8Array): object {
  if (isMarker(batch, 0)) {
    const { number, coordinatorTerm } = markerOf(batch)
    return { number, coordinatorTerm }
  }
  if (isGap(batch, 0)) return { forgottenMax: forgottenMaxOf(batch, 0) }
  if (hiddenTypeOf(batch, 0) === ControlType.repeated) return {}
  const control = controlRecordOf(batch)
  if (control !== undefined) {
    const { type, ...fields } = control
    return fields
  }
  // The other batch types list changes to delayed messages or jobs. The count follows a version and a flags byte.
  const at = hiddenValueAt(batch, 0)
  return { entries: new DataView(batch.buffer, batch.byteOffset).getUint32(at + 2) }
}

/** Formats bytes as quoted UTF-8, else as decoded MessagePack (which internal topics use), else as base64. */
function storedAsText (bytes: Uint8Array | null): string {
  const entry = bytes === null || isUtf8(bytes) ? undefined : decodeUntrusted(bytes)
  return typeof entry === 'object' && entry !== null ? printable(JSON.stringify(entry)) : bytesAsText(bytes)
}
