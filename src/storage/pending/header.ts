/**
 * Reads a record header in place. Records may have several headers, and creating a view of each name and value would
 * cost more than reading them.
 */

const digitsMax = 15
const idempotencyKeyBytesMax = 255
const noBytes = new Uint8Array(0)
const text = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

export class Header {
  bytes: Uint8Array = noBytes
  nameAt = 0
  nameBytes = 0
  valueAt = 0
  /** The length of the value, or -1 if the value is null. */
  valueBytes = 0

  /** Forgets the bytes, whose memory could otherwise not be freed. */
  release (): void {
    this.bytes = noBytes
  }

  is (name: Uint8Array): boolean {
    const { bytes, nameAt, nameBytes } = this
    if (nameBytes !== name.length) return false
    // Compare backwards to find a mismatch sooner, because many header names begin alike.
    for (let i = name.length - 1; i >= 0; i--) if (bytes[nameAt + i] !== name[i]) return false
    return true
  }

  /** Parses the value as a decimal number. Returns -1 if it is not one. */
  decimal (): number {
    const { bytes, valueAt, valueBytes } = this
    if (valueBytes <= 0 || valueBytes > digitsMax) return -1
    let number = 0
    for (let at = valueAt; at < valueAt + valueBytes; at++) {
      const digit = bytes[at]! - 0x30
      if (digit < 0 || digit > 9) return -1
      number = 10 * number + digit
    }
    return number
  }

  /** Returns the value as an idempotency key, or '' if it is not a valid key. */
  idempotencyKey (): string {
    const { bytes, valueAt, valueBytes } = this
    if (valueBytes <= 0 || valueBytes > idempotencyKeyBytesMax) return ''
    try {
      return text.decode(bytes.subarray(valueAt, valueAt + valueBytes))
    } catch {
      return ''
    }
  }
}
