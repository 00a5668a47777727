/** MessagePack, for control messages between threads, metadata records and snapshots. No hot path uses it. */
import { decode as decodeAny, Encoder } from '@msgpack/msgpack'
import { isWholeMessagePack } from './msgpack-walk.ts'

const options = { ignoreUndefined: true }
/** An encoder keeps the buffer of its largest value, so it is replaced after a larger one. */
const keptBytesMax = 4 * 2 ** 20
let encoder = new Encoder(options)

/** Returns the value as MessagePack bytes. `undefined` fields are left out; Uint8Array fields stay binary. */
export function encode (value: unknown): Uint8Array<ArrayBuffer> {
  // The result is copied out of the encoder's buffer, which the next value overwrites.
  return encodeInPlace(value).slice()
}

/** Like {@link encode}, but without the copy: the bytes are valid until the next value is encoded. */
export function encodeInPlace (value: unknown): Uint8Array {
  const bytes = encoder.encodeSharedRef(value)
  if (bytes.length > keptBytesMax) encoder = new Encoder(options)
  return bytes
}

/**
 * Returns the value that {@link encode} was given. Binary fields are copies, so they outlive `bytes`.
 * @throws if the bytes are malformed
 */
export function decode<T> (bytes: Uint8Array): T {
  return decodeAny(new Uint8Array(bytes)) as T
}

/**
 * Like {@link decode}, for bytes from another machine. Returns undefined if they are not valid MessagePack or claim
 * more elements than they contain.
 */
export function decodeUntrusted (bytes: Uint8Array): unknown {
  if (!isWholeMessagePack(bytes)) return undefined
  try {
    return decode(bytes)
  } catch {
    // For example, a map key is not a string, or an extension has the wrong size.
    return undefined
  }
}
