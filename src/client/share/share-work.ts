/**
 * Takes acquired messages to their handlers, and ends their locks.
 *
 * ```
 *  acquired -> confirm a doubtful lock -> wait for a permit -> handler -> accept, release or reject
 *                        \-----------------------\--------------\-----> give back, which counts no attempt
 * ```
 *
 * docs/internals/client.md explains what these steps guard against.
 */
import { systemClock } from '../../base/clock.ts'
import { realTimers } from '../../base/host/real-timers.ts'
import { suspectExpiries } from '../../protocol/domain/share-suspects.ts'
import { AcknowledgeType } from '../../protocol/group-fields.ts'
import { EventLoopTurns } from '../consumer/event-loop-turns.ts'
import { type DamagedBatch, messagesIn, type ReceivedMessage } from '../reader/fetched-messages.ts'
import { corruptBatch, damageIn } from '../reader/intact-batches.ts'
import { messageOf } from '../reader/message-feed.ts'
import { endsWithin, untilAborted } from '../timers.ts'
import type { Lease } from './acknowledger.ts'
import type { Acquired } from './leader-fetcher.ts'
import type { LockHolders } from './lock-holders.ts'
import { type LockOwner, MessageLock } from './message-lock.ts'
import type { RetryAllowance } from './retry-allowance.ts'
import type { Delivery, ShareAttempts } from './share-attempts.ts'
import type { SharePartition } from './share-partitions.ts'
import type { Permits } from './permits.ts'

export interface ShareWorkOptions extends LockOwner {
  readonly attempts: ShareAttempts
  readonly holders: LockHolders
  readonly permits: Permits
  readonly retries: RetryAllowance
  readonly concurrency: number
  readonly hasTimeLimit: boolean
  readonly stop: AbortSignal
  /** Stops the consumer with an error. */
  readonly fail: (error: unknown) => void
}

interface Work extends Delivery {
  readonly isRetry: boolean
  /** The leader's limit on a group of suspects. */
  readonly maxSuspects: number
  /** After this time, its handler counts as hung, and so do those for which it waits. */
  readonly hungMs: number
  /** The crashes beyond the second that counted as no attempt. */
  readonly omittedLapses: number
}

/** Suspects that run together, and beside nothing else. Those of several partitions may join until it starts. */
interface Group {
  readonly members: Work[]
  /** Resolves with the members' runs once each has ended or hangs. */
  readonly ended: Promise<ReadonlyArray<Promise<void>>>
  room: number
}

/** A message that finds no permit within this time is given back, because another consumer may be idle. */
const queuedMsMax = 100
/** How long the consumer waits, before and after suspects, for the acknowledgements that a crash would lose. */
const flushMsMax = 2000
/** After this many omitted expiries, a hung handler no longer excuses a suspect, or the crashes would never end. */
const excusedExpiriesMax = 3

export class ShareWork {
  readonly #options: ShareWorkOptions
  readonly #turns = new EventLoopTurns()
  /** The locks that are not settled, and the newest of them for each message. */
  readonly #locks = new Set<MessageLock>()
  readonly #newest = new Map<string, MessageLock>()
  /** Each function starts a message that waits for a running handler to end. */
  readonly #queued = new Set<() => void>()
  #running = 0
  /** The locks of the queued and running handlers, except those for which suspects have once waited in vain. */
  readonly #awaited = new Set<MessageLock>()
  /** Resolved when the last handler ends. */
  #idle: PromiseWithResolvers<void> | undefined
  #group: Group | undefined

  constructor (options: ShareWorkOptions) {
    this.#options = options
  }

