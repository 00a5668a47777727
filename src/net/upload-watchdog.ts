/**
 * Fits a pool of clients' requests to the broker's memory, and keeps slow uploads from blocking it.
 *
 * A socket reads straight into its buffer, so the pool cannot take a buffer back. While others wait, a buffer that has
 * been out for a second is therefore set aside: it counts against a separate allowance, and the pool lends another.
 * Once that allowance is used up, an upload that has stalled loses its connection.
 */
import type { MemoryBudget } from '../runtime/memory-budget.ts'
import type { ClientSockets } from './client-socket.ts'
import type { FramePool, PoolWatchdog, Upload } from './frame-pool.ts'

/** Time is counted in checks, so that a pause of this thread is not held against its clients. */
const checkMs = 500
export const asideChecks = 2
/** An upload has stalled if it has not advanced by `advanceBytes` in this many checks. */
export const stallChecks = 4
/** Requests that are pipelined behind long polls or a quota could keep their buffer for hours. */
export const pipelineChecks = 20
const advanceBytes = 16 * 1024
/** The most that a thread sets aside. All threads together get at most a sixteenth of the memory limit. */
const asideBytesMax = 256 * 2 ** 20
/** New memory shows in the measurement within this time. */
const measuredMs = 150

interface Loan {
  readonly pool: FramePool
  readonly upload: Upload
  checks: number
  quietChecks: number
  arrivedBytes: number
}

export class UploadWatchdog implements PoolWatchdog {
  readonly #pool: FramePool
  readonly #memory: MemoryBudget
  readonly #timers: Pick<ClientSockets, 'later'>
  readonly #loans = new Map<Uint8Array, Loan>()
  readonly #aside = new Map<Uint8Array, Loan>()
  readonly #registrations: Array<() => void>
  #asideBytes = 0
  #cancelCheck: (() => void) | undefined

  constructor (pool: FramePool, memory: MemoryBudget, timers: Pick<ClientSockets, 'later'>) {
    this.#pool = pool
    this.#memory = memory
    this.#timers = timers
    pool.watchWith(this)
    this.#registrations = [
      memory.report('requests', () => pool.heldBytes + this.#asideBytes),
      memory.onPressure(() => {
        pool.dropIdle()
        // Stalled uploads that were set aside must go, even if nobody waits for the pool.
        if (this.#aside.size > 0) this.awaited()
      })
    ]
  }

  get isShort (): boolean {
    return this.#memory.isShort
  }

  get isOverloaded (): boolean {
    return this.#memory.isOverloaded
  }

  get threads (): number {
    return this.#memory.threads
  }

  allocateLarge (bytes: number): Uint8Array | undefined {
    this.#memory.measure()
    const { usableBytes } = this.#memory
    if (usableBytes >= 8 * bytes) return new Uint8Array(Buffer.allocUnsafeSlow(bytes).buffer)
    const fits = usableBytes >= 1.25 * bytes && !this.isOverloaded
    const allocation = fits ? this.#memory.tryAllocate(bytes, 'requests', this) : undefined
    if (allocation === undefined) return undefined
    // Filled pages show in the measurement, so the allocation need not last as long as a slow upload.
    this.#timers.later(measuredMs, () => allocation.release())
    return new Uint8Array(bytes).fill(1)
  }

  lent (buffer: Uint8Array, pool: FramePool, upload: Upload): void {
    this.#loans.set(buffer, { pool, upload, checks: 0, quietChecks: 0, arrivedBytes: 0 })
  }

  returned (buffer: Uint8Array): boolean {
    if (this.#loans.delete(buffer) || !this.#aside.delete(buffer)) return true
    this.#asideBytes -= buffer.length
    return false
  }

  awaited (): void {
    this.#cancelCheck ??= this.#timers.later(checkMs, () => this.#check())
  }

  close (): void {
    this.#cancelCheck?.()
    for (const end of this.#registrations) end()
  }

  #check (): void {
    const allowedBytes = this.isShort ? 0 : Math.min(asideBytesMax, this.#memory.threadShareBytes / 16)
    const stalled: Upload[] = []
    let hasQuiet = false
    for (const [buffer, loan] of this.#aside) {
      noteProgress(buffer, loan)
      if (allowedBytes === 0 && loan.quietChecks >= stallChecks) stalled.push(loan.upload)
    }
    for (const [buffer, loan] of this.#loans) {
      noteProgress(buffer, loan)
      if (++loan.checks < asideChecks || !loan.pool.isAwaited) continue
      if (this.#asideBytes + buffer.length > allowedBytes) {
        const isStuck = loan.checks >= pipelineChecks && loan.upload.isPipelined === true
        if (loan.quietChecks < stallChecks && !isStuck) continue
        stalled.push(loan.upload)
      }
      hasQuiet ||= loan.quietChecks > 0
      this.#loans.delete(buffer)
      this.#aside.set(buffer, loan)
      this.#asideBytes += buffer.length
      loan.pool.writeOff(buffer.length)
    }
    for (const upload of stalled) {
      const cause = upload.isPipelined === true ? 'sent requests too far ahead' : 'stalled within a request'
      upload.evict(`the client ${cause} while others waited for its memory`)
    }
    if (this.isOverloaded) this.#pool.shed()
    this.#cancelCheck = undefined
    if (this.#pool.serveAll(hasQuiet || stalled.length > 0)) this.awaited()
  }
}

function noteProgress (buffer: Uint8Array, loan: Loan): void {
  const arrivedBytes = loan.upload.arrivedIn(buffer)
  if (arrivedBytes !== undefined && arrivedBytes < loan.arrivedBytes + advanceBytes) loan.quietChecks++
  else [loan.arrivedBytes, loan.quietChecks] = [arrivedBytes ?? 0, 0]
}
