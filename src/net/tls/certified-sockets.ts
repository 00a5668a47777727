/** The open connections with a client certificate. One is closed only when its certificate stops being valid. */
import type { X509Certificate } from 'node:crypto'
import type { Socket } from 'node:net'
import type { Scheduler } from '../../runtime/actors/scheduler.ts'
import type { ClientTrust } from './client-trust.ts'

/** A check verifies signatures, so thousands of them at once would silence the thread. */
const checksPerTurn = 8
/** Timers do not follow the wall clock when it is set. */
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

  /** @returns the reason why the chain is invalid already; the connection is then left to the caller */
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
