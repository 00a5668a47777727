/** A header of a record, read where it stands: records may have several, and a view of each name and value costs more than to read it. */

const digitsMax = 15
const idempotencyKeyBytesMax = 255
const text = new TextDecoder('utf-8', { fatal: true })

export class Header {
  bytes: Uint8Array = new Uint8Array(0)
  nameAt = 0
  nameBytes = 0
  valueAt = 0
  /** -1: it has no value. */
  valueBytes = 0

  is (name: Uint8Array): boolean {
    return this.nameBytes === name.length && this.startsWith(name)
  }

  /** Whether its name does. */
  startsWith (start: Uint8Array): boolean {
    const { bytes, nameAt, nameBytes } = this
    if (nameBytes < start.length) return false
    // Names that are alike differ at their ends.
    for (let i = start.length - 1; i >= 0; i--) if (bytes[nameAt + i] !== start[i]) return false
    return true
  }

  /** The number that the value's digits give; -1 for anything else. */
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

  /** The value as the own id of a message; '' for what cannot be one. */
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
