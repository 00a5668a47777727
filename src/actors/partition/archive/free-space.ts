/** Watches the free space of a tiered partition's disk. A full disk could not append the entry that frees it. */
import type { Log } from '../../../storage/log/log.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import type { ArchiveDone } from './job-slot.ts'

export const archiveSpaceLimits = { floorBytes: 256 << 20 } // lower in simulations
const intervalMs = 900

export class FreeSpace {
  isShort = false
  readonly #log: Log
  readonly #onShort: ArchiveDone['resume']
  /** It is Infinity while a measurement is in flight. */
  #dueAt = -Infinity
  #appendedBytes = 0
  #hasTimer = false

  /** @param onShort  is called about once a second while space is short */
  constructor (log: Log, onShort: ArchiveDone['resume']) {
    this.#log = log
    this.#onShort = onShort
  }

  /** Whether so much was appended that the next measurement must not wait for its time. */
  get isOutdated (): boolean {
    return this.#appendedBytes > archiveSpaceLimits.floorBytes / 16 && this.#dueAt !== Infinity
  }

  took (bytes: number): void {
    this.#appendedBytes += bytes
  }

  check (out: Outbox, now: number): void {
    if (now < this.#dueAt && !this.isOutdated) return
    this.#dueAt = Infinity
    this.#appendedBytes = 0
    out.effect({
      run: post => {
        this.#log.freeBytes().catch(() => Infinity).then(bytes =>
          post<ArchiveDone>({ kind: 'archive-done', resume: (out, now) => this.#measured(bytes, out, now) })
        )
      }
    })
  }

  #measured (freeBytes: number, out: Outbox, now: number): void {
    this.#dueAt = now + intervalMs
    this.isShort = freeBytes < archiveSpaceLimits.floorBytes
    if (!this.isShort || this.#hasTimer) return
    // Writes may stop now, so only a timer leads to the next measurement.
    this.#hasTimer = true
    const resume: ArchiveDone['resume'] = (out, now) => {
      this.#hasTimer = false
      if (this.#dueAt !== Infinity) this.#dueAt = now
      this.#onShort(out, now)
    }
    out.timer<ArchiveDone>(intervalMs, { kind: 'archive-done', resume })
  }
}
