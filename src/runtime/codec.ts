/**
 * Encodes messages for the ring buffers between threads. Each hot-path kind of message has its own codec, a fixed
 * binary header followed by raw bytes. All other messages are encoded as MessagePack, with the type code 0.
 */
import { assert } from '../base/assert.ts'
import type { Message } from '../base/effect.ts'
import { decode, decodeOwn, encodeLarge } from '../base/encoding/msgpack.ts'
import type { Memory } from './rings/ring.ts'

const messagePackCode = 0
/** The highest type code that a message codec may use. Higher codes are reserved for the runtime. */
const codeMax = 119

/**
 * Payloads of at least this size use pooled buffers, because allocating and discarding a few such buffers triggers a
 * full garbage collection.
 */
const reusedBytesMin = 64 * 1024
const reusedBytesMax = 2 * 1024 * 1024
/** The maximum total size of the pooled buffers. Beyond it, the oldest buffers are dropped. */
const poolBytesMax = 8 * 1024 * 1024

export interface MessageCodec<M extends Message = Message> {
  readonly kind: M['kind']
  /** Identifies this kind of message in encoded form. It must be 1 to {@link codeMax}, and the same on all threads. */
  readonly code: number
  /** Whether the sender repeats lost messages of this kind, so that large ones may be dropped if memory is short. */
  readonly isResent?: boolean
  /** Returns the message without bytes that its receiver can find elsewhere. One that must wait is encoded so. */
  lean?(message: M): M
  /** Returns the exact number of bytes that {@link write} will write. */
  size(message: M): number
  /** Encodes the message directly into the ring buffer's memory. `offset` is a multiple of 8. */
  write(message: M, memory: Memory, offset: number): void
  /**
   * Decodes a message. Byte fields may be subarrays of `memory`, and are valid only inside the receiver's `receive`.
   */
  read(memory: Memory, offset: number, length: number): M
}

export class Codecs {
  readonly #byKind = new Map<string, MessageCodec>()
  readonly #byCode: (MessageCodec | undefined)[] = new Array(codeMax + 1).fill(undefined)
  /** The pool of released large buffers. */
  readonly #reused: Uint8Array[] = []
  #poolBytes = 0

  constructor (codecs: readonly MessageCodec[] = []) {
    for (const codec of codecs) {
      assert(codec.code > 0 && codec.code <= codeMax, 'codec code out of range')
      assert(this.#byCode[codec.code] === undefined && !this.#byKind.has(codec.kind), 'codec registered twice')
      this.#byKind.set(codec.kind, codec)
      this.#byCode[codec.code] = codec
    }
  }

  /** Returns the dedicated codec for a kind of message, or undefined if the kind is encoded as MessagePack. */
  of (kind: string): MessageCodec | undefined {
    return this.#byKind.get(kind)
  }

  /**
   * Encodes a message into its own buffer, for messages that must wait. The caller may {@link release} the buffer
   * later.
   */
  encode (message: Message): Uint8Array {
    const codec = this.#byKind.get(message.kind)
    if (codec === undefined) return encodeLarge(message)
    message = codec.lean?.(message) ?? message
    const size = codec.size(message)
    const bytes = this.#memory(size)
    codec.write(message, { bytes, view: new DataView(bytes.buffer) }, 0)
    return bytes.length === size ? bytes : bytes.subarray(0, size)
  }

  /** Returns a buffer from {@link encode} to the pool. The caller must not use it afterwards. */
  release (bytes: Uint8Array): void {
    const size = bytes.buffer.byteLength
    // MessagePack leaves buffers of other sizes than powers of two, which no message would take.
    if (size < reusedBytesMin || size > reusedBytesMax || (size & (size - 1)) !== 0) return
    this.#reused.push(new Uint8Array(bytes.buffer))
    this.#poolBytes += size
    while (this.#poolBytes > poolBytesMax) this.#poolBytes -= this.#reused.shift()!.length
  }

  dropIdle (): void {
    this.#reused.length = this.#poolBytes = 0
  }

  /** Returns `size` bytes at the start of their own ArrayBuffer. A pooled buffer may be larger. */
  #memory (size: number): Uint8Array {
    if (size < reusedBytesMin || size > reusedBytesMax) return Buffer.allocUnsafeSlow(size)
    const rounded = 2 ** (32 - Math.clz32(size - 1))
    const fits = this.#reused.findLastIndex(bytes => bytes.length === rounded)
    if (fits < 0) return Buffer.allocUnsafeSlow(rounded)
    this.#poolBytes -= rounded
    return this.#reused.splice(fits, 1)[0]!
  }

  codeOf (kind: string): number {
    return this.#byKind.get(kind)?.code ?? messagePackCode
  }

  /** Like {@link decode}, for a message that fills a buffer which is never reused, and so needs no copy. */
  decodeOwn (code: number, memory: Memory): Message {
    return code === messagePackCode ? decodeOwn(memory.bytes) : this.decode(code, memory, 0, memory.bytes.length)
  }

  decode (code: number, memory: Memory, offset: number, length: number): Message {
    if (code === messagePackCode) return decode<Message>(memory.bytes.subarray(offset, offset + length))
    const codec = this.#byCode[code]
    assert(codec !== undefined, 'frame with an unknown code')
    return codec.read(memory, offset, length)
  }
}
