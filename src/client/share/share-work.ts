/**
 * Takes acquired messages to their handlers, and ends their locks.
 *
 * ```
 *  acquired -> confirm a doubtful lock -> wait for a slot -> handler -> accept, release or reject
 *                        \-----------------------\--------------\-----> give back, which counts no attempt
 * ```
 *
 * docs/internals/client.md lists the sequences of events that these steps guard against.
 */
import { realTimers } from '../../base/host/real-timers.ts'
import { ErrorCode } from '../../domain/error-code.ts'
import { AcknowledgeType } from '../../protocol/group-fields.ts'
import { EventLoopTurns } from '../consumer/event-loop-turns.ts'
import { BrokerError } from '../errors/broker-error.ts'
import { messagesIn, type ReceivedMessage } from '../reader/fetched-messages.ts'
import { messageOf } from '../reader/message-feed.ts'
import { endsWithin } from '../timers.ts'
import type { Lease } from './acknowledger.ts'
import type { Acquired } from './leader-fetcher.ts'
import type { LockHolders } from './lock-holders.ts'
import { type LockOwner, MessageLock } from './message-lock.ts'
import type { Delivery, ShareAttempts } from './share-attempts.ts'
import type { SharePartition } from './share-partitions.ts'
import type { Slots } from './slots.ts'

export interface ShareWorkOptions extends LockOwner {
  readonly attempts: ShareAttempts
  readonly holders: LockHolders
  readonly slots: Slots
  readonly concurrency: number
  readonly stop: AbortSignal
  /** Stops the consumer with an error. */
  readonly fail: (error: unknown) => void
}

/** A message that finds no slot within this time is given back, because another consumer may be idle. */
const queuedMsMax = 100
/** This many expired locks of a message count as no attempts, because any other message may have caused a crash. */
const excusedLapses = 2
/** How long a suspect waits for the acknowledgements of other messages, which a crash would lose. */
const flushMsMax = 2000

export class ShareWork {
  readonly #options: ShareWorkOptions
  readonly #turns = new EventLoopTurns()
  /** The locks that are not settled, and the newest of them for each message. */
  readonly #locks = new Set<MessageLock>()
  readonly #newest = new Map<string, MessageLock>()
  /** Each function starts a message that waits for a running handler to end. */
  readonly #queued = new Set<() => void>()
  #running = 0
  #idle: PromiseWithResolvers<void> | undefined
  #hasSuspect = false

  constructor (options: ShareWorkOptions) {
    this.#options = options
  }

  add (partition: SharePartition, { records, acquiredRecords }: Acquired, lease: Lease): void {
    const decoded = this.#decode(partition, records)
    for (const { firstOffset, lastOffset, deliveryCount, lapses } of acquiredRecords) {
      const attempt = Math.max(1, deliveryCount - Math.min(lapses, excusedLapses))
      const isSuspect = lapses >= excusedLapses
      for (let offset = firstOffset; offset <= lastOffset; offset++) {
        const lock = new MessageLock(partition, offset, lease, this.#options)
        this.#locks.add(lock)
        const record = decoded?.get(offset)
        if (record === undefined) this.#settle(lock, decoded ? AcknowledgeType.gap : AcknowledgeType.giveBack)
        else this.#process({ message: messageOf(partition, record), lock, attempt, isSuspect }, partition, lease)
      }
    }
  }

  /** Asks the running handlers to finish, and resolves when they have. */
  async drain (): Promise<void> {
    for (const lock of this.#locks) lock.interrupt()
    await this.#untilIdle()
  }

  /** Gives back the messages whose handlers have not ended, and resolves when all locks are settled. */
  async settleAll (): Promise<void> {
    for (const lock of this.#locks) lock.abandon()
    await Promise.all(Array.from(this.#locks, lock => lock.settle(AcknowledgeType.giveBack)))
  }

  /** Stops the consumer at a batch that it cannot decode, because skipping it would silently lose messages. */
  #decode ({ topic, partition }: SharePartition, bytes: Uint8Array): Map<number, ReceivedMessage> | undefined {
    const records = messagesIn({ partition, offset: 0, end: Infinity, bytes }, ({ first, last, reason }) => {
      const message = `partition ${partition} of ${topic} has a corrupt batch at offsets ${first} to ${last}: ${reason}`
      throw new BrokerError(ErrorCode.CORRUPT_MESSAGE, message, false)
    })
    try {
      return new Map(records.map(record => [record.offset, record]))
    } catch (error) {
      this.#options.fail(error)
      return undefined
    }
  }

  async #process (delivery: Delivery, partition: SharePartition, { holder, sentAtMs }: Lease): Promise<void> {
    const { holders, slots } = this.#options
    const { lock, message } = delivery
    const name = `${partition.topicId}/${message.partition}/${message.offset}`
    const previous = this.#newest.get(name)
    this.#newest.set(name, lock)
    slots.take(1)
    if (previous !== undefined || sentAtMs <= partition.lateAcknowledgementMs) {
      // An acknowledgement names no delivery, so one that was meant for an earlier delivery can end this lock.
      previous?.expire()
      await previous?.settled
      if (holder === holders.current) await lock.renew()
      else lock.abandon()
    }
    if (!this.#hasSuspect) await (delivery.isSuspect ? this.#runAlone(delivery) : this.#run(delivery))
    const settled = this.#settle(lock, AcknowledgeType.giveBack)
    slots.release(1)
    await settled
    if (this.#newest.get(name) === lock) this.#newest.delete(name)
  }

  async #run (delivery: Delivery): Promise<void> {
    const { attempts, concurrency, stop } = this.#options
    if (this.#running < concurrency) this.#running++
    else if (!await this.#succeedHandler()) return
    while (this.#turns.isDue()) await this.#turns.next()
    if (delivery.lock.isDoubtful) await delivery.lock.renew()
    if (delivery.lock.isHeld && !stop.aborted) delivery.lock.settle(await attempts.run(delivery))
    const [next] = this.#queued
    if (next !== undefined) next()
    else if (--this.#running === 0) {
      this.#idle?.resolve()
      this.#idle = undefined
    }
  }

  /** Waits briefly to take the place of a running handler, and returns whether one has ended in time. */
  async #succeedHandler (): Promise<boolean> {
    return await new Promise(resolve => {
      const end = (hasPlace = true): void => {
        realTimers.clearTimeout(timer)
        this.#queued.delete(end)
        resolve(hasPlace)
      }
      const timer = realTimers.setTimeout(end, queuedMsMax, false)
      this.#queued.add(end)
    })
  }

  /** Processes a message while the consumer holds no other, so that another crash counts only against this one. */
  async #runAlone (delivery: Delivery): Promise<void> {
    const { slots, concurrency } = this.#options
    this.#hasSuspect = true
    slots.take(concurrency)
    await this.#untilIdle()
    const others = [...this.#locks].filter(lock => lock !== delivery.lock)
    await endsWithin(Promise.all(others.map(({ settled }) => settled)), flushMsMax)
    await this.#run(delivery)
    slots.release(concurrency)
    this.#hasSuspect = false
  }

  async #untilIdle (): Promise<void> {
    if (this.#running > 0) await (this.#idle ??= Promise.withResolvers()).promise
  }

  /** Settles the lock with `type`, unless its handler has decided already, and then forgets it. */
  async #settle (lock: MessageLock, type: AcknowledgeType): Promise<void> {
    await lock.settle(type)
    this.#locks.delete(lock)
  }
}
