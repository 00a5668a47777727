/** Hashes reservation tokens to the numbers that brokers use. A cache saves about a tenth of each job's cost. */
import { hash } from 'node:crypto'

const tokensMax = 1000

export interface BrokerToken {
  /** The number sent to brokers in place of the token string: 53 bits of its hash, so collisions are negligible. */
  readonly number: number
  /**
   * The ids of the jobs that were finished with this token. The client itself must reject an attempt to finish one
   * again, because the brokers would mistake that request for a retry.
   */
  readonly ended: Set<number>
}

export class BrokerTokens {
  readonly #tokens = new Map<string, BrokerToken>()

  /** Returns the token for a new claim. */
  begin (text: string): BrokerToken {
    // Hexadecimal text is much cheaper to create than a buffer.
    const hex = hash('sha256', text)
    const number = (parseInt(hex.slice(0, 8), 16) * 2 ** 21 + (parseInt(hex.slice(8, 16), 16) >>> 11)) || 1
    const token = { number, ended: new Set<number>() }
    if (this.#tokens.size === tokensMax) this.#tokens.clear()
    this.#tokens.set(text, token)
    return token
  }

  of (text: string): BrokerToken {
    return this.#tokens.get(text) ?? this.begin(text)
  }
}