  add (partition: SharePartition, acquired: Acquired, lease: Lease): void {
    const { records, acquiredRecords, maxSuspects, expiredMs, writtenMs } = acquired
    const receivedMs = systemClock.monotonicMs()
    const decoded = this.#decode(partition, records)
    for (const range of acquiredRecords) {
      const { firstOffset, lastOffset, deliveryCount, lapses, omittedLapses, wasPostponed, postponements } = range
      // Lock expiries count as no attempts, because any other message may have caused the crash.
      const attempt = Math.max(1, deliveryCount - lapses)
      const isSuspect = maxSuspects !== 0 && lapses >= suspectExpiries
      const isRetry = deliveryCount > 1 || wasPostponed
      // Each crash that did not count earns more time, so that even a slow culprit is alone in the end.
      const hungMs = lease.lockMs * (maxSuspects === 1 ? 1 + omittedLapses : 1)
      for (let offset = firstOffset; offset <= lastOffset; offset++) {
        const lock = new MessageLock(partition, offset, lease, this.#options)
        this.#locks.add(lock)
        const record = decoded?.get(offset)
        if (record === undefined) this.#settle(lock, decoded ? AcknowledgeType.gap : AcknowledgeType.giveBack)
        else {
          const message = messageOf(partition, record)
          const expiresMs = expiredMs > 0 ? receivedMs + Math.max(message.timestamp, writtenMs) - expiredMs : Infinity
          const work = {
            message,
            lock,
            attempt,
            postponements,
            expiresMs,
            isSuspect,
            isRetry,
            maxSuspects,
            hungMs,
            omittedLapses
          }
          this.#process(work, partition, lease)
        }
      }
    }
  }

  /** Asks the running handlers to finish, and resolves when they have. */
  async drain (): Promise<void> {
    for (const lock of this.#locks) lock.attempt?.interrupt()
    while (this.#running > 0) await (this.#idle ??= Promise.withResolvers()).promise
  }

  /** Gives back the messages whose handlers have not ended, and resolves when all locks are settled. */
  async settleAll (): Promise<void> {
    for (const lock of this.#locks) lock.abandon()
    await Promise.all(Array.from(this.#locks, lock => lock.settle(AcknowledgeType.giveBack)))
  }

  /** Stops the consumer at a batch that it cannot decode, because skipping it would silently lose messages. */
  #decode ({ topic, partition }: SharePartition, bytes: Uint8Array): Map<number, ReceivedMessage> | undefined {
    const reject = (damage: DamagedBatch): never => {
      throw corruptBatch({ topic, partition }, damage)
    }
    try {
      const damage = damageIn(bytes)
      if (damage !== undefined) reject(damage)
      const records = messagesIn({ partition, offset: 0, end: Infinity, bytes }, reject)
      return new Map(records.map(record => [record.offset, record]))
    } catch (error) {
      this.#options.fail(error)
      return undefined
    }
  }

  async #process (delivery: Work, partition: SharePartition, { holder, sentAtMs }: Lease): Promise<void> {
    const { holders, permits, retries } = this.#options
    const { lock, message } = delivery
    const name = `${partition.topicId}/${message.partition}/${message.offset}`
    const previous = this.#newest.get(name)
    this.#newest.set(name, lock)
    permits.take(1)
    if (previous !== undefined || sentAtMs <= partition.lateAcknowledgementMs) {
      // An acknowledgement names no delivery, so one that was meant for an earlier delivery can end this lock.
      previous?.expire()
      await previous?.settled
      if (holder === holders.current) await lock.renew()
      else lock.abandon()
    }
    if (this.#group !== undefined) await this.#join(this.#group, delivery)
    else if (delivery.isRetry) await this.#retry(delivery)
    else {
      retries.noteFirstAttempt()
      await this.#run(delivery)
      retries.noteFirstAttempt()
    }
    const settled = this.#settle(lock, AcknowledgeType.giveBack)
    permits.release(1)
    await settled
    if (this.#newest.get(name) === lock) this.#newest.delete(name)
  }

  async #retry (work: Work): Promise<void> {
    const { retries, concurrency, hasTimeLimit } = this.#options
    // Several fetches may have stated the same allowance.
    if (retries.free === 0) return
    const release = retries.take(work.isSuspect ? concurrency : 1)
    if (work.isSuspect) {
      const members = [work]
      const room = work.maxSuspects > 1 ? Math.ceil(concurrency / 2) - 1 : 0
      this.#group = { members, room, ended: this.#runApart(members) }
      const [run] = await this.#group.ended
      release()
      await run
    } else {
      const run = this.#runAndSettle(work)
      await (hasTimeLimit ? work.lock.ended() : endsWithin(work.lock.ended(), work.hungMs))
      await retries.setAside(run)
      release()
    }
  }

  async #join (group: Group, work: Work): Promise<void> {
    if (group.room === 0 || work.maxSuspects <= 1) return
    group.room--
    group.members.push(work)
    const runs = await group.ended
    await runs[group.members.indexOf(work)]
  }

  /** Also ends the lock of a message whose handler could not start. */
  async #runAndSettle (delivery: Delivery): Promise<void> {
    await this.#run(delivery)
    delivery.lock.settle(AcknowledgeType.giveBack)
  }

  async #run (delivery: Delivery): Promise<void> {
    const { attempts, concurrency, stop } = this.#options
    this.#awaited.add(delivery.lock)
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

  /** Processes suspects while the consumer holds nothing else, so that another crash narrows the search to them. */
  async #runApart (members: readonly Work[]): Group['ended'] {
    const { permits, concurrency } = this.#options
    const { lock, maxSuspects, hungMs, omittedLapses } = members[0]!
    permits.take(concurrency)
    await this.#untilIdleOrHung(hungMs)
    this.#group!.room = 0
    await this.#flush(this.#locks.difference(new Set(members.map(({ lock }) => lock))))
    const isAlone = members.length === 1 && maxSuspects > 0 &&
      (this.#running === 0 || omittedLapses >= excusedExpiriesMax)
    if (isAlone) await endsWithin(lock.renew(AcknowledgeType.isolate), flushMsMax)
    const runs = members.map(work => this.#runAndSettle(work))
    await this.#untilIdleOrHung(hungMs)
    if (isAlone && lock.isHeld) await Promise.race([lock.renew(AcknowledgeType.accompany), lock.ended()])
    await this.#flush(this.#locks)
    permits.release(concurrency)
    this.#group = undefined
    return runs
  }

  async #flush (locks: Iterable<MessageLock>): Promise<void> {
    await endsWithin(Promise.all([...locks].filter(lock => !lock.isInUse).map(lock => lock.settled)), flushMsMax)
  }

  /** Gives up after a time, or one handler that never ends would stop all keys of this consumer. */
  async #untilIdleOrHung (hungMs: number): Promise<void> {
    const ended = Promise.all(Array.from(this.#awaited, lock => lock.ended()))
    await untilAborted(endsWithin(ended, hungMs), this.#options.stop)
    this.#awaited.clear()
  }

  /** Settles the lock with `type`, unless its handler has decided already, and then forgets it. */
  async #settle (lock: MessageLock, type: AcknowledgeType): Promise<void> {
    await lock.settle(type)
    this.#locks.delete(lock)
    this.#awaited.delete(lock)
  }
}
