/**
 * Virtual time and everything that happens in it, one event after the other on one thread.
 *
 * ```
 *   queue -> event -> the broker's code runs -> promises settle -> its turn ends -> promises settle -> next event
 * ```
 * Nothing but the seed decides what happens: all chance comes from {@link World.random}, and whoever draws has a stream
 * of his own, so that one more draw here changes nothing there.
 */
import { type RandomSource, seededRandom } from '../../src/base/prng.ts'
import { Digest, hashOf } from './digest.ts'
import { EventQueue, Planned } from './event-queue.ts'
import type { Incarnation } from './incarnation.ts'
import { settlePromises } from './microtasks.ts'
import type { Trace } from './trace.ts'

/** What must never be was seen. */
export class Violation extends Error {
  override name = 'Violation'
  readonly invariant: string
  /** Microseconds. */
  readonly tick: number

  constructor (invariant: string, tick: number, message: string) {
    super(message)
    this.invariant = invariant
    this.tick = tick
  }
}

/** A seed that needs more than this does not end. */
const eventsMax = 20_000_000
/** A broker's actors check their state after so many of its events. `CHECK_EVERY=1` finds the event that breaks it. */
const eventsPerCheck = Number(process.env.CHECK_EVERY ?? 50)

export class World {
  readonly seed: number
  /** Microseconds since the beginning. */
  now = 0
  events = 0
  /** The run that the present event happens to. */
  incarnation: Incarnation | undefined
  readonly digest = new Digest()
  readonly #queue = new EventQueue()
  readonly trace: Trace | undefined
  /** What waits for paused runs. */
  readonly #held = new Map<Incarnation, Planned[]>()
  /** How often each note was made, by broker. */
  readonly #notes = new Map<string, number[]>()
  #order = 0
  #violation: Violation | undefined

  constructor (seed: number, trace?: Trace) {
    this.seed = seed
    this.trace = trace
  }

  /** Milliseconds since the beginning. */
  get nowMs (): number {
    return this.now / 1000
  }

  /** A stream of numbers of one's own. */
  random (name: string): RandomSource {
    return seededRandom((Math.imul(this.seed, 0x9e3779b1) ^ hashOf(name)) | 0)
  }

