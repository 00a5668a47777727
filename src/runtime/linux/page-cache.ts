/**
 * Reads the kernel's page cache without waiting for the disk (`preadv2` with `RWF_NOWAIT`), and sends from it without a
 * copy (`sendfile`). The calls are bound on first use. If the C library, a seccomp filter or the file system rejects
 * one, this class reports that once and from then on finds nothing cached, so that its callers copy.
 *
 * Two other ways to detect cached pages were rejected. Timing the reads mistakes preemption for a slow disk. A
 * service's system call filter may kill the process for calling `mincore` or `cachestat`.
 */
import { getSystemErrorName } from 'node:util'
import { assert } from '../../base/assert.ts'
import { loadFfi } from './ffi.ts'

const peekBytes = 64
const noWait = 8
const aheadBytesMax = 1024
/** MSG_DONTWAIT, MSG_NOSIGNAL and MSG_MORE. */
const aheadFlags = 0x40 | 0x4000 | 0x8000
/** The limit for one `sendfile`. Its result is declared as a 32-bit integer, to avoid a BigInt for each call. */
const sendBytesMax = 2 ** 30
/** EPERM, EINVAL, ENOSYS and EOPNOTSUPP: a later call would fail too. */
const lastingErrors = [1, 22, 38, 95]

export interface PageCacheEvents {
  /** Called with the number of bytes that `sendfile` has passed to a socket. */
  onSent(bytes: number): void
  /** Called at most once, when the system calls turn out to be unavailable. */
  onUnavailable(reason: string): void
}

export class PageCache {
  readonly #events: PageCacheEvents
  #calls: Calls | undefined
  #isUnavailable = false

  constructor (events: PageCacheEvents) {
    this.#events = events
  }

  /**
   * Reads up to 64 bytes at `position` of a file from the page cache. Returns undefined if fewer than `bytesMin` of
   * them are cached. The result is valid until the next call.
   */
  peek (file: number, position: number, bytesMin: number): Uint8Array | undefined {
    assert(position >= 0 && bytesMin <= peekBytes, 'a peek lies within its file and its buffer')
    const calls = this.#bind()
    if (calls === undefined) return undefined
    const count = calls.peek(file, position)
    if (count < 0) this.#failed('preadv2', calls.errno())
    return count >= bytesMin ? calls.peeked : undefined
  }

  /**
   * Sends up to `bytes` of a file to a non-blocking socket. The kernel makes no copy, so that part of the file must not
   * change until the peer has received it.
   *
   * @returns how many bytes the socket took. It is 0 if the socket is full, at the end of the file, and after any
   *   error, which an ordinary read and write then report.
   */
  send (file: number, socket: number, position: number, bytes: number): number {
    assert(position >= 0 && bytes > 0 && bytes <= sendBytesMax, 'a range lies within its file')
    const calls = this.#bind()
    if (calls === undefined) return 0
    const count = calls.send(file, socket, position, bytes)
    if (count < 0) this.#failed('sendfile', calls.errno())
    else this.#events.onSent(count)
    return Math.max(0, count)
  }

  /**
   * Sends a short prefix with `MSG_MORE`, so that it shares a packet with the data that the caller must send next.
   * @returns how many bytes the socket accepted; see {@link send}
   */
  sendAhead (socket: number, bytes: Uint8Array): number {
    const calls = this.#bind()
    if (calls === undefined || bytes.length > aheadBytesMax) return 0
    const count = calls.sendAhead(socket, bytes)
    if (count < 0) this.#failed('send', calls.errno())
    return Math.max(0, count)
  }

  #bind (): Calls | undefined {
    if (this.#isUnavailable) return undefined
    try {
      this.#calls ??= bindCalls()
    } catch (error) {
      this.#giveUp((error as Error).message)
    }
    return this.#calls
  }

  #failed (call: string, errno: number): void {
    if (lastingErrors.includes(errno)) this.#giveUp(`${call} failed with ${getSystemErrorName(-errno)}`)
  }

  #giveUp (reason: string): void {
    this.#isUnavailable = true
    this.#events.onUnavailable(reason)
  }
}

/** The system calls. They return a count of bytes, or -1. */
interface Calls {
  readonly peeked: Uint8Array
  peek(file: number, position: number): number
  send(file: number, socket: number, position: number, bytes: number): number
  sendAhead(socket: number, bytes: Uint8Array): number
  errno(): number
}

/**
 * Binds the system calls. Their pointers all refer to one fixed ArrayBuffer, kept alive by the `peeked` view:
 *
 * ```
 *  0 peeked bytes | 64 iovec: base, length | 80 sendfile's position | 88 bytes to send ahead
 * ```
 */
function bindCalls (): Calls {
  const ffi = loadFfi()
  const { preadv2, sendfile, send, __errno_location: errnoLocation } = ffi.dlopen(null, {
    preadv2: { return: 'i32', arguments: ['i32', 'u64', 'i32', 'i64', 'i32'] },
    sendfile: { return: 'i32', arguments: ['i32', 'i32', 'u64', 'u64'] },
    send: { return: 'i32', arguments: ['i32', 'u64', 'i64', 'i32'] },
    __errno_location: { return: 'pointer', arguments: [] }
  }).functions
  const memory = new ArrayBuffer(peekBytes + 24 + aheadBytesMax)
  const words = new BigUint64Array(memory, peekBytes, 3)
  const ahead = new Uint8Array(memory, peekBytes + 24)
  const base = ffi.getRawPointer(memory)
  words.set([base, BigInt(peekBytes)])
  const vectorAt = base + BigInt(peekBytes)
  const positionAt = vectorAt + 16n
  const aheadAt = positionAt + 8n
  const errnoAt = errnoLocation()
  return {
    peeked: new Uint8Array(memory, 0, peekBytes),
    peek: (file, position) => preadv2(file, vectorAt, 1, BigInt(position), noWait),
    send: (file, socket, position, bytes) => {
      words[2] = BigInt(position)
      return sendfile(socket, file, positionAt, BigInt(bytes))
    },
    sendAhead: (socket, bytes) => {
      ahead.set(bytes)
      return send(socket, aheadAt, BigInt(bytes.length), aheadFlags)
    },
    errno: () => ffi.getInt32(errnoAt)
  }
}
