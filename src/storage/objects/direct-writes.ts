/**
 * Writes large files past the page cache. Nothing reads a backup soon after it is written, so caching it would only
 * cost CPU time and evict the data that a broker on the same machine is serving.
 */
import { errorCode } from '../disk/disk.ts'
import { isLinux } from '../disk/systems.ts'

declare const WebAssembly: { Memory: new(pages: { initial: number }) => { readonly buffer: ArrayBuffer } }

/** Direct writes need their memory, position and length to be multiples of the disk's block size. */
const blockBytes = 4096
const bufferBytes = 4 * 1024 ** 2
const wasmPageBytes = 65_536

interface DirectFile {
  write(bytes: Uint8Array, at: number, length: number): Promise<{ readonly bytesWritten: number }>
  truncate(bytes: number): Promise<void>
  close(): Promise<void>
}

export class DirectWrites {
  /** There are at most as many buffers as there have been writes in flight. */
  readonly #free: Uint8Array[] = []
  #isSupported = isLinux

  /**
   * Returns false if the caller must write the file in the ordinary way, from its start. That is the case if the parts
   * are small, the system has no direct writes, or the disk is full.
   * @param open  opens an empty file with `O_DIRECT`
   */
  async write (parts: readonly Uint8Array[], bytes: number, open: () => Promise<DirectFile>): Promise<boolean> {
    if (bytes < bufferBytes || !this.#isSupported) return false
    let buffer: Uint8Array | undefined
    let file: DirectFile | undefined
    try {
      // Unlike a Buffer, a WebAssembly memory always begins at a page boundary.
      buffer = this.#free.pop() ??
        new Uint8Array(new WebAssembly.Memory({ initial: bufferBytes / wasmPageBytes }).buffer)
      file = await open()
      let isWhole = true
      for (const length of fill(buffer, parts)) {
        isWhole &&= (await file.write(buffer, 0, length)).bytesWritten === length
      }
      await file.truncate(isWhole ? bytes : 0)
      return isWhole
    } catch (error) {
      if (buffer !== undefined && errorCode(error) !== 'EINVAL') throw error
      this.#isSupported = false
      return false
    } finally {
      if (buffer !== undefined) this.#free.push(buffer)
      await file?.close()
    }
  }
}

/** Fills the buffer from the parts again and again, and yields the length each time, rounded up to whole blocks. */
function* fill (buffer: Uint8Array, parts: readonly Uint8Array[]): Generator<number> {
  let filled = 0
  for (const part of parts) {
    for (let at = 0; at < part.length;) {
      const piece = part.subarray(at, at + buffer.length - filled)
      buffer.set(piece, filled)
      at += piece.length
      filled = (filled + piece.length) % buffer.length
      if (filled === 0) yield buffer.length
    }
  }
  if (filled > 0) yield Math.ceil(filled / blockBytes) * blockBytes
}
