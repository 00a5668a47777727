/**
 * Judges a share group in one partition, from what its consumers send and receive and from the committed log.
 *
 * - NothingSkipped: the start offset passes only records that a consumer has accepted or rejected, that have used up
 *   their attempts, or that the log no longer has.
 * - AcceptStays: a fetch gets no record whose acceptance or rejection was confirmed before the fetch was sent.
 * - AbortedNeverRead: under `read_committed`, every delivered record of a transaction has its commit marker.
 * - OneOfKey: in an ordered group, no two records of a key are held at once. In any group that inherits locks, no
 *   record is held twice.
 * - KeyOrder: in an ordered group, a record is held only after all earlier ones of its key, and before all later ones.
 * - SkipIsExact: an operator's skip finishes only the first record of a key, and calls no waiting record finished.
 *
 * A consumer *holds* a record from its arrival until the consumer sends its verdict or the lock may have ended, but
 * not while an operator may have skipped it.
 */
import { AcknowledgeType } from '../../../src/protocol/group-fields.ts'
import { committedRecords, type KeyedRecord, markersOf, recordsOf, tableOf } from '../compaction-view.ts'
import { reliableShare, type Stage } from './stage.ts'

export interface Delivery extends KeyedRecord {
  readonly member: string
  readonly partition: number
  readonly deliveryCount: number
  /** When its fetch was sent. */
  readonly sentMs: number
  /** The member's session mark when the fetch was sent, and when its response arrived. */
  readonly sessionMarks: readonly [number, number]
  heldUntilMs: number
  /** The member's previous delivery of the record, if the leader had to wait for a verdict between the two. */
  follows?: Delivery | undefined
}

export interface Acknowledgement {
  readonly delivery: Delivery
  readonly type: AcknowledgeType
}

/** Takes the outcome of an acknowledgement. It is never called if the response is lost. */
export type Answered = (isConfirmed: boolean, isInFetch: boolean) => void

interface History {
  readonly deliveries: Delivery[]
  /** The members that have sent verdicts, and until when each verdict may have been on its way. */
  readonly verdicts: Array<{ readonly member: string, untilMs: number }>
  mayBeFinished: boolean
  /** The skips that were not refused. */
  skips: number
  confirmedMs: number
}

export class ShareJudge {
  /** The group must get all records from this offset on. It is Infinity until the group has certainly begun. */
  dueFrom: number
  /** The fetches that may have acquired records which no consumer has seen. */
  doubtfulFetches = 0
  readonly #stage: Stage
  readonly #partition: number
  readonly #resetTo: number
  /** By value, which is unique even if a power loss gives an offset to another record. */
  readonly #histories = new Map<string | undefined, History>()
  /** Undefined in an unordered group. */
  #byKey: Map<string, Delivery[]> | undefined

  constructor (stage: Stage, partition: number, dueFrom: number, isOrdered: boolean) {
    this.#stage = stage
    this.#partition = partition
    this.dueFrom = dueFrom
    this.#resetTo = dueFrom === Infinity ? 0 : dueFrom
    this.restartOrder(isOrdered)
  }

  restartOrder (isOrdered: boolean): void {
    this.#byKey = isOrdered ? new Map() : undefined
  }

