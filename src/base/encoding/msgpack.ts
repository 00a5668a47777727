/** MessagePack, for control messages between threads, metadata records and snapshots. No hot path uses it. */
import { decode as decodeAny, Decoder, Encoder } from '@msgpack/msgpack'
import { bufferOf } from '../buffers.ts'
import { isWholeMessagePack } from './msgpack-walk.ts'

const options = { ignoreUndefined: true }
/** An encoder keeps the buffer of its largest value, so it is replaced after a larger one. */
const keptBytesMax = 2 ** 20
let encoder = new Encoder(options)
const decoder = new Decoder()

/** Returns the value as MessagePack bytes. `undefined` fields are left out; Uint8Array fields stay binary. */
export function encode (value: unknown): Uint8Array<ArrayBuffer> {
  // The result is copied out of the encoder's buffer, which the next value overwrites.
  return encodeInPlace(value).slice()
}

/** Like {@link encode}, but a large result is not copied, and so may be only a part of its buffer. */
export function encodeLarge (value: unknown): Uint8Array {
  const bytes = encodeInPlace(value)
  return bytes.length > keptBytesMax ? bytes : bytes.slice()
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
  return decodeOwn(new Uint8Array(bytes))
}

/** Like {@link decodeInPlace}, for large values: the shared decoder would keep `bytes` alive. */
export const decodeOwn = <T>(bytes: Uint8Array): T => decodeAny(bytes) as T

/** Like {@link decode}, but without the copy: binary fields are views of `bytes`. */
export const decodeInPlace = <T>(bytes: Uint8Array): T => decoder.decode(bytes) as T

/** Encodes an array from its encoded elements, each of which needs to be valid only until the next is asked for. */
export function encodeArray (elements: Iterable<Uint8Array>): Uint8Array {
  const headBytesMax = 5
  let [bytes, end, count] = [Buffer.alloc(64), headBytesMax, 0]
  for (const element of elements) {
    if (end + element.length > bytes.length) bytes = Buffer.concat([bytes], 2 * (end + element.length))
    bytes.set(element, end)
    end += element.length
    count++
  }
  bytes.writeUInt32BE(count, 1)
  const [start, type] = count < 16 ? [4, 0x90 + count] : count < 2 ** 16 ? [2, 0xdc] : [0, 0xdd]
  bytes[start] = type
  return new Uint8Array(bytes.buffer, bytes.byteOffset + start, end - start)
}

/** Decodes an array's elements one at a time, so that they need not all be in memory. @throws if it is malformed */
export function* decodeArray<T> (bytes: Uint8Array): Generator<T> {
  const [view, type] = [bufferOf(bytes), bytes[0]!]
  const countBytes = type === 0xdd ? 4 : type === 0xdc ? 2 : 0
  let left = countBytes === 0 ? type - 0x90 : view.readUIntBE(1, countBytes)
  for (const element of new Decoder().decodeMulti(bytes.subarray(1 + countBytes))) {
    left--
    yield element as T
  }
  if (left !== 0) throw new RangeError('the bytes are not a whole array')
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
