/**
 * Sets the options that make large responses cheaper to send. All of them are optional, so a call that fails leaves the
 * socket as it is.
 *
 * The kernel grows a send buffer by itself up to the last value of `tcp_wmem`. A larger response fills the socket, and
 * wakes the thread again for each further part. A few sockets therefore get a larger ("wide") send buffer, where
 * `wmem_max` allows one.
 *
 * On loopback, the kernel then sends more packets on the client's time, so the machine's total does not fall. Smaller
 * responses cost more in requests than they save in wake-ups. `TCP_CORK` and a buffer of 16 MiB gained nothing.
 */
import { readFileSync } from 'node:fs'
import { loadFfi } from './ffi.ts'

/** The most bytes of an enlarged socket send buffer, which is enough for the largest fetch response. */
const wideBytesMax = 8 * 1024 * 1024
/** The most enlarged send buffers per thread. Each one ties up kernel memory if its client stops reading. */
export const wideSocketsMax = 4

/** SOL_SOCKET with SO_SNDBUF and SO_BUF_LOCK, IPPROTO_TCP with TCP_CONGESTION, and SIOCOUTQ. */
const [socketLevel, sendBuffer, bufferLock] = [1, 7, 72]
const [tcpLevel, congestionControl] = [6, 13]
const queuedBytesRequest = 0x5411n

interface Socket {
  /** -1 once the socket is closed. */
  readonly descriptor: number
}

/** Reads a kernel setting from `/proc/sys/net`. Returns '' if that fails: containers hide some of the settings. */
function readSetting (name: string): string {
  try {
    return readFileSync(`/proc/sys/net/${name}`, 'latin1').trim()
  } catch {
    return ''
  }
}

export class BulkSockets {
  readonly #usualBytes: number
  readonly #wideBytes: number
  readonly #isPaced: boolean
  readonly #wide = new Set<Socket>()
  /** The C library's socket functions: undefined until their first use, and null if they cannot be loaded. */
  #bound: Calls | null | undefined

  constructor (setting = readSetting) {
    this.#usualBytes = Number(setting('ipv4/tcp_wmem').split(/\s+/)[2] ?? Infinity)
    // The kernel limits a requested size to `wmem_max`, and then doubles it.
    this.#wideBytes = Math.min(2 * Number(setting('core/wmem_max')), wideBytesMax)
    this.#isPaced = setting('ipv4/tcp_congestion_control').startsWith('bbr')
  }

  /**
   * Switches a loopback connection from BBR congestion control to Reno. BBR paces packets with a timer each, although
   * loopback cannot be congested. Reno is part of every kernel, and needs no privilege.
   */
  unpace (socket: Socket): void {
    if (this.#isPaced) this.#calls?.set(socket, tcpLevel, congestionControl, Buffer.from('reno'))
  }

  /**
   * Enlarges the socket's send buffer if `bytes` would not fit. If `wideSocketsMax` sockets already have an enlarged
   * buffer, it first shrinks the buffer of an idle socket, or does nothing if none is idle.
   */
  widen (socket: Socket, bytes: number): void {
    if (Math.min(bytes, this.#wideBytes) <= this.#usualBytes || this.#wide.has(socket)) return
    if (this.#wide.size === wideSocketsMax) {
      const idle = [...this.#wide].find(other => this.#calls?.queuedBytes(other) === 0)
      if (idle === undefined) return
      this.narrow(idle)
    }
    this.#wide.add(socket)
    this.#calls?.set(socket, socketLevel, sendBuffer, Int32Array.of(this.#wideBytes / 2))
  }

  /** Shrinks an enlarged send buffer to the `tcp_wmem` maximum. Linux 5.14 and later also resume auto-tuning it. */
  narrow (socket: Socket): void {
    if (!this.#wide.delete(socket)) return
    this.#calls?.set(socket, socketLevel, sendBuffer, Int32Array.of(this.#usualBytes / 2))
    this.#calls?.set(socket, socketLevel, bufferLock, Int32Array.of(0))
  }

  get #calls (): Calls | null {
    if (this.#bound !== undefined) return this.#bound
    try {
      this.#bound = bindCalls()
    } catch {
      this.#bound = null
    }
    return this.#bound
  }
}

interface Calls {
  set(socket: Socket, level: number, option: number, value: Int32Array | Uint8Array): void
  /** Returns the number of bytes that the peer has not acknowledged; 0 for a closed socket. */
  queuedBytes(socket: Socket): number
}

function bindCalls (): Calls {
  const { setsockopt, ioctl } = loadFfi().dlopen(null, {
    setsockopt: { return: 'i32', arguments: ['i32', 'i32', 'i32', 'buffer', 'u32'] },
    ioctl: { return: 'i32', arguments: ['i32', 'u64', 'buffer'] }
  }).functions
  const count = new Int32Array(new ArrayBuffer(4))
  return {
    set: ({ descriptor }, level, option, value) => setsockopt(descriptor, level, option, value, value.byteLength),
    queuedBytes: ({ descriptor }) => ioctl(descriptor, queuedBytesRequest, count) === 0 ? count[0]! : 0
  }
}
