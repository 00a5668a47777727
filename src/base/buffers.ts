/** Converts between strings, byte arrays and Buffers. */

/** Returns a Buffer over the same memory, without a copy. */
export const bufferOf = (bytes: Uint8Array): Buffer => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)

/** Encodes a text as UTF-8, and returns bytes as they are. */
export const bytesOrNull = (value: string | Uint8Array | null | undefined): Uint8Array | null =>
  typeof value === 'string' ? Buffer.from(value) : value ?? null
