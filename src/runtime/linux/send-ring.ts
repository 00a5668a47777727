/**
 * Sends to many sockets with one system call, through io_uring.
 *
 * Each send has `MSG_DONTWAIT`, so the kernel completes it within that call. Between two calls the kernel thus holds no
 * socket and reads no memory of this process: there is nothing to cancel when a socket closes or a thread is
 * terminated, and the completion queue cannot overflow. It also never looks at the queues from another processor, so
 * plain loads and stores suffice.
 */
import { getSystemErrorName } from 'node:util'
import { assert } from '../../base/assert.ts'
import { ffiProblem, loadFfi } from './ffi.ts'

/** The numbers and layouts are those of `linux/io_uring.h`, and are the same on x64 and arm64. */
const call = { setup: 425, enter: 426, register: 427 }
const errors = { badDescriptor: 9, invalid: 22 }
/** `IORING_SETUP_SUBMIT_ALL`: a failed send does not stop the others. Kernels before 5.18 reject it. */
const submitAll = 1 << 7
const registerRingDescriptors = 20
const enterRegisteredRing = 1 << 4
const sendOperation = 26
/** `MSG_DONTWAIT | MSG_NOSIGNAL` */
const sendFlags = 0x40 | 0x4000
const entriesMapOffset = 0x10000000n
const readAndWrite = 3
const shared = 1
const mapFailed = -1n

/** The positions of fields, in 32-bit words: in `io_uring_params`, `io_uring_sqe` and `io_uring_cqe`. */
const params = { words: 30, flags: 2, sqTail: 11, sqArray: 16, cqHead: 20, cqTail: 21, cqes: 25 }
const sqe = { words: 16, operation: 0, socket: 1, address: 4, length: 6, flags: 7, userData: 8 }
const cqe = { words: 4, userData: 0, result: 2 }

const sendsMax = 64
/** The kernel makes the completion queue twice as long as the submission queue. */
const completionsMax = 2 * sendsMax

/** Returns why this process cannot use a {@link SendRing}, or undefined if it can. The first call tries a send. */
export function sendRingProblem (): string | undefined {
  probed ??= { problem: ffiProblem() ?? probe() }
  return probed.problem
}

let probed: { readonly problem: string | undefined } | undefined

function probe (): string | undefined {
  try {
    const ring = new SendRing(1)
    ring.queue(-1, 0, 1)
    const [result] = ring.submit()
    const { problem } = ring
    ring.close()
    return problem ?? (result === -errors.badDescriptor ? undefined : 'io_uring cannot send on this system')
  } catch (error) {
    return (error as Error).message
  }
}

/** An io_uring for sending. It works only on the thread that created it. A thread can only ever create 16 rings. */
export class SendRing {
  readonly sendsMax = sendsMax
  /** The buffer into which callers copy the bytes that they want to send. */
  readonly memory: Uint8Array
  /** Why the ring takes no more sends; undefined while it works. */
  problem: string | undefined
  readonly #address: number
  readonly #kernel: KernelRing
  readonly #results = new Int32Array(sendsMax)
  #queued = 0

  /** @throws if the system refuses io_uring */
  constructor (memoryBytes: number) {
    this.memory = new Uint8Array(new ArrayBuffer(memoryBytes))
    this.#address = Number(loadFfi().getRawPointer(this.memory))
    this.#kernel = openKernelRing()
  }

