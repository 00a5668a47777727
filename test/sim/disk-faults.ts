/** What a broker's disk does to it, now and then: slow operations, syncs that fail, no room. */
import type { RandomSource } from '../../src/base/prng.ts'
import type { DiskOperation } from '../storage/disk/faulty-disk.ts'
import type { World } from './world.ts'

export class DiskFaults {
  readonly #world: World
  readonly #broker: number
  readonly #random: RandomSource
  readonly #diskMs: number
  /** 1: as fast as it is. */
  slowness = 1
  /** Each sync takes this much longer. */
  stallMs = 0
  /** Each operation of any kind takes this much longer. */
  hangMs = 0
  /** Chance that a sync fails. */
  syncFails = 0
  /** Chance that a write fails. */
  writeFails = 0
  /** Chance that an operation that is none of the above fails. */
  othersFail = 0
  /** When the last operation ends that a fault has delayed, which can be seconds after the fault. */
  delayedUntilMs = -Infinity

  /** @param diskMs  what an operation takes, about; a sync several times as long */
  constructor (world: World, broker: number, diskMs: number) {
    this.#world = world
    this.#broker = broker
    this.#random = world.random(`disk-faults-${broker}`)
    this.#diskMs = diskMs
  }

  delayMs (operation: DiskOperation, path: string): number {
    const ms = this.#diskMs * (operation === 'sync' || operation === 'sync-folder' ? 5 : 1)
    const stallMs = this.hangMs + (operation === 'sync' ? this.stallMs : 0)
    if (stallMs > 0) this.#world.note('disk-stalled', this.#broker, () => path)
    const delayMs = ms * (0.5 + this.#random.next()) * this.slowness + stallMs
    if (this.slowness > 1 || stallMs > 0) {
      this.delayedUntilMs = Math.max(this.delayedUntilMs, this.#world.nowMs + delayMs)
    }
    return delayMs
  }

  fault (operation: DiskOperation, path: string): string | undefined {
    const likely = operation === 'sync'
      ? this.syncFails
      : this.othersFail + (operation === 'write' ? this.writeFails : 0)
    if (likely === 0 || this.#random.next() >= likely) return undefined
    this.#world.note(operation === 'sync' ? 'sync-failed' : 'io-failed', this.#broker, () => `${operation} ${path}`)
    return 'EIO'
  }
}
