/**
 * Kafka Streams and ksqlDB append a window to the serialized key. Its times are milliseconds in 8 bytes.
 *
 * ```
 *  time window:          key | start
 *  its changelog:        key | start | sequence number, 4 bytes
 *  session:              key | end | start
 * ```
 */
import { bufferOf } from '../../base/buffers.ts'

/** Whether the bytes from `at` on are a window. A time before the year 10,000 begins with two zeros. */
export function isWindowAt (bytes: Uint8Array, at: number): boolean {
  const length = bytes.length - at
  if (bytes[at] !== 0 || bytes[at + 1] !== 0) return false
  return length === 8 || length === 12 || (length === 16 && isWindowAt(bytes, at + 8))
}

/** Returns `START`, `START#SEQUENCE` or `START/END`. */
export function windowText (window: Uint8Array): string {
  const bytes = bufferOf(window)
  const timeAt = (at: number): string => new Date(bytes.readUIntBE(at + 2, 6)).toISOString()
  if (bytes.length === 16) return `${timeAt(8)}/${timeAt(0)}`
  return bytes.length === 8 ? timeAt(0) : `${timeAt(0)}#${bytes.readInt32BE(8)}`
}
