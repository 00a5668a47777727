/**
 * Reads a group's dead-letter topic and settles its messages ("letters"), which means redriving (resending) or dropping
 * them. No letter is lost or redriven twice, however many callers request it, even in these cases:
 *
 * - Two programs settle letters concurrently. Both use the same transactional id, so the later one fences the earlier
 *   one, and then reads what that one has committed.
 * - A program crashes midway. The list of the settled offsets, which is a record in the same topic, is written in one
 *   transaction with the redriven letters. So the next call finds all unsettled letters.
 * - The response to a commit is lost. The lists are read again to learn the outcome.
 * - The topic is truncated while it is being read. Only records before the first unsettled letter are deleted.
 */
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import { deleteRecords } from '../../protocol/apis/delete-records.ts'
import { unlessAborted } from '../arguments.ts'
import { GroupAdmin } from '../admin/group-admin.ts'
import { BrokerError, check, ignoreDenial } from '../errors/broker-error.ts'
import type { OffsetRange } from '../cluster/cluster.ts'
import type { Isolation } from '../cluster/isolation.ts'
import { lookUp } from '../deadlines.ts'
import { RingMQError } from '../errors/error.ts'
import { messageOf } from '../reader/message-feed.ts'
import type { ConsumedMessage } from '../consumer/consumed-message.ts'
import type { RawSend } from '../producer/message-to-send.ts'
import type { OpenClient } from '../open-client.ts'
import { isOutage } from '../consumer/failure-policy.ts'
import { endOf, messagesIn, readBatches } from '../reader/topic-reader.ts'
import { sleep } from '../timers.ts'
import type { TransactionRunner } from '../transactions/transaction-runner.ts'
import { bytesOf, type DeadLetter, letterOf, redrivenOf } from './failed-message.ts'
import { type RetryNames, settlementIdOf } from './retry-names.ts'
import { checkDeadLetters, failureSettings, hasRetryTopic, raiseSizeLimitFor, openRetryTopics } from './retry-topics.ts'
import { isSettledList, settledHeader, SettledLetters, SettledList } from './settled-letters.ts'

export type Settlement = 'redrive' | 'drop'
export type Choice = (letter: DeadLetter) => boolean
export type AsyncChoice = (letter: DeadLetter) => Promise<boolean>

/** The maximum number of dead letters that one transaction redrives or drops. */
const lettersMax = 500
const bytesMax = 4 * 2 ** 20
/** Letters are views, which keep their whole decompressed batches in memory. */
const heldBytesMax = 32 * 2 ** 20
const transactionMs = 60_000
/** The wait for markers is short, because another program's transaction may stay open for long. */
const [markerLookMs, markerLooksMax] = [20, 100]
const never = new AbortController().signal

type Ranges = ReadonlyMap<number, OffsetRange>

export class DeadLetterBox {
  readonly #client: OpenClient
  readonly #names: RetryNames

  constructor (client: OpenClient, names: RetryNames) {
    this.#client = client
    this.#names = names
  }

