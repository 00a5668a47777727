/** The tokens of recent claims in the brokers' form. Hashing a token again for each job is a tenth of a job's cost. */
import { createHash } from 'node:crypto'

const tokensMax = 1000

export interface BrokerToken {
  /** 53 bits of a hash, which makes collisions negligible. */
  readonly number: number
  /** The jobs whose reservations have been ended. The brokers cannot tell a second completion from a retry. */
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
