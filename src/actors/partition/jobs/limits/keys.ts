/**
 * Shares a tube's workers fairly among its jobs' fairness keys (tenants). The next job comes from the key with
 *
 * 1. the most urgent ready job (the lowest priority number), then
 * 2. the fewest running jobs, then
 * 3. the longest time since it was served.
 *
 * Plain round-robin would give nearly all worker time to the key with the slowest jobs. A key is *at a limit* while
 * its concurrency, its rate or a hold keeps it from starting a job. Such keys wait in a separate heap, so every
 * operation takes logarithmic time however many of them there are.
 *
 * A key is held while one of its jobs is delayed with the column `holdsKey`, so a hold needs no slot or timer.
 */
import { assert } from '../../../../base/assert.ts'
import { ChurnMap } from '../../../../base/collections/churn-map.ts'
import { resized } from '../../../../base/collections/columns.ts'
import { Heap, type HeapItem } from '../../../../base/collections/heap.ts'
import type { IndexHeap } from '../../../../base/collections/index-heap.ts'
import { Numbered } from '../../../../base/collections/numbered.ts'
import {
  charged,
  converted,
  isSameRate,
  isSlowKeyRate,
  type KeyRate,
  opensAt,
  refunded
} from '../../../../protocol/domain/key-rate.ts'
import type { KeyCounts } from '../messages.ts'
import { KeyJobs } from './key-jobs.ts'
import { UnknownKeys } from './unknown-keys.ts'

export type KeyLimit = 'keyConcurrency' | 'keyRate' | 'keyHold'

/**
 * A start counts from the moment at which its job was picked, so that ordinary commits do not lower a key's rate. It
 * counts from at most this long before its commit, so that a slow commit does not bring it close to the next start.
 * A slow rate loses nothing by a commit, so its starts count from there.
 */
export const commitSlackMs = 10

/** At the time `rank`, the key stops being throttled, or is removed because it has no jobs. */
export interface KeyTimer extends HeapItem {
  readonly keys: Keys
  readonly key: Key
}

/** The usage of a slow rate that was last written to the log; see key-usages.ts. */
interface StoredUsage {
  /** The key's newest committed record, or 0. */
  id: number
  wholeAt: number
  readonly intervalMs: number
}

/**
 * One fairness key (tenant) of one tube. It exists while it has unfinished jobs, and then until it has the allowance of
 * a new key. Otherwise a program that awaits each job would escape the key's rate.
 */
export class Key implements HeapItem {
  readonly name: string
  readonly number: number
  readonly ready: KeyJobs
  /** The number of unfinished jobs with this fairness key, in any state. */
  jobs = 0
  running = 0
  /** The running jobs whose reservations are not committed yet, and when the last was picked, or -1. */
  starting = 0
  pickedAt = -1
  /** The number of delayed jobs that hold this key. */
  holds = 0
  /** When the allowance of the key's rate is whole again, not counting the jobs that are starting. */
  wholeAt = -Infinity
  stored: StoredUsage | undefined = undefined
  isThrottled = false
  timer: KeyTimer | undefined = undefined
  /** The fairness key's position in the round-robin order. It moves to the end when one of its jobs starts. */
  turn = 0
  /** The heap that holds this fairness key while it has ready jobs. The next three fields are its sort values. */
  heap: Heap<Key> | undefined = undefined
  rank = 0
  subrank = 0
  id = 0
  place = 0

  constructor (name: string, number: number, ready?: IndexHeap) {
    this.name = name
    this.number = number
    this.ready = new KeyJobs(ready)
  }
}

/** Remembers each job's fairness key, because the store has dropped the key by the time it reports a job's removal. */
export class SlotKeys {
  readonly #keys = new Numbered<Key>()
  /** For each job, 1 + the index of its fairness key in `#keys`, or 0 if it has no key. Allocated on first use. */
  #numbers = new Uint32Array(0)
  #size = 0
  #count = 0

  /** The number of fairness keys in all tubes together. */
  get count (): number {
    return this.#count
  }

  of (slot: number): Key | undefined {
    const number = this.#numbers[slot] ?? 0
    return number === 0 ? undefined : this.#keys.get(number - 1)
  }

