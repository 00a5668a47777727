/** Stores failed messages and commits the offsets after them in one transaction. */
import { finishedListOf } from '../../protocol/finished-list.ts'
import type { MessageRunner } from '../attempts/message-attempt.ts'
import { partitionName } from '../consumer/finished-offsets.ts'
import type { RawSend } from '../producer/message-to-send.ts'
import type { GroupMember } from '../consumer/group-member.ts'
import type { Generation } from '../consumer/membership/generation.ts'
import { InputDeletedError } from '../cluster/topic-ids.ts'
import type { TopicRouter } from '../cluster/topic-router.ts'
import type { TransactionRunner } from '../transactions/transaction-runner.ts'
import type { NextOffset } from '../consumer/consumed-message.ts'
import { brokerDateOf } from './broker-date.ts'
import { bytesOf, type Failure, messageOf, publishFailure } from './failed-message.ts'
import { raiseSizeLimitFor, openRetryTopics } from './retry-topics.ts'

/** The progress in a partition since its last commit. */
export interface Progress {
  next: NextOffset
  readonly failures: Failure[]
  /**
   * Whether some failed messages lie at or beyond `next`, the offset to commit. To learn whether those were stored, a
   * retry must check the list of finished messages in the commit's metadata, and not just the committed offset.
   */
  readonly hasLaterFailures: boolean
  /**
   * Whether the partition has lost its tail, so that a commit from before may lie at or beyond `next`. The group's
   * offsets then do not show whether those were stored, and a retry stores them at the risk of a duplicate.
   */
  readonly hasReusedOffsets: boolean
}

/**
 * Sending pauses at this many unacknowledged bytes. The failed messages of one batch, once decompressed, could
 * otherwise exceed the client's memory limit for calls in flight.
 */
const inFlightBytesMax = 32 * 2 ** 20

export class FailureStore {
  readonly #router: TopicRouter
  readonly #writer: TransactionRunner
  readonly #onError: (error: unknown) => void
  readonly #runner: MessageRunner

  constructor (
    router: TopicRouter,
    writer: TransactionRunner,
    onError: (error: unknown) => void,
    runner: MessageRunner
  ) {
    this.#router = router
    this.#writer = writer
    this.#onError = onError
    this.#runner = runner
  }

  /**
   * Writes the failed messages to the retry or dead-letter topic, and commits the offsets.
   * @param isAgain  whether this is a retry. If so, it first checks whether the earlier attempt succeeded after all,
   *   and whether the topics were deleted or changed
   */
  async store (
    progress: readonly Progress[],
    generation: Generation,
    member: GroupMember,
    isAgain = false
  ): Promise<void> {
    const next = progress.map(({ next }) => next)
    const failures = progress.flatMap(({ failures }) => failures)
    if (failures.length === 0) return await member.commit(generation, next)
    try {
      const isStored = isAgain && !progress.some(({ hasReusedOffsets }) => hasReusedOffsets) &&
        await isCommitted(next, generation, member)
      if (!isStored) await this.#put(failures, next, generation, isAgain)
    } catch (error) {
      if (!(error instanceof InputDeletedError)) throw error
      // The transaction was aborted. Only the deleted topic's progress may be lost with it.
      this.#onError(error)
      return await this.store(progress.filter(({ next }) => next.topic !== error.topic), generation, member)
    }
    for (const failure of failures) publishFailure(failure)
    for (const { error, message, waitMs } of failures) if (waitMs === undefined) this.#runner.gaveUp(error, message)
  }

  async #put (
    failures: readonly Failure[],
    next: readonly NextOffset[],
    generation: Generation,
    isAgain: boolean
  ): Promise<void> {
    if (isAgain) await openRetryTopics(this.#router, [...new Set(failures.map(({ names }) => names))])
    const date = await brokerDateOf(this.#router.cluster)
    const messages = failures.map(failure => messageOf(failure, date))
    for (const message of messages) await raiseSizeLimitFor(this.#router, message)
    await this.#writer.run(
      async transaction => {
        await sendAll(messages, transaction)
        await transaction.sendOffsets(generation, next)
      },
      undefined,
      true
    )
  }
}

async function sendAll (
  messages: readonly RawSend[],
  writer: { send: (message: RawSend) => Promise<unknown> }
): Promise<void> {
  const inFlight: Array<Promise<unknown>> = []
  let bytes = 0
  for (const message of messages) {
    inFlight.push(writer.send(message))
    bytes += bytesOf(message)
    if (bytes < inFlightBytesMax) continue
    await Promise.all(inFlight.splice(0))
    bytes = 0
  }
  await Promise.all(inFlight)
}

/** Whether the offsets are already committed. The lookup waits for any transaction whose outcome is still open. */
async function isCommitted (
  next: readonly NextOffset[],
  generation: Generation,
  member: GroupMember
): Promise<boolean> {
  const committed = new Map(
    (await member.offsets(generation, next)).map(position => [partitionName(position), position])
  )
  return next.every(position => {
    const found = committed.get(partitionName(position))
    if (found?.offset === position.offset) return finishedListOf(found) === finishedListOf(position)
    return found !== undefined && found.offset > position.offset
  })
}
