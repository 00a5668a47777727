/**
 * Fetches the rest of a large frame for a TLS socket with one system call. Node reads an accepted connection into two
 * buffers of its own, of at most 16 KiB each, and a larger one would stay with the connection while it is idle. The
 * bytes are read into a buffer of the thread instead, and Node frees its copies of them as it decrypts them.
 *
 * It stops at about the frame's end, where the reader may pause, because OpenSSL decrypts all that it has been given.
 * Reading further, or giving a frame its whole buffer at its first record, gave no clear gain.
 */
import { readSync } from 'node:fs'
import type net from 'node:net'
import { addEncrypted, descriptorOf, encryptedBytesRead } from './socket-internals.ts'

export const aheadBytesMax = 128 * 1024
/** An empty socket costs an exception, so a slow sender's is left alone for up to this many of Node's reads. */
const restCountMax = 32

let encrypted: Buffer | undefined

export class ReadAhead {
  readonly #socket: net.Socket
  #nodeBytes = 0
  #restCount = 0
  #nextRestCount = 0

  constructor (socket: net.Socket) {
    this.#socket = socket
  }

  /**
   * Call it only while Node delivers decrypted bytes. Node then goes on with these, behind those that it has read.
   * @param dueBytes  how much the reader will take before it can pause
   */
  read (dueBytes: number): void {
    const socket = this.#socket
    // Node limits its own reads in a turn. Following each only once keeps a fast sender from holding the thread.
    const nodeBytes = encryptedBytesRead(socket)
    if (nodeBytes === this.#nodeBytes) return
    this.#nodeBytes = nodeBytes
    if (this.#restCount > 0) {
      this.#restCount--
      return
    }
    const descriptor = descriptorOf(socket)
    if (descriptor < 0) return // Windows has none
    encrypted ??= Buffer.allocUnsafeSlow(aheadBytesMax)
    // Full records are less than 1/256 longer than their contents.
    const wanted = Math.min(dueBytes + (dueBytes >> 8), aheadBytesMax)
    try {
      addEncrypted(socket, encrypted.subarray(0, readSync(descriptor, encrypted, 0, wanted, null)))
      this.#nextRestCount >>= 1
    } catch (error) {
      // The kernel reports a reset only once, so Node would take it for the end of the stream.
      if ((error as NodeJS.ErrnoException).code !== 'EAGAIN') socket.destroy(error as Error)
      this.#restCount = this.#nextRestCount
      this.#nextRestCount = Math.min(2 * this.#nextRestCount + 1, restCountMax)
    }
  }
}
