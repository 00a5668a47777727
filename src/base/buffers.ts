/** Makes buffers, and converts between strings, byte arrays and Buffers. */

/** Returns a Buffer over the same memory, without a copy. */
export const bufferOf = (bytes: Uint8Array): Buffer => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)

/** Encodes a text as UTF-8, and returns bytes as they are. */
export const bytesOrNull = (value: string | Uint8Array | null | undefined): Uint8Array | null =>
  typeof value === 'string' ? Buffer.from(value) : value ?? null

/**
 * Returns zeros that take no memory until they are written. V8 maps new pages for a resizable buffer, while malloc
 * would reuse and clear the pages that loading the code has left.
 */
export const untouchedBuffer = (bytes: number): ArrayBuffer => new ArrayBuffer(bytes, { maxByteLength: bytes })
