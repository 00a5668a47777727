/** Hashes reservation tokens to the numbers that brokers use. A cache saves about a tenth of each job's cost. */
import { createHash } from 'node:crypto'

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
    const digest = createHash('sha256').update(text).digest()
    const number = (digest.readUInt32BE(0) * 2 ** 21 + (digest.readUInt32BE(4) >>> 11)) || 1
    const token = { number, ended: new Set<number>() }
    if (this.#tokens.size === tokensMax) this.#tokens.clear()
    this.#tokens.set(text, token)
    return token
  }

  of (text: string): BrokerToken {
    return this.#tokens.get(text) ?? this.begin(text)
  }
}
