/**
 * Writes to a topic of its own and deletes what it wrote, so that there are logs that do not begin at 0 and followers
 * that must begin anew. What was deleted with success stays deleted: looked at when all faults are over. If the topic
 * is deduplicated, a message that is sent again is left out, also after it was deleted.
 */
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { deleteRecords } from '../../../src/protocol/apis/delete-records.ts'
import { listOffsets } from '../../../src/protocol/apis/list-offsets.ts'
import { produce } from '../../../src/protocol/apis/produce.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import type { SimClient } from './sim-client.ts'

const produceVersion = 9
const timeoutMs = 2000
const earliest = -2
const valueBytes = 200
const repeatedShare = 0.3

export class Pruner {
  readonly #client: SimClient
  readonly #pauseMs: number
  /** Exclusive: where the log ended when it was last written to. */
  #end = 0
  /** All below was deleted with success. */
  #deleted = 0
  readonly #isDeduplicated: boolean
  /** The messages that were acknowledged. */
  readonly #stored: Array<{ readonly number: number, readonly offset: number }> = []
  #number = 0
  #stopped = false
  /** What is there after the last fault was looked at. */
  done = false

  /** @param pauseMs  between two requests, about */
  constructor (client: SimClient, pauseMs: number, isDeduplicated: boolean) {
    this.#isDeduplicated = isDeduplicated
    this.#client = client
    this.#pauseMs = pauseMs
  }

  start (): void {
    const client = this.#client
    if (!this.#stopped) client.later(this.#pauseMs * 2 * client.random.next(), () => this.#next())
  }

  stop (): void {
    this.#stopped = true
  }

  #next (): void {
    if (this.#client.leaderOf(0) === undefined) return this.#client.refresh(() => this.start())
    if (this.#end - this.#deleted > 5 && this.#client.random.next() < 0.3) this.#delete()
    else this.#write()
  }

  #write (): void {
    const client = this.#client
    const repeats = this.#isDeduplicated && client.random.next() < repeatedShare
    const repeated = repeats ? this.#stored[client.below(this.#stored.length)] : undefined
    const number = repeated?.number ?? this.#number++
    const value = String(number).padEnd(valueBytes, 'x')
    const records = buildBatch({ records: [{ value }], timestamp: 1_700_000_000_000 + Math.floor(client.world.nowMs) })
    const request = { acks: -1, timeoutMs, topics: [{ name: client.topic, partitions: [{ index: 0, records }] }] }
    client.call(client.leaderOf(0)!, produce, produceVersion, request, response => {
      const reply = response?.topics[0]?.partitions[0]
      if (reply?.errorCode === ErrorCode.NONE) this.#acknowledged(number, reply.baseOffset, repeated?.offset)
      this.#goOn(reply?.errorCode)
    })
  }

  /** @param firstOffset  where the message was stored before, if it is a repetition */
  #acknowledged (number: number, offset: number, firstOffset: number | undefined): void {
    const { world, topic } = this.#client
    this.#end = Math.max(this.#end, offset + 1)
    if (firstOffset === undefined) this.#stored.push({ number, offset })
    else if (offset !== firstOffset) {
      world.violate('RepetitionLeftOut', `${topic}: the message of offset ${firstOffset} is stored again at ${offset}`)
    }
  }

  #delete (): void {
    const client = this.#client
    const offset = this.#end - client.below(4)
    const request = { timeoutMs, topics: [{ name: client.topic, partitions: [{ index: 0, offset }] }] }
    client.call(client.leaderOf(0)!, deleteRecords, 2, request, response => {
      const reply = response?.topics[0]?.partitions[0]
      if (reply?.errorCode === ErrorCode.NONE) {
        // The start stays before the hidden batches that follow the last deleted message.
        const last = this.#stored.findLast(stored => stored.offset < offset)?.offset ?? -1
        this.#deleted = Math.max(this.#deleted, last + 1, Math.min(offset, reply.lowWatermark))
      }
      this.#goOn(reply?.errorCode)
    })
  }

  #goOn (errorCode: number | undefined): void {
    if (errorCode === ErrorCode.NONE) this.start()
    else this.#client.refresh(() => this.start())
  }

  /** Asks where the log begins, until somebody says it. */
  check (): void {
    const client = this.#client
    client.refresh(() => {
      const leader = client.leaderOf(0)
      if (leader === undefined) return this.check()
      // A deletion that is answered while the question is on its way need not be in the answer.
      const deleted = this.#deleted
      client.call(leader, listOffsets, 5, {
        topics: [{ name: client.topic, partitions: [{ index: 0, timestamp: earliest }] }]
      }, response => {
        const reply = response?.topics[0]?.partitions[0]
        if (reply?.errorCode !== ErrorCode.NONE) return this.check()
        if (reply.offset < deleted) {
          client.world.violate(
            'DeletedStaysDeleted',
            `${client.topic} begins at offset ${reply.offset}, and all below ${deleted} was deleted`
          )
        }
        this.done = true
      })
    })
  }
}