  delivered (delivery: Delivery): void {
    const { offset, member, sentMs, key } = delivery
    const { deliveries, verdicts, confirmedMs } = this.#historyOf(delivery)
    const records = this.#records()
    this.dueFrom = Math.min(this.dueFrom, offset)
    if (!records.some(record => record.offset === offset && record.value === delivery.value && record.key === key)) {
      this.#violate('AbortedNeverRead', `${member} got offset ${offset}, which is no committed record`)
    }
    const previous = deliveries.findLast(other => other.member === member)
    if (previous !== undefined && this.#wasBarred(previous, delivery)) delivery.follows = previous
    if (verdicts.some(verdict => verdict.member === member && verdict.untilMs > sentMs)) {
      this.#meetsLateVerdict(delivery)
    }
    const ofKey = key === undefined ? undefined : this.#byKey?.get(key) ?? this.#byKey?.set(key, []).get(key)
    if (this.#isHeld(delivery)) {
      const inheritsLocks = this.#byKey !== undefined || this.#stage.load.share!.inheritsLocks
      if (inheritsLocks) this.#checkAlone(delivery, ofKey ?? deliveries)
      if (ofKey !== undefined) this.#checkOrder(delivery, ofKey, records)
    }
    if (confirmedMs <= sentMs || offset < this.#resetTo) {
      this.#violate('AcceptStays', `${member} got offset ${offset}, which was finished before its fetch`)
    }
    ofKey?.push(delivery)
    this.#stage.count(deliveries.push(delivery) === 1 ? 'deliveries' : 'redeliveries')
  }

  /** Call it when the acknowledgement is sent. */
  acknowledges ({ delivery, type }: Acknowledgement): Answered {
    if (type === AcknowledgeType.renew) return this.#renews(delivery)
    const { world } = this.#stage
    const history = this.#historyOf(delivery)
    const verdict = { member: delivery.member, untilMs: Infinity }
    const finishes = type === AcknowledgeType.accept || type === AcknowledgeType.reject
    history.verdicts.push(verdict)
    history.mayBeFinished ||= finishes
    delivery.heldUntilMs = 0
    for (const one of history.deliveries) if (one.member === delivery.member) this.#meetsLateVerdict(one)
    const sentMs = world.nowMs
    return (isConfirmed, isInFetch) => {
      // A fetch applies its acknowledgements before it acquires.
      verdict.untilMs = isInFetch ? sentMs : world.nowMs
      if (isConfirmed && finishes) history.confirmedMs = Math.min(history.confirmedMs, world.nowMs)
    }
  }

  /** Call it when an operator's request to finish a record is sent, and its result if the outcome is known. */
  skips (record: KeyedRecord): (refusal: string | null) => void {
    const { offset, key } = record
    const history = this.#historyOf(record)
    history.skips++
    return refusal => {
      if (refusal !== null) history.skips--
      else history.confirmedMs = Math.min(history.confirmedMs, this.#stage.world.nowMs)
      const due = this.due()
      const first = this.#byKey && due.find(other => key !== undefined && other.key === key && other.offset < offset)
      if (refusal === null && first) this.#violate('SkipIsExact', `${offset} was skipped before ${first.offset}`)
      if (refusal === 'finished' && due.includes(record)) this.#violate('SkipIsExact', `${offset} is not finished`)
    }
  }

  /** Takes the start offset that the coordinator reports. */
  startSeen (startOffset: number): void {
    this.dueFrom = Math.min(this.dueFrom, startOffset)
    const [first] = this.due()
    if (first !== undefined && first.offset < startOffset) {
      this.#violate('NothingSkipped', `the group is at ${startOffset}, but no consumer has finished ${first.offset}`)
    }
  }

  /** Returns the records that the group must still get. */
  due (records = this.#records()): KeyedRecord[] {
    const { removedEnd = 0, cleanTo = 0, committed = [] } = this.#stage.logOf(this.#partition) ?? {}
    const { deliveriesMax } = this.#stage.load.share!
    const compacted = tableOf(cleanTo === 0 ? [] : committedRecords(committed, markersOf(committed)), 0, cleanTo)
    return records.filter(record => {
      const { mayBeFinished, skips, deliveries } = this.#historyOf(record)
      if (mayBeFinished || skips > 0 || record.offset < Math.max(this.dueFrom, removedEnd)) return false
      if (deliveriesMax > 0 && deliveries.length + this.doubtfulFetches >= deliveriesMax) return false
      return record.offset >= cleanTo || compacted.get(record.key) === record
    })
  }

  /** In an ordered group, only a verdict or a new session lets a member have a record again within two lock times. */
  #wasBarred (previous: Delivery, next: Delivery): boolean {
    const { world, load } = this.#stage
    return this.#byKey !== undefined && previous.sessionMarks[0] === next.sessionMarks[1] &&
      world.nowMs < previous.sentMs + 2 * reliableShare * load.share!.lockMs
  }

  /** A verdict names no delivery, so it may end a later one, unless it is the only verdict that could lift a bar. */
  #meetsLateVerdict (delivery: Delivery): void {
    const { member, follows } = delivery
    const own = this.#historyOf(delivery).verdicts.filter(verdict => verdict.member === member)
    if (follows === undefined || own.filter(({ untilMs }) => untilMs > follows.sentMs).length > 1) {
      delivery.heldUntilMs = 0
    }
  }

  #renews (delivery: Delivery): Answered {
    const untilMs = this.#stage.world.nowMs + reliableShare * this.#stage.load.share!.lockMs
    return isConfirmed => {
      if (!isConfirmed || !this.#isHeld(delivery)) return
      delivery.heldUntilMs = untilMs
      this.#stage.count('renewals')
    }
  }

  #checkAlone ({ member, offset }: Delivery, others: readonly Delivery[]): void {
    const held = others.find(other => this.#isHeld(other))
    if (held !== undefined) this.#violate('OneOfKey', `${member} got ${offset} while ${held.member} has ${held.offset}`)
  }

  #checkOrder ({ member, offset, key }: Delivery, others: readonly Delivery[], records: readonly KeyedRecord[]): void {
    const got = `${member} got offset ${offset} of key ${key}`
    const later = others.find(other => other.offset > offset)
    const [first] = this.due(records.filter(record => record.key === key && record.offset < offset))
    if (later !== undefined) this.#violate('KeyOrder', `${got} after ${later.member} got ${later.offset}`)
    if (first !== undefined) this.#violate('KeyOrder', `${got} before ${first.offset} is finished`)
    this.#stage.count('ordered-deliveries')
  }

  #isHeld (delivery: Delivery): boolean {
    return this.#stage.world.nowMs < delivery.heldUntilMs && this.#historyOf(delivery).skips === 0
  }

  /** Returns the records that the group may read, as they were first committed. */
  #records (): KeyedRecord[] {
    const entries = this.#stage.logOf(this.#partition)?.committed ?? []
    return this.#stage.load.share!.isolation === 'read_committed'
      ? committedRecords(entries, markersOf(entries))
      : entries.flatMap(recordsOf)
  }

  #historyOf ({ value }: KeyedRecord): History {
    let history = this.#histories.get(value)
    if (history === undefined) {
      this.#histories.set(
        value,
        history = { deliveries: [], verdicts: [], mayBeFinished: false, skips: 0, confirmedMs: Infinity }
      )
    }
    return history
  }

  #violate (invariant: string, message: string): void {
    this.#stage.world.violate(invariant, `partition ${this.#partition}: ${message}`)
  }
}
