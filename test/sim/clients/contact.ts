/**
 * The broker that a client asks when any would do. Like Kafka's Java client with a single connection, it changes only
 * when that connection ends or the metadata omits the broker. A random choice would hide a broker that misleads.
 */
import type { Server } from '../client-network.ts'

export class Contact {
  server: Server
  readonly #bootstrap: readonly Server[]
  #listed: readonly Server[]

  constructor (bootstrap: readonly Server[], first: Server) {
    this.#bootstrap = this.#listed = bootstrap
    this.server = first
  }

  /** Takes the brokers of a Metadata response. Clients ignore a response without any. */
  listed (hosts: readonly string[]): void {
    if (hosts.length === 0) return
    this.#listed = this.#bootstrap.filter(({ number }) => hosts.includes(`b${number}`))
    if (!this.#listed.includes(this.server)) this.lost(this.server)
  }

  lost (server: Server): void {
    if (server !== this.server) return
    const known = this.#listed.some(other => other !== server) ? this.#listed : this.#bootstrap
    this.server = known.find(({ number }) => number > server.number) ?? known[0]!
  }
}
