/**
 * Reads the bodies of requests within the console's memory. A body takes memory as it arrives, so a stalled upload
 * holds only what it has sent. If there is none left, the body waits unread until it can reserve its whole rest in a
 * second pool. It never waits again after that, so partly read bodies cannot block each other for good.
 */
import type { IncomingMessage } from 'node:http'
import { arrivedBody } from '../base/arrived-body.ts'
import { SharedPool } from '../base/shared-pool.ts'
import { bodyBytesMax } from '../security/delegation.ts'
import { heapBytes, type Holder, MemoryPool } from './memory-pool.ts'

/** The limit for the bodies of all open requests, whether they are in memory or wait for it. */
const openBytesMax = 128 * 1024 * 1024
/** Short bodies do not count, so that uploads cannot block them. */
const shortBodyBytes = 64 * 1024
/** The wait ends in time for a response, because the broker's thread gives a body only 120 s to arrive. */
const waitMsMax = 90_000

export class RequestBodies {
  readonly #open = new SharedPool(openBytesMax, bodyBytesMax)
  readonly #arrived: SharedPool
  readonly #rests: MemoryPool
  readonly #waitMs: number

  constructor (heap = heapBytes, waitMs = waitMsMax) {
    this.#arrived = new SharedPool(Math.min(openBytesMax, heap / 3), bodyBytesMax)
    this.#rests = new MemoryPool(heap / 8)
    this.#waitMs = waitMs
  }

  /**
   * Reads the whole body, so that no route acts on a partial one. A rejected body is read too, because the broker
   * thread that forwards the request would miss a response that arrived while it was still sending.
   * @returns undefined if the body is not wanted, exceeds the limit for all bodies, or has waited too long
   */
  async read (request: IncomingMessage, holder: Holder, isWanted: boolean): Promise<Buffer | undefined> {
    if (isWanted && request.complete && request.readableLength <= shortBodyBytes) {
      return arrivedBody(request) ?? Buffer.alloc(0)
    }
    const { caller: { principal }, signal } = holder
    /** 0 if the body is chunked. */
    const declaredBytes = Number(request.headers['content-length'] ?? 0)
    let chunks: Buffer[] | undefined = isWanted ? [] : undefined
    let [bytes, openBytes, arrivedBytes] = [0, 0, 0]
    const release = (): void => {
      this.#open.release(principal, openBytes)
      this.#arrived.release(principal, arrivedBytes)
      if (this.#rests.has(holder)) this.#rests.keep(holder, 0)
      openBytes = arrivedBytes = 0
      chunks = undefined
    }
    const countOpen = (total: number): boolean => {
      if (total > openBytes && !this.#open.take(principal, total - openBytes)) return false
      openBytes = Math.max(openBytes, total)
      return true
    }
    signal.addEventListener('abort', release)
    for await (const chunk of request as AsyncIterable<Buffer>) {
      bytes += chunk.length
      chunks?.push(chunk)
      if (chunks === undefined || bytes <= shortBodyBytes) continue
      if (!countOpen(bytes - shortBodyBytes)) release()
      else if (this.#rests.has(holder)) continue
      else if (this.#arrived.take(principal, bytes - shortBodyBytes - arrivedBytes)) arrivedBytes = openBytes
      // The rest of a waiting body counts at once, because it fills the buffers on its way here.
      else if (!countOpen(declaredBytes - shortBodyBytes)) release()
      else {
        const restBytes = (declaredBytes || bodyBytesMax) - arrivedBytes
        await this.#rests.reserve(holder, restBytes, { waitMs: this.#waitMs }).catch(release)
      }
    }
    // A chunked body has reserved the most that it could have had.
    if (chunks !== undefined && this.#rests.has(holder)) this.#rests.keep(holder, bytes - arrivedBytes)
    return chunks && Buffer.concat(chunks.splice(0))
  }
}
