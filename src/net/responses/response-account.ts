/** One connection's part of its thread's {@link ResponseMemory}. */
import { type BufferAccount, connectionBytes } from '../client-socket.ts'
import { type Holder, Lane, ordinaryBytesMax, type ResponseKind, type ResponseMemory } from './response-memory.ts'

/** Every connection may hold this much, however short memory is. The limit on connections allows for it. */
export const ownBytes = 16 * 1024
/** A client that has been sent more than the kernel buffers must have read some of it. */
export const provenBytes = 8 * 2 ** 20
/** Less than this is no progress, or a trickle could hold megabytes for hours. */
export const progressBytes = 256 * 1024

const remedy = 'while the broker is short of memory for responses; check the client, or raise the memory limit'

export interface AccountOwner {
  readonly channel: { readonly isTls: boolean }
  /** All bytes that the kernel has taken. */
  readonly sentBytes: number
  /** Ends the long poll that holds memory, or that other responses wait behind. */
  hurry(): void
  destroy(reason: string): void
}

export class ResponseAccount implements Holder, BufferAccount {
  readonly memory: ResponseMemory
  readonly #owner: AccountOwner
  readonly #kept = { fetch: 0, share: 0, tubes: 0 }
  #bytes = 0
  #grownBytes = 0
  #lane: Lane = Lane.newcomer
  #unsentWrites = 0
  #quietChecks = 0
  #sentAtProgress = 0
  /** The kind of the latest response, if that was small. This client's next one is probably small too. */
  #modestKind: ResponseKind | undefined
  #cancelWait: (() => void) | undefined
  #isClosed = false

  constructor (memory: ResponseMemory, owner: AccountOwner) {
    this.memory = memory
    this.#owner = owner
    memory.socketBytes += connectionBytes(owner.channel.isTls)
  }

  /** Whether the connection must get rid of what it holds before it gets more. */
  get isBehind (): boolean {
    return this.#bytes > ownBytes && !this.memory.isAmple
  }

  /** Counts memory, or with a negative number gives it back. */
  add (bytes: number): void {
    if (this.#isClosed) return
    const wasHolder = this.#bytes > ownBytes
    this.#bytes += bytes
    this.memory.add(this.#lane, bytes)
    if (bytes < 0 && this.#unsentWrites === 0) this.#quietChecks = 0
    if (wasHolder === this.#bytes > ownBytes) return
    if (wasHolder) this.memory.holders.delete(this)
    else this.memory.holders.add(this)
    this.memory.checkLater()
  }

  /** Counts a write that the kernel has not taken, with the block of small responses that it keeps alive. */
  addUnsent (bytes: number): { release(): void } {
    if (this.#unsentWrites++ === 0) this.#sentAtProgress = this.#owner.sentBytes
    this.add(bytes + ownBytes)
    return {
      release: () => {
        this.#unsentWrites--
        this.add(-bytes - ownBytes)
      }
    }
  }

  /** Whether a request may begin now. */
  admits (kind: ResponseKind): boolean {
    if (!this.memory.isAmple) this.#chooseLane(kind)
    return this.memory.admits(kind, this.#lane)
  }

  #chooseLane (kind: ResponseKind): void {
    const { sentBytes } = this.#owner
    const isReader = sentBytes > provenBytes || kind === this.#modestKind
    const lane = isReader ? Lane.reader : sentBytes > progressBytes ? Lane.unproven : Lane.newcomer
    if (lane === this.#lane) return
    this.memory.add(this.#lane, -this.#bytes)
    this.memory.add(this.#lane = lane, this.#bytes)
  }

  /** As {@link ResponseMemory.wait}. */
  wait (kind: ResponseKind, onTurn: () => void): () => void {
    return this.memory.wait(kind, this.#lane, onTurn)
  }

  /** Like {@link admits} for the connection's next request, but resumes `input` at its turn. */
  admitsNext (kind: ResponseKind, input: { resume(): void }): boolean {
    this.#cancelWait?.()
    this.#cancelWait = this.admits(kind) ? undefined : this.wait(kind, () => input.resume())
    return this.#cancelWait === undefined
  }

  /** Learns the size of a response that has been counted, and closes the connection if it cannot stay. */
  responded (kind: ResponseKind, bytes: number): void {
    kind.recentBytes = Math.max(kind.recentBytes ?? 0, bytes)
    this.memory.throttle(kind, bytes)
    this.#modestKind = bytes <= ordinaryBytesMax ? kind : undefined
    if (this.#bytes > ordinaryBytesMax && !this.memory.tolerates(bytes)) this.#evict('a large response does not fit')
  }

  /** Sets what the connection keeps between requests for one purpose. Returns false if it may not grow so far. */
  keep (purpose: 'fetch' | 'share' | 'tubes', bytes: number): boolean {
    const { memory } = this
    const added = bytes - this.#kept[purpose]
    if (added === 0 || this.#isClosed) return true
    if (added > 0 && bytes > ownBytes && memory.keptBytes + added > memory.allowedBytes) return false
    memory.keptBytes += added
    this.#kept[purpose] = bytes
    return true
  }

  growBuffers (bytes: number): boolean {
    if (this.#isClosed || this.memory.grownBytes + bytes > this.memory.grownBytesMax) return false
    this.memory.grownBytes += bytes
    this.#grownBytes += bytes
    return true
  }

  age (): void {
    const { sentBytes } = this.#owner
    if (sentBytes < this.#sentAtProgress + progressBytes) this.#quietChecks++
    else [this.#sentAtProgress, this.#quietChecks] = [sentBytes, 0]
  }

  yieldAfter (checks: number): void {
    if (this.#quietChecks < checks) return
    if (this.#unsentWrites > 0) this.#evict('the client does not read its responses')
    else this.#owner.hurry()
  }

  #evict (cause: string): void {
    this.close()
    this.#owner.destroy(`${cause} ${remedy}`)
  }

  close (): void {
    if (this.#isClosed) return
    this.memory.socketBytes -= connectionBytes(this.#owner.channel.isTls)
    this.memory.grownBytes -= this.#grownBytes
    this.#cancelWait?.()
    this.add(-this.#bytes)
    for (const purpose of ['fetch', 'share', 'tubes'] as const) this.keep(purpose, 0)
    this.#isClosed = true
  }
}
