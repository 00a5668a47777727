/**
 * OffsetCommit requests of one partition each, every connection with a group of its own; and the proof that each group
 * holds what it committed last.
 */
import { correlationAt, offsetCommitRequest } from '../../test/support/wire/wire.ts'
import type { AppendProtocol } from './append.ts'
import type { Client } from '../../test/support/wire/client.ts'

/** A connection that commits 0, 1, 2 and so on for its group. */
export class KafkaCommit implements AppendProtocol {
  readonly frames: Buffer
  readonly frameBytes: number
  readonly frameCount = 1
  readonly groupId: string
  readonly #topic: string
  readonly #responseBytes: number
  #answers = 0

  constructor (groupId: string, topic: string) {
    this.groupId = groupId
    this.#topic = topic
    this.frames = offsetCommitRequest(groupId, { topic, partition: 0, offset: 0 })
    this.frameBytes = this.frames.length
    this.#responseBytes = 28 + Buffer.byteLength(topic)
  }

  /** Behind the offset come the leader epoch and empty metadata. */
  stamp (_index: number, sequence: number): void {
    this.frames.writeInt32BE(sequence, correlationAt)
    this.frames.writeUInt32BE(sequence, this.frameBytes - 10)
  }

  parse (bytes: Buffer, at: number, end: number): number {
    if (end - at < this.#responseBytes) return -1
    if (bytes.readInt32BE(at) !== this.#responseBytes - 4) {
      throw new Error(`an answer of ${bytes.readInt32BE(at)} bytes`)
    }
    if (bytes.readInt32BE(at + 4) !== this.#answers++) throw new Error('an answer out of order')
    const error = bytes.readInt16BE(at + this.#responseBytes - 2)
    if (error !== 0) {
      throw new Error(
        `a commit of ${this.groupId} failed with error ${error}, answer ${this.#answers} of this connection`
      )
    }
    return at + this.#responseBytes
  }

  /** @returns how many commits were answered. @throws when the group does not hold the last one */
  async verify (client: Client): Promise<number> {
    const committed = await client.committedOffset(this.groupId, this.#topic)
    if (committed !== this.#answers - 1) {
      throw new Error(`${this.groupId} holds offset ${committed}, ${this.#answers - 1} was acknowledged`)
    }
    return this.#answers
  }
}