  /** Yields the dead letters that have been neither redriven nor dropped, in order within each partition. */
  async *letters (signal: AbortSignal = never): AsyncGenerator<DeadLetter> {
    const ranges = await this.#checkedRanges(signal)
    if (ranges === undefined) return
    for await (
      const message of this.#unsettled(ranges, await SettledLetters.among(this.#read(ranges, signal)), signal)
    ) {
      yield letterOf(message, this.#names)
    }
  }

  /** Redrives (resends to the group) or drops the chosen dead letters, and returns how many. */
  async settle (settlement: Settlement, isChosen: Choice | AsyncChoice, signal: AbortSignal = never): Promise<number> {
    const { router, runTransactions } = this.#client
    if (await this.#checkedRanges(signal) === undefined) return 0
    const isReady = settlement === 'drop' ||
      await this.#request(async () => await hasRetryTopic(router.cluster, this.#names))
    if (!isReady) await openRetryTopics(router, [this.#names])
    const transactions = runTransactions({
      transactionalId: settlementIdOf(this.#names),
      transactionMs
    }, failureSettings)
    // Run an empty transaction first. That locks out any other program that uses this transactional id, and ensures
    // that the reads below see all that it has committed.
    await transactions.run(() => {}, signal)
    const ranges = (await this.#ranges())!
    const settled = await SettledLetters.among(this.#read(ranges, signal))
    const firstLeft = new Map<number, number>()
    let batch = new SettlementBatch(settlement, this.#names)
    let count = 0
    for await (const letter of this.#unsettled(ranges, settled, signal)) {
      if (!await isChosen(letterOf(letter, this.#names))) {
        if (!firstLeft.has(letter.partition)) firstLeft.set(letter.partition, letter.offset)
        batch.leave(letter)
        continue
      }
      batch.add(letter)
      if (!batch.isFull) continue
      count += await this.#store(batch, transactions, signal)
      batch = new SettlementBatch(settlement, this.#names)
    }
    count += await this.#store(batch, transactions, signal)
    // Ignore a failed truncation: the letters are already marked as redriven or dropped, and the next call retries.
    await this.#truncate(ranges, firstLeft, signal).catch(() => {})
    return count
  }

  /** Returns each partition's offset range, or undefined if the topic does not exist because nothing has failed yet. */
  async #ranges (isolation: Isolation = 'read-committed'): Promise<Ranges | undefined> {
    const { cluster } = this.#client.router
    const { deadLetters } = this.#names
    return await this.#request(async () => {
      if ((await cluster.existingTopics([deadLetters])).length === 0) return undefined
      return (await cluster.topicWithOffsets(deadLetters, undefined, isolation)).offsets
    })
  }

  /** Like `#ranges`, but throws if the names are misspelt, or the topic serves another purpose. */
  async #checkedRanges (signal: AbortSignal): Promise<Ranges | undefined> {
    const ranges = await unlessAborted(signal, async () => await this.#ranges())
    if (ranges === undefined) await this.#requireNames()
    else await this.#request(async () => await checkDeadLetters(this.#client.router.cluster, this.#names))
    return ranges
  }

  /** Without a dead-letter topic there are no letters, but that is no answer for a misspelt group or topic. */
  async #requireNames (): Promise<void> {
    const { cluster } = this.#client.router
    const { group, topic, deadLetters } = this.#names
    const [found, topics] = await this.#request(async () =>
      await Promise.all([
        new GroupAdmin(cluster).find(group).catch(ignoreDenial),
        cluster.existingTopics([topic]).catch(ignoreDenial)
      ])
    )
    if (found !== undefined && topics?.length !== 0) return
    const missing = found === undefined ? `group ${group}` : `topic ${topic}`
    throw new RingMQError(
      'NOT_FOUND',
      `neither ${missing} nor the topic ${deadLetters} was found; check the name, or start the group's consumer first`
    )
  }

  /** Retries a lookup while brokers are unavailable, until the client's timeout. */
  async #request<T> (step: () => Promise<T>): Promise<T> {
    return await lookUp(this.#client.router.cluster, step, isOutage)
  }

  async *#unsettled (ranges: Ranges, settled: SettledLetters, signal: AbortSignal): AsyncGenerator<ConsumedMessage> {
    for await (const message of this.#read(ranges, signal)) {
      if (!isSettledList(message) && !settled.has(message)) yield message
    }
  }

  async *#read (ranges: Ranges, signal: AbortSignal): AsyncGenerator<ConsumedMessage> {
    const { router: { cluster } } = this.#client
    const { deadLetters: topic } = this.#names
    const next = new Map(Array.from(ranges, ([partition, { start }]) => [partition, start]))
    for (;;) {
      try {
        const positions = Array.from(ranges, ([partition, { end }]) => ({
          partition,
          offset: next.get(partition)!,
          end
        }))
        for await (const batches of readBatches(cluster, topic, positions, signal, { isolation: 'read-committed' })) {
          const { partition, offset } = batches
          for (const message of messagesIn(batches)) yield messageOf({ topic, partition }, message)
          next.set(partition, endOf(batches.bytes, offset))
        }
        return signal.throwIfAborted()
      } catch (error) {
        if (!(error instanceof BrokerError) || error.code !== 'OFFSET_OUT_OF_RANGE') throw error
        // Retention or another caller has deleted the oldest records, so continue at the new start offsets.
        for (const [partition, { start }] of await this.#ranges() ?? []) {
          next.set(partition, Math.max(start, next.get(partition) ?? 0))
        }
      }
    }
  }

  async #store (batch: SettlementBatch, transactions: TransactionRunner, signal: AbortSignal): Promise<number> {
    if (batch.count === 0) return 0
    const messages = batch.messages()
    for (const message of messages) await raiseSizeLimitFor(this.#client.router, message)
    try {
      await transactions.run(async transaction => {
        await Promise.all(messages.map(async message => await transaction.send(message)))
      }, signal)
    } catch (error) {
      if (!(error instanceof RingMQError) || error.code !== 'OUTCOME_UNKNOWN') throw error
      await transactions.run(() => {}, signal) // this waits until the previous transaction has ended
      if (!(await SettledLetters.among(this.#read((await this.#ranges())!, signal))).has(batch.first)) throw error
    }
    return batch.count
  }

  /** A commit resolves before its markers are written, and until then the ranges end before its lists. */
  async #rangesAfterCommit (signal: AbortSignal): Promise<Ranges> {
    const written = (await this.#ranges('read-uncommitted'))!
    for (let looks = 1;; looks++) {
      const ranges = (await this.#ranges())!
      const isWhole = written.entries().every(([partition, { end }]) => ranges.get(partition)!.end >= end)
      if (isWhole || looks === markerLooksMax) return ranges
      await sleep(markerLookMs, signal)
    }
  }

  /**
   * Deletes each partition's records up to the first dead letter that has been neither redriven nor dropped. A
   * partition without such a letter becomes empty, so the topic's message count roughly shows how many letters remain.
   */
  async #truncate (ranges: Ranges, firstLeft: Map<number, number>, signal: AbortSignal): Promise<void> {
    const { router } = this.#client
    const { deadLetters: name } = this.#names
    const now = await this.#rangesAfterCommit(signal)
    const unread = new Map(
      Array.from(now, ([partition, { start, end }]) => [partition, { start: ranges.get(partition)?.end ?? start, end }])
    )
    for await (const message of this.#read(unread, signal)) {
      if (!isSettledList(message) && !firstLeft.has(message.partition)) firstLeft.set(message.partition, message.offset)
    }
    for (const [index, { end }] of now) {
      await router.requestLeader(name, index, true, async connection => {
        const topics = [{ name, partitions: [{ index, offset: firstLeft.get(index) ?? end }] }]
        const response = await connection.request(deleteRecords, 2, {
          topics,
          timeoutMs: router.cluster.responseTimeoutMs
        })
        check(response.topics[0]?.partitions[0]?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR)
      })
    }
  }
}

/** Dead letters that are redriven or dropped in one transaction. */
class SettlementBatch {
  readonly #settlement: Settlement
  readonly #names: RetryNames
  readonly #letters: ConsumedMessage[] = []
  readonly #lists = new Map<number, SettledList>()
  readonly #buffers = new Set<ArrayBufferLike>()
  #bytes = 0
  #heldBytes = 0

  constructor (settlement: Settlement, names: RetryNames) {
    this.#settlement = settlement
    this.#names = names
  }

  get count (): number {
    return this.#letters.length
  }

  get first (): ConsumedMessage {
    return this.#letters[0]!
  }

  get isFull (): boolean {
    return this.count >= lettersMax || this.#bytes >= bytesMax || this.#heldBytes >= heldBytesMax
  }

  add (letter: ConsumedMessage): void {
    const { partition, offset, key, value, headers, repeatedHeaders } = letter
    this.#letters.push(letter)
    this.#bytes += bytesOf({ ...letter, headers: { ...headers, ...repeatedHeaders } })
    const buffer = (value ?? key ?? Object.values(headers).find(Boolean))?.buffer
    if (buffer !== undefined && !this.#buffers.has(buffer)) {
      this.#buffers.add(buffer)
      this.#heldBytes += buffer.byteLength
    }
    const list = this.#lists.get(partition) ?? new SettledList()
    this.#lists.set(partition, list)
    list.add(offset)
  }

  /** Skips a dead letter, so that it falls outside the offset ranges that are recorded as resent or dropped. */
  leave ({ partition }: ConsumedMessage): void {
    this.#lists.get(partition)?.interrupt()
  }

  messages (): RawSend[] {
    const lists = Array.from(this.#lists, ([partition, list]) => ({
      topic: this.#names.deadLetters,
      partition,
      value: String(list),
      headers: { [settledHeader]: this.#settlement }
    }))
    return [
      ...this.#settlement === 'redrive' ? this.#letters.map(letter => redrivenOf(letter, this.#names)) : [],
      ...lists
    ]
  }
}
