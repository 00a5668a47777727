/**
 * Stores what each fairness key has used of a slow key rate, so that a new leader goes on where the old one stopped.
 * A key's record has its tube and name, the date at which its allowance is whole as the due time, and the interval of
 * its rate as the TTR. It is written in one batch with the reservation that it counts, and removed with its key.
 *
 * A record never changes. A new one with a higher id replaces it, so a reservation never waits for a lock. The leader
 * goes by its monotonic clock, and writes all records again if the date moves against that.
 */
import { assert } from '../../../../base/assert.ts'
import { converted } from '../../../../protocol/domain/key-rate.ts'
import { SlotState } from '../../../../storage/pending/slots.ts'
import type { JobDependencies } from '../job-dependencies.ts'
import type { Tube } from '../queue/tube.ts'
import type { Key } from './keys.ts'

/** The ids from here on are apart from those of pauses, receipts and limits. */
const firstId = 2 ** 52 + 2 ** 48
/** A record is written before its job starts. It allows this long for the commit, and a slower one needs another. */
const commitMarginMs = 1000
/** The date has moved if its distance from the monotonic time changes by more than this. */
const jitterMs = 1000
const entriesPerTurn = 8192
const noBody = new Uint8Array(0)

export interface KeyUsagesOptions extends JobDependencies<'busy' | 'tables' | 'time' | 'entries' | 'isDiskFull'> {
  /** Returns the time by which the rates of keys go. */
  readonly now: () => number
  readonly hasManualClock: boolean
}

export class KeyUsages {
  readonly #options: KeyUsagesOptions
  /** A manual clock needs no margin, and with one a key would miss an advance by exactly one interval. */
  readonly #marginMs: number
  /** The keys whose records may be outdated. */
  readonly #changed = new Map<Key, Tube>()
  /** The ids of the records to remove. */
  readonly #obsolete = new Set<number>()
  #nextId = firstId
  /** How far the date was ahead of the keys' time when the records were written or loaded. */
  #offsetMs: number | undefined

  constructor (options: KeyUsagesOptions) {
    this.#options = options
    this.#marginMs = options.hasManualClock ? 0 : commitMarginMs
  }

  /** Whether {@link processDue} has work left. */
  get isDue (): boolean {
    return this.#obsolete.size > 0 || (this.#changed.size > 0 && !this.#options.isDiskFull())
  }

