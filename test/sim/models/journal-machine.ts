/**
 * The machine of the journal walk: one disk, and threads whose disk operations complete one at a time, in a drawn
 * order. Everything that a completion causes has happened before the next one, so a fault can strike between any two.
 */
import type { Clock } from '../../../src/base/clock.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { ThreadJournals } from '../../../src/storage/log/journal/thread-journals.ts'
import { FaultyDisk } from '../../storage/disk/faulty-disk.ts'
import { settlePromises } from '../microtasks.ts'
import type { Draws } from './draws.ts'

export const dataDir = '/d'

export interface Thread {
  readonly index: number
  readonly journals: ThreadJournals
  isDead: boolean
}

export class JournalMachine {
  disk: FaultyDisk
  threads: Thread[] = []
  boot = 1
  /** The number of next syncs, and of next operations of any kind, that fail. */
  failingSyncs = 0
  failingOperations = 0
  journaledGroups = 0
  readonly clock: Clock
  readonly #draws: Draws
  readonly #random
  #run = 0
  #nowMs = 0
  #pending: Array<{ readonly atMs: number, readonly thread: Thread | undefined, readonly work: () => void }> = []
  #running: Thread | undefined

  constructor (seed: number, draws: Draws) {
    this.#draws = draws
    this.#random = seededRandom(seed + 1e6)
    // On a slow machine, plain writes move to the pool.
    const writeMs = draws.pick([0, 0, 0, 20])
    let readings = 0
    this.clock = { monotonicMs: () => ++readings * writeMs, wallMs: () => 1000 }
    this.disk = this.#adopt(new FaultyDisk({
      random: this.#random,
      delayMs: operation => draws.below(operation === 'sync' ? 12 : 3),
      schedule: (delayMs, work) => {
        const thread = this.#running
        if (thread?.isDead !== true) this.#pending.push({ atMs: this.#nowMs + delayMs, thread, work })
      }
    }))
  }

  /** Runs `work` and its promises on a thread, or on the main thread. */
  on (thread: Thread | undefined, work: () => unknown): void {
    this.#running = thread
    work()
    settlePromises()
  }

  /** Completes the next disk operation. @returns false if none is in flight */
  step (): boolean {
    if (this.#pending.length === 0) return false
    const next = this.#pending.reduce((first, other) => other.atMs < first.atMs ? other : first)
    this.#pending.splice(this.#pending.indexOf(next), 1)
    this.#nowMs = next.atMs
    this.on(next.thread, next.work)
    return true
  }

  /** Starts a process, with any number of threads. */
  start (): void {
    this.#run++
    this.threads = Array.from({ length: this.#draws.pick([1, 1, 2]) }, (_, index) => this.#startThread(index))
  }

  /** Ends the process by a kill or a power loss. */
  end (losesPower: boolean): void {
    for (const thread of this.threads) thread.isDead = true
    this.#pending = []
    if (losesPower) this.boot++
    this.disk = this.#adopt(losesPower ? this.disk.crash() : this.disk.kill())
  }

  /** Terminates a thread. Its successor starts once the operations that were in flight have completed. */
  replace (thread: Thread): void {
    thread.isDead = true
    const last = this.#pending.filter(operation => operation.thread === thread)
    this.#pending = this.#pending.filter(operation => operation.thread !== thread)
    for (const { work } of last) this.on(thread, work)
    this.threads[thread.index] = this.#startThread(thread.index)
  }

  #startThread (index: number): Thread {
    const journals = new ThreadJournals({
      disk: this.disk,
      dataDir,
      run: this.#run,
      thread: index,
      threads: 1,
      burstFactor: 3,
      random: this.#random,
      onRecord: groups => {
        this.journaledGroups += groups
      },
      onFailure: () => {}
    })
    return { index, journals, isDead: false }
  }

  #adopt (disk: FaultyDisk): FaultyDisk {
    const inFlight = disk.inFlight.bind(disk)
    disk.inFlight = write => this.#running?.isDead === true ? () => {} : inFlight(write)
    disk.fault = operation => {
      if (this.failingSyncs > 0 && operation.startsWith('sync')) this.failingSyncs--
      else if (this.failingOperations > 0) this.failingOperations--
      else return undefined
      return 'EIO'
    }
    return disk
  }
}
