/** Tracks the open connections with a client certificate, and closes each when its certificate stops being valid. */
import type { X509Certificate } from 'node:crypto'
import type { Socket } from 'node:net'
import type { Scheduler } from '../../runtime/actors/scheduler.ts'
import type { ClientTrust } from './client-trust.ts'

/** The most certificates checked per event loop turn. Verifying thousands of signatures would stall the thread. */
const checksPerTurn = 8
/** A certificate's expiry is rechecked at least this often, because timers do not follow changes of the wall clock. */
const waitMsMax = 3_600_000

interface Certified {
  readonly socket: Socket
  readonly chain: readonly X509Certificate[]
  /** Closes the connection. */
  readonly refuse: (code: string) => void
  cancelTimer?: () => void
}

export class CertifiedSockets {
  readonly #scheduler: Scheduler
  readonly #trust: () => ClientTrust
  readonly #open = new Set<Certified>()
  readonly #due = new Set<Certified>()

  constructor (scheduler: Scheduler, trust: () => ClientTrust) {
    this.#scheduler = scheduler
    this.#trust = trust
  }

  /** Starts watching a connection. @returns the reason if its chain is already invalid; the caller must close it */
  add (connection: Certified): string | undefined {
    this.#open.add(connection)
    connection.socket.once('close', () => {
      connection.cancelTimer?.()
      this.#open.delete(connection)
    })
    return this.#check(connection)
  }

  checkAll (): void {
    for (const connection of this.#open) this.#enqueue(connection)
  }

  #enqueue (connection: Certified): void {
    if (this.#due.size === 0) this.#scheduler.afterTurn(this.#checkSome)
    this.#due.add(connection)
  }

  readonly #checkSome = (): void => {
    for (const connection of this.#due.values().take(checksPerTurn)) {
      this.#due.delete(connection)
      const code = connection.socket.destroyed ? undefined : this.#check(connection)
      if (code !== undefined) connection.refuse(code)
    }
    if (this.#due.size > 0) this.#scheduler.afterTurn(this.#checkSome)
  }

  #check (connection: Certified): string | undefined {
    connection.cancelTimer?.()
    const nowMs = this.#scheduler.clock.wallMs()
    const result = this.#trust().check(connection.chain, nowMs)
    if (typeof result === 'string') return result
    connection.cancelTimer = this.#scheduler.later(Math.min(result - nowMs, waitMsMax), () => this.#enqueue(connection))
    return undefined
  }
}
