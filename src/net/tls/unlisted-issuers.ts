/**
 * Warns of intermediate CAs that have no revocation list although such lists are in use. If `ca.pem` has only their
 * root, the broker learns of these CAs only from the certificates that clients present.
 */
import type { X509Certificate } from 'node:crypto'
import type { Clock } from '../../base/clock.ts'
import type { Logger } from '../../base/logging/logger.ts'
import type { ClientTrust } from './client-trust.ts'

const issuersMax = 10

export class UnlistedIssuers {
  readonly #trust: () => ClientTrust
  readonly #clock: Clock
  readonly #logger: Logger
  /** The latest client chain from each such issuer, by name. It is kept to check if the warning still applies. */
  readonly #chains = new Map<string, readonly X509Certificate[]>()

  constructor (trust: () => ClientTrust, clock: Clock, logger: Logger) {
    this.#trust = trust
    this.#clock = clock
    this.#logger = logger
  }

  admitted (chain: readonly X509Certificate[]): void {
    const name = this.#trust().unlistedIssuerOf(chain[0]!)
    if (name === undefined) return
    if (!this.#chains.has(name)) {
      if (this.#chains.size === issuersMax) return
      this.#logger.warn({}, warningOf(name))
    }
    this.#chains.set(name, chain)
  }

  /** Returns a warning for each issuer that is still trusted and has no revocation list, and forgets the others. */
  warnings (): string[] {
    for (const [name, chain] of this.#chains) {
      const isValid = typeof this.#trust().check(chain, this.#clock.wallMs()) === 'number'
      if (!isValid || this.#trust().unlistedIssuerOf(chain[0]!) === undefined) this.#chains.delete(name)
    }
    return Array.from(this.#chains.keys(), warningOf)
  }
}

const warningOf = (name: string): string =>
  `a client has logged in through the intermediate "${name}", which has no revocation list, so all its certificates ` +
  'are accepted; add its list, or replace its root in ca.pem with the CAs that may issue client certificates'