  /** Queues a send of `bytes` from `start` in {@link memory}. The socket must stay open until {@link submit}. */
  queue (socket: number, start: number, bytes: number): void {
    assert(this.problem === undefined && this.#queued < sendsMax, 'the ring has room for a send')
    assert(start >= 0 && bytes >= 0 && start + bytes <= this.memory.length, 'a send lies within its memory')
    const { words, entries, sqTail } = this.#kernel
    const at = (words[sqTail]! + this.#queued & sendsMax - 1) * sqe.words
    const address = this.#address + start
    entries[at + sqe.operation] = sendOperation
    entries[at + sqe.socket] = socket
    entries[at + sqe.address] = address
    entries[at + sqe.address + 1] = address / 2 ** 32
    entries[at + sqe.length] = bytes
    entries[at + sqe.flags] = sendFlags
    entries[at + sqe.userData] = this.#queued
    this.#results[this.#queued++] = 0
  }

  /**
   * Performs the queued sends. If the kernel takes only some, it never gets the rest, and {@link problem} is set.
   * @returns for each send in its order, how many bytes the socket took, or a negative error number. The array is valid
   *   until the next {@link queue}.
   */
  submit (): Int32Array {
    const count = this.#queued
    if (count === 0) return this.#results
    this.#queued = 0
    const { words, sqTail, cqHead, cqTail, cqes, enter } = this.#kernel
    words[sqTail]! += count
    const taken = enter(count)
    if (taken !== count) this.problem = taken < 0 ? refusal('io_uring_enter', -taken) : 'io_uring is short of memory'
    const head = words[cqHead]!
    const completed = words[cqTail]! - head | 0
    if (completed !== Math.max(0, taken)) {
      this.problem = 'io_uring has left a send incomplete'
      throw new Error(this.problem)
    }
    for (let i = 0; i < completed; i++) {
      const at = cqes + (head + i & completionsMax - 1) * cqe.words
      this.#results[words[at + cqe.userData]!] = words[at + cqe.result]!
    }
    words[cqHead] = head + completed
    return this.#results
  }

  /** Unmaps the queues. A thread that is terminated without this call leaks only their two or three pages. */
  close (): void {
    this.problem ??= 'the ring is closed'
    this.#queued = 0
    this.#kernel.unmap()
  }
}

interface KernelRing {
  /** The memory of io_uring's submission and completion queues. The next four fields are indexes into it. */
  readonly words: Int32Array
  readonly sqTail: number
  readonly cqHead: number
  readonly cqTail: number
  readonly cqes: number
  readonly entries: Int32Array
  /** @returns how many entries the kernel took, or a negative error number */
  enter(count: number): number
  unmap(): void
}

function openKernelRing (): KernelRing {
  const ffi = loadFfi()
  const { syscall, mmap, munmap, close, __errno_location: errnoLocation } = ffi.dlopen(null, {
    syscall: { return: 'i32', arguments: ['i32', 'u64', 'u64', 'u64', 'u64'] },
    mmap: { return: 'i64', arguments: ['u64', 'u64', 'i32', 'i32', 'i32', 'u64'] },
    munmap: { return: 'i32', arguments: ['i64', 'u64'] },
    close: { return: 'i32', arguments: ['i32'] },
    __errno_location: { return: 'pointer', arguments: [] }
  }).functions
  // Bind `syscall` again for `io_uring_enter`, with 32-bit arguments to avoid BigInts. The last argument is the signal
  // mask. It is always null, so the kernel does not read the mask's size, which is omitted.
  const { syscall: enter } = ffi.dlopen(null, {
    syscall: { return: 'i32', arguments: ['i32', 'i32', 'i32', 'i32', 'i32', 'u64'] }
  }).functions
  const errnoAt = errnoLocation()
  const errno = (): number => ffi.getInt32(errnoAt)

  const setup = new Uint32Array(new ArrayBuffer(params.words * 4))
  setup[params.flags] = submitAll
  const descriptor = syscall(call.setup, BigInt(sendsMax), ffi.getRawPointer(setup), 0n, 0n)
  if (descriptor < 0) {
    const code = errno()
    throw new Error(code === errors.invalid ? 'io_uring needs Linux 5.18' : refusal('io_uring_setup', code))
  }
  const maps: Array<{ address: bigint, bytes: number }> = []
  const unmap = (): void => {
    for (const { address, bytes } of maps.splice(0)) munmap(address, BigInt(bytes))
  }
  const map = (words: number, offset: bigint): Int32Array => {
    const address = mmap(0n, BigInt(words * 4), readAndWrite, shared, descriptor, offset)
    if (address === mapFailed) throw new Error(refusal('mmap', errno()))
    maps.push({ address, bytes: words * 4 })
    return new Int32Array(ffi.toArrayBuffer(address, words * 4, false))
  }
  try {
    const wordOf = (field: number): number => setup[field]! / 4
    const [sqArray, cqes] = [wordOf(params.sqArray), wordOf(params.cqes)]
    const words = map(Math.max(sqArray + sendsMax, cqes + completionsMax * cqe.words), 0n)
    const entries = map(sendsMax * sqe.words, entriesMapOffset)
    for (let i = 0; i < sendsMax; i++) words[sqArray + i] = i

    // Register the ring and use it by index: if the thread is terminated, the index is freed, but a descriptor would
    // leak. `update` is an `io_uring_rsrc_update`, in which the kernel replaces the -1 with the index.
    const update = new Int32Array(new ArrayBuffer(16))
    update.set([-1, 0, descriptor])
    const registration = [BigInt(descriptor), BigInt(registerRingDescriptors), ffi.getRawPointer(update), 1n] as const
    if (syscall(call.register, ...registration) < 0) throw new Error(refusal('io_uring_register', errno()))
    const index = update[0]!
    return {
      words,
      sqTail: wordOf(params.sqTail),
      cqHead: wordOf(params.cqHead),
      cqTail: wordOf(params.cqTail),
      cqes,
      entries,
      enter: count => {
        const taken = enter(call.enter, index, count, 0, enterRegisteredRing, 0n)
        return taken < 0 ? -errno() : taken
      },
      unmap
    }
  } catch (error) {
    unmap()
    throw error
  } finally {
    close(descriptor)
  }
}

const refusal = (name: string, errno: number): string => `${name} failed with ${getSystemErrorName(-errno)}`