  /** Runs `reserve`, and stores the usage of the job's key in the same batch if its rate is slow. */
  cover (slot: number, reserve: () => void): void {
    const tube = this.#tubeOf(slot)!
    if (tube.keys?.slowRate === undefined) return reserve()
    this.#options.entries.together(() => {
      this.#save(tube.keys!.of(slot), tube)
      reserve()
    })
  }

  changed (key: Key, tube: Tube): void {
    this.#changed.set(key, tube)
  }

  /**
   * Gives a record to its key. The tube's limits must be in effect.
   * @param isInherited  whether an earlier leader has written it
   */
  place (slot: number, isInherited: boolean): void {
    const id = this.#options.tables.slots.id(slot)
    this.#nextId = Math.max(this.#nextId, id + 1)
    if (isInherited && id > (this.#keyOf(slot)?.stored?.id ?? 0)) this.#restore(slot)
    const stored = this.#keyOf(slot)?.stored
    if (stored?.id === id) return
    const olderId = Math.min(id, stored?.id ?? id)
    if (olderId !== 0) this.#obsolete.add(olderId)
    if (stored !== undefined) stored.id = Math.max(id, stored.id)
  }

  processDue (): void {
    this.#followDate()
    if (!this.isDue) return
    const { busy, tables: { slots }, entries, isDiskFull } = this.#options
    for (const [key, tube] of this.#changed.entries().take(isDiskFull() ? 0 : entriesPerTurn)) {
      this.#changed.delete(key)
      entries.together(() => this.#save(key, tube))
    }
    for (const id of this.#obsolete.values().take(entriesPerTurn)) {
      this.#obsolete.delete(id)
      const slot = slots.find(id)
      if (busy.has(slot)) busy.wait(slot, () => this.#obsolete.add(id))
      else if (slot !== -1) entries.discard(slot)
    }
  }

  stop (): void {
    this.#changed.clear()
    this.#obsolete.clear()
    this.#offsetMs = undefined
  }

  /** Writes or removes a key's record, unless it is still right. The starts that are being committed count. */
  #save (key: Key, { name: tube, keys }: Tube): void {
    const { entries, time } = this.#options
    const { stored } = key
    const [now, intervalMs] = [this.#options.now(), keys!.slowRate?.intervalMs ?? 0]
    const wholeAt = Math.max(key.wholeAt, now) + key.starting * intervalMs
    if (intervalMs === 0 || wholeAt === now) {
      if (stored !== undefined && stored.id !== 0) this.#obsolete.add(stored.id)
      key.stored = undefined
      return
    }
    const laterMs = stored?.intervalMs === intervalMs ? wholeAt - stored.wholeAt : Infinity
    if (laterMs >= 0 && laterMs <= this.#marginMs) return
    key.stored = { id: stored?.id ?? 0, wholeAt, intervalMs }
    const due = time.after(Math.ceil(wholeAt - now) + this.#marginMs, { key: key.name })
    const columns = { state: SlotState.keyUsage, priority: 0, attempts: 0, token: 0, idempotencyKey: '', tube }
    entries.put(this.#nextId++, { ...columns, ...due, ttrMs: Math.floor(intervalMs) }, noBody, time.wallMs)
  }

  #restore (slot: number): void {
    const { tables: { slots }, time } = this.#options
    const tube = this.#tubeOf(slot)
    const rate = tube?.keys?.slowRate
    if (rate === undefined) return
    const [now, intervalMs] = [this.#options.now(), slots.jobs!.ttrMs(slot)]
    // If the date was in doubt at the write, no time counts as having passed since.
    const leftMs = slots.due(slot) - (slots.optional.number(slot, 'beganMs') || time.dueMs)
    // The old leader may have failed before it had converted this record to a new rate.
    const isConverted = intervalMs === Math.floor(rate.intervalMs)
    const wholeAt = isConverted
      // However wrong a clock was, the key waits for at most one interval.
      ? now + Math.min(leftMs, rate.burst * rate.intervalMs)
      : converted(now + leftMs, { ...rate, intervalMs }, rate, now)
    const key = tube!.keys!.restore(slots.optional.text(slot, 'key'), wholeAt)
    key.stored = { id: key.stored?.id ?? 0, wholeAt, intervalMs: isConverted ? rate.intervalMs : intervalMs }
    if (!isConverted) this.changed(key, tube!)
  }

  #followDate (): void {
    const { tables: { slots }, time } = this.#options
    if (slots.countIn(SlotState.keyUsage) === 0) {
      this.#offsetMs = undefined
      return
    }
    const offsetMs = time.dueMs - this.#options.now()
    if (Math.abs(offsetMs - (this.#offsetMs ??= offsetMs)) <= jitterMs) return
    this.#offsetMs = offsetMs
    for (let slot = 0; slot < slots.end; slot++) {
      const key = slots.state(slot) === SlotState.keyUsage ? this.#keyOf(slot) : undefined
      if (key?.stored === undefined) continue
      key.stored.wholeAt = -Infinity
      this.changed(key, this.#tubeOf(slot)!)
    }
  }

  #tubeOf (slot: number): Tube | undefined {
    const { slots, tubes } = this.#options.tables
    return tubes.find(slots.jobs!.tube(slot))
  }

  #keyOf (slot: number): Key | undefined {
    return this.#tubeOf(slot)?.keys?.find(this.#options.tables.slots.optional.text(slot, 'key'))
  }

  checkInvariants (): void {
    const { busy, tables: { slots } } = this.#options
    const changing = new Set(this.#changed.keys().map(({ stored }) => stored?.id))
    for (let slot = 0; slot < slots.end; slot++) {
      if (slots.state(slot) !== SlotState.keyUsage) continue
      const id = slots.id(slot)
      assert(id >= firstId && id < this.#nextId, "the id of a key's usage is not given again")
      if (changing.has(id) || this.#obsolete.has(id) || busy.has(slot)) continue
      assert(this.#keyOf(slot)?.stored?.id === id, 'a stored usage belongs to a key, or is being removed')
      assert(this.#tubeOf(slot)!.keys!.slowRate !== undefined, 'only the usage of a slow rate stays stored')
    }
  }
}