  set (slot: number, key: Key | undefined): void {
    if (this.#numbers.length === 0) this.#numbers = new Uint32Array(this.#size)
    this.#numbers[slot] = key === undefined ? 0 : key.number + 1
  }

  move (from: number, to: number): void {
    if (this.#numbers.length === 0) return
    this.#numbers[to] = this.#numbers[from]!
    this.#numbers[from] = 0
  }

  create (name: string): Key {
    this.#count++
    return this.#keys.add(number => new Key(name, number))
  }

  delete ({ number }: Key): void {
    this.#count--
    this.#keys.delete(number)
  }

  resize (size: number): void {
    this.#size = size
    if (this.#numbers.length > 0) this.#numbers = resized(this.#numbers, size)
  }
}

export interface KeysOptions {
  readonly slotKeys: SlotKeys
  /** Called when the tube has got or lost a key. */
  readonly counted?: (change: 1 | -1) => void
  readonly priorityOf: (slot: number) => number
  /** Returns an empty heap that orders jobs by priority. */
  readonly newHeap: () => IndexHeap
  /** Returns the time by which the rates of keys go. */
  readonly now: () => number
  /** The timers of all tubes. Their owner calls {@link Keys.timeOver}. */
  readonly timers: Heap<KeyTimer>
  /** Called when a hold or a wait for the rate has ended, so that a job may start. */
  readonly opened: () => void
  /** Called when the stored usage of a key may have to be written again, or removed. */
  readonly usageChanged: (key: Key) => void
}

/** A tube's ready jobs, grouped by fairness key. It replaces the tube's plain heap, and has the same methods. */
export class Keys {
  readonly #options: KeysOptions
  readonly #byName = new ChurnMap<string, Key>()
  /** The placeholder key that is shared by all jobs without a fairness key. */
  readonly #keyless: Key
  /** The fairness keys with ready jobs. A key is in `#full` while it is at a limit, otherwise in `#open`. */
  readonly #open = new Heap<Key>()
  readonly #full = new Heap<Key>()
  #runningMax = Infinity
  #rate: KeyRate | undefined
  readonly #unknown = new UnknownKeys()
  #count: number
  #turns = 0
  #lastServed: Key

  /** Created when a tube gets its first fairness key. The existing ready and running jobs count as having no key. */
  constructor (options: KeysOptions, ready: IndexHeap, running: number, starting: number) {
    this.#options = options
    this.#count = ready.count
    const keyless = this.#lastServed = this.#keyless = new Key('', -1, ready)
    keyless.running = running
    keyless.starting = starting
    this.#sort(keyless)
  }

  /** The number of ready jobs, including those whose fairness key is at a limit. */
  get count (): number {
    return this.#count
  }
  /** The job to run next, or -1 if there is none. Fairness keys at a limit are skipped. */
  get first (): number {
    return this.#open.first?.ready.first ?? -1
  }
  get keyCount (): number {
    return this.#byName.size
  }
  /** The number of fairness keys whose ready jobs must wait because the key is at a limit. */
  get fullCount (): number {
    return this.#full.count
  }

  /** The rate of each key, if it is so slow that its usage is stored. */
  get slowRate (): KeyRate | undefined {
    return isSlowKeyRate(this.#rate) ? this.#rate : undefined
  }

  /** The name '' stands for the jobs without a key. */
  find (name: string): Key | undefined {
    return name === '' ? this.#keyless : this.#byName.get(name)
  }

  has (name: string): boolean {
    return this.#byName.get(name) !== undefined
  }

  /** Returns the limit that a job's fairness key is at, if any. -1 stands for the first job that waits for one. */
  limitOn (slot: number): KeyLimit | undefined {
    return this.#limitOf(slot === -1 ? this.#full.first! : this.of(slot))
  }

  /** Sets the maximum number of running jobs per fairness key. 0 means unlimited. */
  limit (keyConcurrency = 0): void {
    const runningMax = keyConcurrency === 0 ? Infinity : keyConcurrency
    if (runningMax === this.#runningMax) return
    this.#runningMax = runningMax
    for (const key of [this.#keyless, ...this.#byName.values()]) {
      if (key.heap !== this.#heapFor(key)) this.#sort(key)
    }
  }

  /** Sets the rate of each key. No allowance is refilled, so setting it again gains no extra burst. */
  setRate (rate: KeyRate | undefined): void {
    const [before, now] = [this.#rate, this.#options.now()]
    if (isSameRate(before, rate)) return
    this.#rate = rate
    // What a new leader has only assumed of a fast rate must not become a wait of hours.
    const dropsAssumed = isSlowKeyRate(rate) && !isSlowKeyRate(before)
    this.#changeAllowances((wholeAt, hasStarted) =>
      dropsAssumed && !hasStarted ? -Infinity : converted(wholeAt, before, rate, now)
    )
  }

  /** Treats every key's fast rate as used up, because a new leader does not know which jobs were just started. */
  drain (): void {
    const rate = this.#rate
    if (rate === undefined || isSlowKeyRate(rate)) return
    this.#changeAllowances(() => this.#options.now() + rate.burst * rate.intervalMs)
  }

  /** Gives a key the allowance that an earlier leader has stored. If it is whole, a key without jobs ends at once. */
  restore (name: string, wholeAt: number): Key {
    const key = this.find(name) ?? this.#create(name)
    key.wholeAt = wholeAt
    this.#time(key)
    return key
  }

  /** Under a slow rate, counts a job's start from now, because its worker has missed the first response. */
  startAgain (slot: number): void {
    const [key, rate] = [this.of(slot), this.slowRate]
    if (rate !== undefined) this.#setAllowance(key, Math.max(key.wholeAt, this.#options.now() + rate.intervalMs))
  }

  /** Records that a job with the fairness key `name` has entered the tube. */
  enter (slot: number, name: string): void {
    const key = this.#byName.get(name) ?? this.#create(name)
    if (++key.jobs === 1) this.#time(key)
    this.#options.slotKeys.set(slot, key)
  }

  /** Records that a job, which is neither ready nor running any more, has left the tube. */
  leave (slot: number): void {
    const { slotKeys } = this.#options
    const key = slotKeys.of(slot)
    if (key === undefined) return
    slotKeys.set(slot, undefined)
    if (--key.jobs === 0) this.#time(key)
  }

  add (slot: number): void {
    const key = this.of(slot)
    key.ready.add(slot, this.#options.newHeap)
    this.#count++
    if (key.ready.first === slot) this.#sort(key)
  }

  remove (slot: number): void {
    const key = this.of(slot)
    key.ready.remove(slot)
    this.#count--
    this.#sort(key)
  }

  /** Called when the store moves a ready job to another index. Call {@link SlotKeys.move} afterwards. */
  replace (from: number, to: number): void {
    this.of(from).ready.replace(from, to)
  }

  countRunning (slot: number, change: 1 | -1): void {
    const key = this.of(slot)
    key.running += change
    this.#sort(key)
  }

  countHolds (slot: number, change: 1 | -1): void {
    const key = this.of(slot)
    key.holds += change
    this.#sort(key)
    if (key.holds === 0) this.#options.opened()
  }

  /** Sets a start aside from the key's allowance, while the job's reservation is being committed. */
  beginStart (slot: number): void {
    const key = this.of(slot)
    key.starting++
    if (this.#rate === undefined) return
    key.pickedAt = this.#options.now()
    this.#time(key)
  }

  /** @param isReserved  whether the reservation was committed, which charges the key's rate */
  endStart (slot: number, isReserved: boolean): void {
    const key = this.of(slot)
    key.starting--
    if (this.#rate === undefined) return
    this.#setAllowance(key, isReserved ? charged(key.wholeAt, this.#rate, this.#startOf(key)) : key.wholeAt)
  }

  /** Returns a function that undoes the charge of a job that was reserved just now, even after the job has ended. */
  refundOf (slot: number): (() => void) | undefined {
    const rate = this.#rate
    if (rate === undefined) return undefined
    const key = this.of(slot)
    const chargedAt = this.#startOf(key)
    return () => {
      const now = this.#options.now()
      const isRemoved = this.#isUnused(key) && key.timer === undefined
      if (this.#rate !== rate || key.wholeAt <= now || isRemoved) return
      this.#setAllowance(key, refunded(key.wholeAt, rate, now - chargedAt))
    }
  }

  timeOver ({ key }: KeyTimer): void {
    this.#time(key)
  }

  /** Moves the job's fairness key to the end of the round-robin order, because the job was given to a worker. */
  served (slot: number): void {
    this.#toEnd(this.#lastServed = this.of(slot))
  }

  /** Returns an unsorted sample of at most `count` ready jobs, taken from the front of each fairness key's queue. */
  some (count: number): number[] {
    const each = Math.ceil(count / (this.#open.count + this.#full.count))
    return this.#waiting().take(count).flatMap(({ ready }) => ready.some(each)).take(count).toArray()
  }

  /**
   * Yields the ready jobs in the order in which they would start if none finished and no further fairness key reached
   * a limit. Jobs of keys already at a limit come last. Nothing may change during the iteration.
   */
  *inOrder (): Generator<number> {
    yield* this.#inTurns(this.#open)
    yield* this.#inTurns(this.#full)
  }

  /**
   * Scans the fairness keys for the `count` with the most ready jobs. Keys with only reserved jobs come last.
   * @param running  the tube's running jobs. The scan ends once it has seen those and the ready ones.
   */
  busiest (count: number, running = Infinity): KeyCounts[] {
    const top: Key[] = []
    const keys: Iterator<Key> = this.#byName.values()
    let unseen = this.#count + running
    for (let key: Key | undefined = this.#keyless; key !== undefined && unseen > 0; key = keys.next().value) {
      unseen -= key.ready.count + key.running
      if (key.ready.count + key.running === 0 || key.ready.count <= (top[count - 1]?.ready.count ?? -1)) continue
      top.splice(top.findLastIndex(({ ready }) => ready.count >= key.ready.count) + 1, 0, key)
      if (top.length > count) top.pop()
    }
    return top.map(({ name, ready, running }) => ({ key: name, ready: ready.count, reserved: running }))
  }

  of (slot: number): Key {
    return this.#options.slotKeys.of(slot) ?? this.#keyless
  }

  /**
   * Creates a fairness key, second to last in the round-robin order, before the key that was served most recently. If
   * new keys went to the front, a steady stream of them would starve the older ones.
   */
  #create (name: string): Key {
    const key = this.#options.slotKeys.create(name)
    key.wholeAt = this.#unknown.wholeAt(this.#options.now())
    this.#byName.set(name, key)
    this.#options.counted?.(1)
    this.#toEnd(key)
    this.#toEnd(this.#lastServed)
    return key
  }

  #toEnd (key: Key): void {
    key.turn = ++this.#turns
    this.#sort(key)
  }

  #startOf ({ pickedAt }: Key): number {
    return Math.max(pickedAt, this.#options.now() - (isSlowKeyRate(this.#rate) ? 0 : commitSlackMs))
  }

  #changeAllowances (change: (wholeAt: number, hasStarted: boolean) => number): void {
    const now = this.#options.now()
    this.#unknown.set(change(this.#unknown.wholeAt(now), false), this.#rate, now)
    for (const key of [this.#keyless, ...this.#byName.values()]) {
      this.#setAllowance(key, change(key.wholeAt, key.pickedAt !== -1))
    }
  }

  #setAllowance (key: Key, wholeAt: number): void {
    key.wholeAt = wholeAt
    if (key.stored !== undefined || (isSlowKeyRate(this.#rate) && wholeAt > -Infinity)) this.#options.usageChanged(key)
    this.#time(key)
  }

  /** Returns when the rate lets a key start another job, or Infinity if it must first wait for a commit. */
  #opensAt ({ wholeAt, starting }: Key): number {
    const rate = this.#rate
    if (rate === undefined) return -Infinity
    return starting >= rate.burst ? Infinity : opensAt(wholeAt + starting * rate.intervalMs, rate)
  }

  #isUnused (key: Key): boolean {
    return key.jobs === 0 && key !== this.#keyless
  }

  #dueOf (key: Key): number {
    return this.#isUnused(key) ? this.#unknown.forgetAt(key.wholeAt) : this.#opensAt(key)
  }

  /** Throttles, opens or removes a key, as its allowance now demands, and sets its timer. */
  #time (key: Key): void {
    const { timers, slotKeys, now, opened } = this.#options
    const dueAt = this.#dueOf(key)
    const waits = dueAt > now()
    if (key.timer !== undefined) timers.remove(key.timer)
    key.timer = waits && dueAt < Infinity ? { keys: this, key, id: 0, rank: dueAt, place: 0 } : undefined
    if (key.timer !== undefined) timers.add(key.timer)
    if (!waits && this.#isUnused(key)) {
      slotKeys.delete(key)
      this.#options.counted?.(-1)
      this.#byName.delete(key.name)
      if (key.stored !== undefined) this.#options.usageChanged(key)
    } else if (waits !== key.isThrottled) {
      key.isThrottled = waits
      this.#sort(key)
      if (!waits) opened()
    }
  }

  #limitOf ({ holds, running, isThrottled }: Key): KeyLimit | undefined {
    return holds > 0 ? 'keyHold' : running >= this.#runningMax ? 'keyConcurrency' : isThrottled ? 'keyRate' : undefined
  }

  #heapFor (key: Key): Heap<Key> | undefined {
    if (key.ready.count === 0) return undefined
    return this.#limitOf(key) === undefined ? this.#open : this.#full
  }

  #sort (key: Key): void {
    key.heap?.remove(key)
    key.heap = this.#heapFor(key)
    if (key.heap === undefined) return
    key.rank = this.#options.priorityOf(key.ready.first)
    key.subrank = key.running
    key.id = key.turn
    key.heap.add(key)
  }

  *#waiting (): Generator<Key> {
    yield* this.#full.inOrder()
    yield* this.#open.inOrder()
  }

  /**
   * Yields the ready jobs of the fairness keys in `heap`, in the order in which they would be served. To save work, a
   * key is looked at only once the key before it has yielded a job.
   */
  *#inTurns (heap: Heap<Key>): Generator<number> {
    const keys = heap.inOrder()
    const fronts = new Heap<HeapItem & { readonly slot: number, readonly rest: Iterator<number> }>()
    const advance = (rest: Iterator<number>, subrank: number, id: number): void => {
      const { done, value: slot } = rest.next()
      if (done !== true) fronts.add({ rank: this.#options.priorityOf(slot), subrank, id, slot, rest })
    }
    const join = (): void => {
      const { done, value: key } = keys.next()
      if (done !== true) advance(key.ready.inOrder(), key.running, key.turn)
    }
    let turns = this.#turns
    join()
    for (let front = fronts.first; front !== undefined; front = fronts.first) {
      fronts.remove(front)
      yield front.slot
      if (front.id <= this.#turns) join()
      advance(front.rest, front.subrank! + 1, ++turns)
    }
  }

  /** @param belongs  whether a job should be among the tube's ready jobs */
  checkInvariants (belongs: (slot: number) => boolean): void {
    const keys = [this.#keyless, ...this.#byName.values()]
    for (const key of keys) {
      key.ready.checkInvariants(slot => belongs(slot) && this.of(slot) === key)
      assert(key.heap === this.#heapFor(key), 'a key with ready jobs is open or full, as its limits say')
      const dueAt = this.#dueOf(key)
      const isTimed = key.isThrottled ? (key.timer?.rank ?? Infinity) === dueAt : dueAt <= this.#options.now()
      assert(isTimed, 'a key that its rate holds back waits for a timer or a commit')
      if (key.heap === undefined) continue
      const isCurrent = key.rank === this.#options.priorityOf(key.ready.first) && key.subrank === key.running
      assert(isCurrent && key.id === key.turn, 'a key is sorted by its present values')
    }
    assert(this.#count === keys.reduce((sum, { ready }) => sum + ready.count, 0), 'the count covers all keys')
    for (const heap of [this.#open, this.#full]) {
      assert(heap.count === keys.filter(key => key.heap === heap).length, 'a heap of keys holds no other key')
      heap.checkInvariants()
    }
  }

  /** @param jobs  the tube's unfinished jobs */
  checkKeyInvariants (
    jobs: readonly number[],
    tests: Record<'running' | 'starting' | 'holds', (slot: number) => boolean>,
    keyConcurrency = 0
  ): void {
    assert(this.#runningMax === (keyConcurrency || Infinity), 'the keys have the limit of their tube')
    const byKey = Map.groupBy(jobs, slot => this.of(slot))
    for (const key of [this.#keyless, ...this.#byName.values()]) {
      const own = byKey.get(key) ?? []
      assert(key === this.#keyless || key.jobs === own.length, 'a key counts its jobs')
      assert(!this.#isUnused(key) || key.timer !== undefined, 'a key without jobs lasts only until its timer')
      assert(key.running === own.filter(tests.running).length, 'a key counts its running jobs')
      assert(key.starting === own.filter(tests.starting).length, 'a key counts its uncommitted reservations')
      assert(key.holds === own.filter(tests.holds).length, 'a key counts the jobs that hold it')
    }
  }
}