  /** Plans `work` for `delayMs` from now; a delay that is no whole number of microseconds is made longer. */
  plan (delayMs: number, name: string, incarnation: Incarnation | undefined, work: () => void): Planned {
    const event = new Planned(this.now + Math.ceil(delayMs * 1000), this.#order++, name, incarnation, work)
    this.#queue.push(event)
    return event
  }

  /**
   * The first violation is the one that counts. The run ends with the present event, which may be deep in the broker's
   * code.
   */
  violate (invariant: string, message: string): void {
    this.#violation ??= new Violation(invariant, this.now, message)
  }

  get violation (): Violation | undefined {
    return this.#violation
  }

  /** For the trace and the digest: something that is no event by itself. */
  note (name: string, broker: number, detail: () => string): void {
    this.digest.addText(name)
    this.digest.add(broker)
    let counts = this.#notes.get(name)
    if (counts === undefined) this.#notes.set(name, counts = [])
    counts[broker] = (counts[broker] ?? 0) + 1
    this.trace?.line(this.now, broker, `* ${name}`, detail())
  }

  /** Returns how often a note was made about a broker so far. */
  noted (name: string, broker: number): number {
    return this.#notes.get(name)?.[broker] ?? 0
  }

  /** For the trace alone. */
  tell (name: string, broker: number, detail: () => string): void {
    this.trace?.line(this.now, broker, `* ${name}`, detail())
  }

  /**
   * Lets the present broker compute for a while. Its clock advances, what it sends leaves later, and its other events
   * wait. The world's time returns to that of the event afterwards, since the other brokers work in parallel.
   */
  spend (ms: number): void {
    if (this.incarnation !== undefined) this.now += Math.ceil(ms * 1000)
  }

  /** A run that was paused goes on: what it missed happens to it now, in the order of its times. */
  goOn (incarnation: Incarnation): void {
    incarnation.paused = false
    const held = this.#held.get(incarnation) ?? []
    this.#held.delete(incarnation)
    for (const { name, work } of held) if (work !== undefined) this.plan(0, name, incarnation, work)
  }

  /**
   * Lets time pass until `endMs`, or until `until` holds.
   * @throws Violation
   */
  run (endMs: number, until: () => boolean = () => false): void {
    const end = Math.round(endMs * 1000)
    this.#check()
    while (this.#queue.next <= end) {
      this.#step(this.#queue.pop()!)
      this.#check()
      if (until()) return
    }
    this.now = Math.max(this.now, end)
  }

  /**
   * Lets time pass until `holds` does, which must be within `withinMs`.
   * @throws Violation
   */
  await (what: string, withinMs: number, holds: () => boolean): void {
    let hasHeld = holds()
    if (!hasHeld) this.run(this.nowMs + withinMs, () => (hasHeld = holds()))
    if (!hasHeld) this.violate('Liveness', `the run waited ${withinMs} ms in vain until ${what}`)
    this.#check()
  }

  /** Begins asynchronous work in an event of its own. If the work fails, so does the run. */
  spawn (work: () => Promise<unknown>): void {
    this.plan(0, 'spawn', undefined, () => {
      work().catch((error: Error) => this.violate('NoUncaughtError', error.stack ?? String(error)))
    })
  }

  /**
   * Begins asynchronous work, and lets time pass until it is done.
   * @throws Violation
   */
  complete<T> (what: string, withinMs: number, work: () => Promise<T>): T {
    const results: T[] = []
    this.spawn(async () => {
      results.push(await work())
    })
    this.await(what, withinMs, () => results.length > 0)
    return results[0]!
  }

  #step (event: Planned): void {
    const { incarnation, work } = event
    if (work === undefined) return
    if (incarnation !== undefined) {
      if (!incarnation.alive) return
      if (incarnation.paused) return this.#hold(incarnation, event)
      if (incarnation.backlog !== undefined) {
        incarnation.backlog.push(event)
        return
      }
    }
    this.now = event.at
    if (++this.events > eventsMax) throw new Error(`more than ${eventsMax} events`)
    this.digest.add(event.at)
    this.digest.addText(event.name)
    this.digest.add(incarnation === undefined ? 0 : incarnation.broker)
    this.incarnation = incarnation
    work()
    settlePromises()
    if (incarnation !== undefined && incarnation.hasTurns) incarnation.endTurns(settlePromises)
    if (incarnation !== undefined && this.now > event.at) {
      this.#keepBusy(incarnation)
      this.now = event.at
    }
    this.trace?.event(event)
    if (incarnation?.alive === true && ++incarnation.events % eventsPerCheck === 0) this.#checkActors(incarnation)
  }

  #checkActors (incarnation: Incarnation): void {
    try {
      for (const system of incarnation.systems) system.checkInvariants()
    } catch (error) {
      this.violate('StateIsConsistent', `broker ${incarnation.broker}: ${(error as Error).stack}`)
    }
  }

  /** As in Node.js, everything that arrives while the thread computes is handled in one turn afterwards. */
  #keepBusy (incarnation: Incarnation): void {
    const backlog: Planned[] = incarnation.backlog = []
    this.plan(0, 'thread-free', undefined, () => {
      incarnation.backlog = undefined
    })
    this.plan(0, 'backlog', incarnation, () => {
      for (const event of backlog) {
        if (incarnation.alive) event.work?.()
        settlePromises()
      }
    })
  }

  #hold (incarnation: Incarnation, event: Planned): void {
    const held = this.#held.get(incarnation)
    if (held === undefined) this.#held.set(incarnation, [event])
    else held.push(event)
  }

  #check (): void {
    if (this.#violation !== undefined) throw this.#violation
  }
}
