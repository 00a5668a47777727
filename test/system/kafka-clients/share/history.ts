/**
 * Judges a share group by its members' events. The records of each key are numbered from 0, and a record's value tells
 * the handler what to do: `NUMBER WORK_MS FAILURES OUTCOME`.
 *
 *   start KEY NUMBER DELIVERY_COUNT    a poll returned the record
 *   accept|release|reject KEY NUMBER   the handler has ended, and will acknowledge the record next
 *   confirmed KEY NUMBER               the broker has confirmed that the record is accepted or rejected
 *   closed|killed                      the consumer or broker has ended
 */
import assert from 'node:assert/strict'
import type { History } from '../groups/history-file.ts'

export interface Task {
  readonly key: string
  readonly workMs?: number
  /** The handler releases the record up to this delivery count. */
  readonly failures?: number
  readonly outcome?: 'accept' | 'reject'
}

interface SentRecord {
  readonly name: string
  readonly failures: number
  readonly sentAtMs: number
  readonly deliveryCounts: number[]
  isFinished: boolean
  isConfirmed: boolean
}

export class ShareHistory implements History {
  readonly counts = { keys: 0, records: 0, accepts: 0, releases: 0, rejects: 0, repeats: 0, 'handlers killed': 0 }
  /** The consumers that have received a record. */
  readonly workers = new Set<string>()
  /** The longest time for which a key had an unfinished record and no worker. */
  keyWaitMsMax = 0
  readonly #freedAtMs = new Map<string, number>()
  readonly #isOrdered: boolean
  readonly #sent: SentRecord[] = []
  readonly #byKey = new Map<string, SentRecord[]>()
  /** The consumer that works on each key, or on each record if the group is unordered. */
  readonly #holders = new Map<string, string>()

  constructor (isOrdered: boolean) {
    this.#isOrdered = isOrdered
  }

  /** Registers the next record of a key, and returns it for sending. */
  plan ({ key, workMs = 0, failures = 0, outcome = 'accept' }: Task): { key: string, value: string } {
    const chain = this.#byKey.get(key) ?? []
    const number = chain.length
    const record = {
      name: `record ${number} of ${key}`,
      failures,
      sentAtMs: Date.now(),
      deliveryCounts: [],
      isFinished: false,
      isConfirmed: false
    }
    chain.push(record)
    this.counts.keys = this.#byKey.set(key, chain).size
    this.counts.records = this.#sent.push(record)
    return { key, value: `${number} ${workMs} ${failures} ${outcome}` }
  }

  add (consumer: string, event: string, [key = '', number, deliveryCount]: readonly string[], atMs = 0): void {
    if (event === 'closed' || event === 'killed') return this.#end(consumer)
    const chain = this.#byKey.get(key) ?? []
    const record = chain[Number(number)] ?? assert.fail('the record was never sent')
    const held = this.#isOrdered ? key : record.name
    switch (event) {
      case 'start':
        assert.ok(!this.#holders.has(held), `two workers: ${this.#holders.get(held)} still has ${held}`)
        assert.ok(!record.isConfirmed, `${record.name} returned after its acknowledgement was confirmed`)
        if (this.#isOrdered) assertInOrder(chain, Number(number))
        if (record.isFinished) this.counts.repeats++
        record.deliveryCounts.push(Number(deliveryCount))
        this.#holders.set(held, consumer)
        this.keyWaitMsMax = Math.max(
          this.keyWaitMsMax,
          atMs - Math.max(record.sentAtMs, this.#freedAtMs.get(held) ?? 0)
        )
        this.workers.add(consumer)
        break
      case 'accept':
      case 'release':
      case 'reject':
        assert.ok(this.#holders.get(held) === consumer, `${consumer} has not started ${record.name}`)
        this.#holders.delete(held)
        this.#freedAtMs.set(held, atMs)
        record.isFinished ||= event !== 'release'
        this.counts[`${event}s`]++
        break
      default:
        assert.equal(event, 'confirmed', `unknown event ${event}`)
        record.isConfirmed = true
    }
  }

  /** @param position  the number of records that were sent before this one */
  hasStarted (position: number): boolean {
    return this.#sent[position]!.deliveryCounts.length > 0
  }

  /** Counts the finished records among those that were sent after the first `count`. */
  finishedAfter (count: number): number {
    return this.#sent.slice(count).filter(({ isFinished }) => isFinished).length
  }

  /** @throws unless handlers have accepted or rejected the first `count` records, by default all */
  assertFinished (count = this.#sent.length): void {
    const open = this.#sent.find(({ isFinished }, index) => !isFinished && index < count)
    if (open !== undefined) assert.fail(`${open.name} is unfinished after ${open.deliveryCounts.length} deliveries`)
  }

  /** Without faults, a record is delivered again only after a release, and its delivery count rises by one. */
  assertExactDeliveries (): void {
    for (const { name, failures, deliveryCounts } of this.#sent) {
      const expected = Array.from({ length: failures + 1 }, (_, index) => index + 1)
      assert.deepEqual(deliveryCounts, expected, `${name} had the delivery counts ${deliveryCounts.join()}`)
    }
  }

  #end (consumer: string): void {
    for (const [held, holder] of this.#holders) {
      if (holder !== consumer) continue
      this.#holders.delete(held)
      this.counts['handlers killed']++
    }
  }
}

/** The neighbours suffice, because every earlier start has passed the same check. */
function assertInOrder (chain: readonly SentRecord[], number: number): void {
  const [previous, next] = [chain[number - 1], chain[number + 1]]
  if (previous?.isFinished === false) assert.fail(`${previous.name} was overtaken`)
  if (next !== undefined && next.deliveryCounts.length > 0) assert.fail(`the later ${next.name} has already started`)
}
