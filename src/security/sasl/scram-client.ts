/**
 * The client's side of SCRAM (RFC 5802 and 7677).
 *
 * ```
 *  client  n,,n=USER,r=NONCE
 *  server  r=NONCE+MORE,s=SALT,i=ITERATIONS
 *  client  c=biws,r=NONCE+MORE,p=PROOF
 *  server  v=SIGNATURE
 * ```
 */
import { SaslError, type ScramMechanism } from './mechanisms.ts'
import { base64Of, bytesOf, escapeName, fromBase64, plainHeader, textOf } from './message-text.ts'
import {
  clientKeyOf,
  hmac,
  isSameKey,
  iterationsMax,
  iterationsMin,
  randomNonce,
  saltPassword,
  verifierOf,
  xor
} from './scram-keys.ts'

/** A password that caches its last salted hash, so that a client runs the slow PBKDF2 once for all connections. */
export class ScramPassword {
  readonly mechanism: ScramMechanism
  readonly #password: string
  #last: { readonly key: string, readonly salted: Promise<Uint8Array> } | undefined

  constructor (mechanism: ScramMechanism, password: string) {
    this.mechanism = mechanism
    this.#password = password
  }

  async salted (salt: Uint8Array, iterations: number): Promise<Uint8Array> {
    const key = `${iterations}:${base64Of(salt)}`
    if (this.#last?.key !== key) {
      this.#last = { key, salted: saltPassword(this.mechanism, this.#password, { salt, iterations }) }
    }
    return await this.#last.salted
  }
}

/** One login. The caller sends {@link first} and {@link final}, and passes the last response to {@link verify}. */
export class ScramClient {
  readonly #password: ScramPassword
  readonly #nonce: string
  readonly #firstBare: string
  #signature: Uint8Array | undefined

  constructor (user: string, password: ScramPassword, nonce = randomNonce()) {
    this.#password = password
    this.#nonce = nonce
    this.#firstBare = `n=${escapeName(user)},r=${nonce}`
  }

  first (): Uint8Array {
    return bytesOf(plainHeader + this.#firstBare)
  }

  /** @throws SaslError  the challenge is malformed, or its iteration count is unsafely low or too slow to compute */
  async final (serverFirst: Uint8Array): Promise<Uint8Array> {
    const challenge = textOf(serverFirst)
    const match = /^r=([^,]+),s=([^,]+),i=(\d+)(?:,|$)/.exec(challenge)
    if (match === null) throw new SaslError("the server's challenge is malformed")
    const nonce = match[1]!
    const salt = fromBase64(match[2]!)
    const iterations = Number(match[3])
    if (!nonce.startsWith(this.#nonce) || nonce === this.#nonce) {
      throw new SaslError("the server's nonce does not extend the client's")
    }
    if (iterations < iterationsMin || iterations > iterationsMax) {
      throw new SaslError(`the server asks for ${iterations} iterations, not ${iterationsMin} to ${iterationsMax}`)
    }
    const { mechanism } = this.#password
    const salted = await this.#password.salted(salt, iterations)
    const { storedKey, serverKey } = verifierOf(mechanism, salted, { salt, iterations })
    const unproven = `c=${btoa(plainHeader)},r=${nonce}`
    const transcript = `${this.#firstBare},${challenge},${unproven}`
    this.#signature = hmac(mechanism, serverKey, transcript)
    const proof = xor(clientKeyOf(mechanism, salted), hmac(mechanism, storedKey, transcript))
    return bytesOf(`${unproven},p=${base64Of(proof)}`)
  }

  /** @throws SaslError  the server has not proven that it holds the keys derived from the user's password */
  verify (serverFinal: Uint8Array): void {
    const signature = /^v=([^,]+)/.exec(textOf(serverFinal))?.[1]
    if (this.#signature === undefined || !isSameKey(fromBase64(signature ?? ''), this.#signature)) {
      throw new SaslError("the server's signature is wrong, so it does not know this user's password")
    }
  }
}
