/** A TCP proxy whose connections share one bandwidth in each direction, and which can delay the responses of an API. */
import { connect, type Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Teardowns } from '../../broker/kit.ts'
import { serve } from '../../client/kit.ts'

/** The connections take turns in sending this many bytes. */
const packetBytes = 4096
/** The link makes up for a timer that is this late, so that a busy machine does not slow it down. */
const creditMs = 300
/** A request's API key follows its length. */
const [keyAt, headBytes] = [4, 6]

class Direction {
  bytesPerMs = Infinity
  bytes = 0
  #freeAtMs = 0

  /**
   * Passes bytes on at the link's speed. The buffers before the link hide from the sender how far they have got.
   * @param onFrame  gets the start of each request or response, and may hold it back
   */
  async carry (from: Socket, to: Socket, onFrame: (head: Buffer) => unknown): Promise<void> {
    let [unread, frameBytes] = [Buffer.alloc(0), 0]
    for await (const bytes of from as AsyncIterable<Buffer>) {
      unread = Buffer.concat([unread, bytes])
      while (unread.length >= (frameBytes === 0 ? headBytes : 1) && !to.destroyed) {
        if (frameBytes === 0) {
          frameBytes = keyAt + unread.readInt32BE()
          await onFrame(unread)
        }
        const packet = unread.subarray(0, Math.min(frameBytes, packetBytes))
        unread = unread.subarray(packet.length)
        frameBytes -= packet.length
        this.#freeAtMs = Math.max(this.#freeAtMs, performance.now() - creditMs) + packet.length / this.bytesPerMs
        await sleepUntil(this.#freeAtMs)
        this.bytes += packet.length
        to.write(packet)
      }
    }
  }
}

async function sleepUntil (atMs: number): Promise<void> {
  const ms = atMs - performance.now()
  if (ms > 0) await sleep(ms, undefined, { ref: false })
}

export class SlowLink {
  port = 0
  readonly up = new Direction()
  readonly down = new Direction()
  /** The connections that are open. */
  count = 0
  /** Returns how long after a request with this API key the response arrives at the earliest. */
  lateMs: (apiKey: number) => number = () => 0
  /** Is called after `lateMs`. The request stays on the link until the result resolves, even if its sender has gone. */
  holdRequest: () => Promise<void> | undefined = () => undefined

  static async open (t: Teardowns, targetPort: number): Promise<SlowLink> {
    const link = new SlowLink()
    link.port = (await serve(t, client => link.#accept(client, targetPort))).port
    return link
  }

  async #accept (client: Socket, port: number): Promise<void> {
    const server = connect({ host: '127.0.0.1', port, noDelay: true }).on('error', () => {})
    const dueMs: number[] = []
    const noteRequest = (head: Buffer): unknown => {
      dueMs.push(performance.now() + this.lateMs(head.readInt16BE(keyAt)))
      return this.holdRequest()
    }
    this.count++
    await Promise.race([
      this.up.carry(client.setNoDelay(true), server, noteRequest),
      this.down.carry(server, client, async () => await sleepUntil(dueMs.shift()!))
    ]).catch(() => {})
    this.count--
    client.destroy()
    server.destroy()
  }
}
