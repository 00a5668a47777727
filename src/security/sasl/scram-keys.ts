/**
 * The keys of SCRAM (RFC 5802, section 3). Passwords are used as UTF-8 without SASLprep, as in Kafka.
 *
 * ```
 *  password --PBKDF2--> salted password --+--> client key --hash--> stored key
 *                                         +--> server key
 * ```
 * The salted password is enough to log in, so a broker keeps only the last two keys: the verifier.
 */
import type * as Crypto from 'node:crypto'
import { promisify } from 'node:util'
import type { ScramMechanism } from './mechanisms.ts'
import { base64Of, bytesOf, fromBase64 } from './message-text.ts'

export interface ScramVerifier {
  readonly iterations: number
  readonly salt: Uint8Array
  readonly storedKey: Uint8Array
  readonly serverKey: Uint8Array
}

/** The range of PBKDF2 iteration counts that Kafka allows. The minimum is also the default. */
export const iterationsMin = 4096
export const iterationsMax = 16_384

/** The size of a mechanism's salted password, keys and proofs. */
export const keyBytes = { 'SCRAM-SHA-256': 32, 'SCRAM-SHA-512': 64 } as const
const digests = { 'SCRAM-SHA-256': 'sha256', 'SCRAM-SHA-512': 'sha512' } as const

/** Loads the module at its first use, because it costs each thread memory. */
const nodeCrypto = (): typeof Crypto => process.getBuiltinModule('node:crypto')

export function hmac (mechanism: ScramMechanism, key: Uint8Array, data: string | Uint8Array): Uint8Array {
  return new Uint8Array(nodeCrypto().createHmac(digests[mechanism], key).update(data).digest())
}

export function hash (mechanism: ScramMechanism, data: Uint8Array): Uint8Array {
  return new Uint8Array(nodeCrypto().createHash(digests[mechanism]).update(data).digest())
}

/** Compares in a time that does not depend on where the keys differ. */
export function isSameKey (a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && nodeCrypto().timingSafeEqual(a, b)
}

export const xor = (a: Uint8Array, b: Uint8Array): Uint8Array => a.map((byte, index) => byte ^ b[index]!)

export const randomKey = (): Uint8Array => new Uint8Array(nodeCrypto().randomBytes(32))

/** Returns a nonce of letters and digits, which every client can parse. */
export const randomNonce = (): string => nodeCrypto().randomBytes(16).toString('hex')

/**
 * Builds a salt from at least 17 random bytes, in the form that Kafka's tools use: 130 bits in base 36. An attacker
 * therefore cannot tell a real user's salt from the fake salt that the broker sends for an unknown user.
 */
export function saltFrom (random: Uint8Array): Uint8Array {
  const bits = BigInt.asUintN(130, BigInt(`0x${Buffer.from(random).toString('hex')}`))
  return new Uint8Array(bytesOf(bits.toString(36)))
}

export const randomSalt = (): Uint8Array => saltFrom(randomKey())

/** Runs PBKDF2 in libuv's pool. It takes 1 to 10 ms. */
export async function saltPassword (
  mechanism: ScramMechanism,
  password: string,
  { salt, iterations }: Pick<ScramVerifier, 'salt' | 'iterations'>
): Promise<Uint8Array> {
  const derive = promisify(nodeCrypto().pbkdf2)
  return new Uint8Array(await derive(password, salt, iterations, keyBytes[mechanism], digests[mechanism]))
}

export function clientKeyOf (mechanism: ScramMechanism, saltedPassword: Uint8Array): Uint8Array {
  return hmac(mechanism, saltedPassword, 'Client Key')
}

export function verifierOf (
  mechanism: ScramMechanism,
  saltedPassword: Uint8Array,
  { salt, iterations }: Pick<ScramVerifier, 'salt' | 'iterations'>
): ScramVerifier {
  return {
    iterations,
    salt: new Uint8Array(salt),
    storedKey: hash(mechanism, clientKeyOf(mechanism, saltedPassword)),
    serverKey: hmac(mechanism, saltedPassword, 'Server Key')
  }
}

/** Derives what a broker stores to check a password (the SCRAM verifier), using a new random salt. */
export async function makeVerifier (
  mechanism: ScramMechanism,
  password: string,
  iterations = iterationsMin
): Promise<ScramVerifier> {
  const salting = { salt: randomSalt(), iterations }
  return verifierOf(mechanism, await saltPassword(mechanism, password, salting), salting)
}

/** Returns a verifier in the form of RFC 5803: `SCRAM-SHA-256$iterations:salt$StoredKey:ServerKey`. */
export function formatVerifier (mechanism: ScramMechanism, verifier: ScramVerifier): string {
  const { iterations, salt, storedKey, serverKey } = verifier
  return `${mechanism}$${iterations}:${base64Of(salt)}$${base64Of(storedKey)}:${base64Of(serverKey)}`
}

/** Reads the form of {@link formatVerifier}. Returns undefined if the line is malformed or out of bounds. */
export function parseVerifier (line: string): { mechanism: ScramMechanism, verifier: ScramVerifier } | undefined {
  const match = /^(SCRAM-SHA-(?:256|512))\$(\d{1,5}):([\w+/]+=*)\$([\w+/]+=*):([\w+/]+=*)$/.exec(line.trim())
  if (match === null) return undefined
  const mechanism = match[1] as ScramMechanism
  const iterations = Number(match[2])
  const [salt, storedKey, serverKey] = match.slice(3).map(fromBase64) as [Uint8Array, Uint8Array, Uint8Array]
  const isValid = iterations >= iterationsMin && iterations <= iterationsMax &&
    storedKey.length === keyBytes[mechanism] && serverKey.length === keyBytes[mechanism]
  return isValid ? { mechanism, verifier: { iterations, salt, storedKey, serverKey } } : undefined
}
