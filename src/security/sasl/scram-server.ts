/** The server's side of SCRAM (RFC 5802 and 7677). scram-client.ts shows the four messages. */
import { SaslError, type ScramMechanism } from './mechanisms.ts'
import { base64Of, bytesOf, fromBase64, plainHeader, readHeader, textOf, unescapeName } from './message-text.ts'
import { hash, hmac, isSameKey, keyBytes, randomNonce, type ScramVerifier, xor } from './scram-keys.ts'

/** Limits the client's first message to a small size, because the server keeps it in memory throughout the login. */
const messageBytesMax = 4096

/** The server's state for one SCRAM login. It is created from the client's first message. */
export class ScramServer {
  readonly user: string
  readonly #mechanism: ScramMechanism
  readonly #header: string
  readonly #firstBare: string
  readonly #clientNonce: string
  readonly #nonce: string

  /** @throws SaslError  the message is malformed, or the client asks to act as another user */
  constructor (mechanism: ScramMechanism, clientFirst: Uint8Array, serverNonce = randomNonce()) {
    if (clientFirst.length > messageBytesMax) throw new SaslError('the first SCRAM message is too long')
    const message = textOf(clientFirst)
    const header = readHeader(message)
    this.#firstBare = message.slice(header.text.length)
    const match = /^n=([^,\0]+),r=([\x21-\x2b\x2d-\x7e]+)(?:,|$)/.exec(this.#firstBare)
    if (match === null) throw new SaslError('the first SCRAM message is malformed')
    this.user = unescapeName(match[1]!)
    if (header.actsAs !== '' && header.actsAs !== this.user) throw new SaslError('a user cannot act as another')
    this.#mechanism = mechanism
    this.#header = header.text
    this.#clientNonce = match[2]!
    this.#nonce = this.#clientNonce + serverNonce
  }

  challenge (verifier: ScramVerifier): Uint8Array {
    return bytesOf(this.#challenge(verifier))
  }

  /**
   * Checks the client's proof of the password against `verifier`, which must be the one given to {@link challenge}.
   * @returns the server's final message, or undefined if the password is wrong
   * @throws SaslError  the message is malformed or belongs to another login
   */
  finish (clientFinal: Uint8Array, verifier: ScramVerifier): Uint8Array | undefined {
    const mechanism = this.#mechanism
    if (clientFinal.length > 3 * messageBytesMax) throw new SaslError('the final SCRAM message is too long')
    const match = /^(c=([^,]+),r=([^,]+)(?:,[^,]+)*),p=([^,]+)$/.exec(textOf(clientFinal))
    if (match === null) throw new SaslError('the final SCRAM message is malformed')
    const [unproven, binding, nonce, proofText] = match.slice(1) as [string, string, string, string]
    // SCRAM requires the `c=` attribute to repeat the header of the client's first message. Kafka never checks that, so
    // for compatibility the default header is accepted too.
    if (binding !== base64Of(bytesOf(this.#header)) && binding !== btoa(plainHeader)) {
      throw new SaslError('the final SCRAM message repeats another header')
    }
    // librdkafka before 2.6.1 sends its own nonce twice.
    if (nonce !== this.#nonce && nonce !== this.#clientNonce + this.#nonce) {
      throw new SaslError('the final SCRAM message has another nonce')
    }
    const proof = fromBase64(proofText)
    if (proof.length !== keyBytes[mechanism]) throw new SaslError('the SCRAM proof has the wrong length')
    const transcript = `${this.#firstBare},${this.#challenge(verifier)},${unproven}`
    const clientKey = xor(proof, hmac(mechanism, verifier.storedKey, transcript))
    if (!isSameKey(hash(mechanism, clientKey), verifier.storedKey)) return undefined
    return bytesOf(`v=${base64Of(hmac(mechanism, verifier.serverKey, transcript))}`)
  }

  #challenge ({ salt, iterations }: ScramVerifier): string {
    return `r=${this.#nonce},s=${base64Of(salt)},i=${iterations}`
  }
}
