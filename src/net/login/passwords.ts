/**
 * The one password store: the SCRAM verifiers of the users in the metadata, and of the administrator in the security
 * folder. A user that does not exist gets an invented verifier, so that it looks and costs the same as a real one.
 */
import { type ScramMechanism, scramMechanisms } from '../../security/sasl/mechanisms.ts'
import { bytesOf } from '../../security/sasl/message-text.ts'
import type { PlainCredentials } from '../../security/sasl/plain.ts'
import {
  hmac,
  isSameKey,
  iterationsMin,
  parseVerifier,
  randomKey,
  saltFrom,
  saltPassword,
  type ScramVerifier,
  verifierOf
} from '../../security/sasl/scram-keys.ts'
import { adminUser } from '../../security/caller.ts'
import type { SecurityFiles } from '../../security/security-files.ts'

export interface StoredUsers {
  credential(user: string, mechanism: ScramMechanism): ScramVerifier | undefined
  /** Returns the mechanism whose credential was set last. */
  newestMechanism(user: string): ScramMechanism | undefined
}

/** A password that PBKDF2 has confirmed. */
interface Confirmed {
  readonly mechanism: ScramMechanism
  readonly verifier: ScramVerifier
  /** A keyed hash, so that the password itself does not stay in memory. */
  readonly digest: Uint8Array
}

export class Passwords {
  readonly #users: StoredUsers
  readonly #files: SecurityFiles
  readonly #key = randomKey()
  /** Caches each existing user's last confirmed password, so that further logins skip PBKDF2. */
  readonly #confirmed = new Map<string, Confirmed>()

  constructor (users: StoredUsers, files: SecurityFiles) {
    this.#users = users
    this.#files = files
  }

  has (user: string, mechanism: ScramMechanism): boolean {
    return this.#stored(user, mechanism) !== undefined
  }

  /** Returns the user's verifier, or an invented one that no password matches. */
  verifier (user: string, mechanism: ScramMechanism): ScramVerifier {
    const invented = this.#invent(user, mechanism)
    return this.#stored(user, mechanism) ?? invented
  }

  /** Whether the verifier is the user's real one, and has not been replaced or deleted since it was looked up. */
  isInForce (user: string, mechanism: ScramMechanism, verifier: ScramVerifier): boolean {
    const stored = this.#stored(user, mechanism)
    return stored !== undefined && isSameKey(stored.storedKey, verifier.storedKey)
  }

  /** Whether {@link check} has accepted this password before, and still would. */
  isConfirmed ({ user, password }: PlainCredentials): boolean {
    const digest = this.#digest(password)
    const confirmed = this.#confirmed.get(user)
    return confirmed !== undefined && isSameKey(confirmed.digest, digest) &&
      this.#isNewest(user, confirmed.mechanism, confirmed.verifier)
  }

  /**
   * Accepts only the user's newest password. It tries every SCRAM mechanism before it fails, so that a failed login
   * takes equally long for all users.
   */
  async check (credentials: PlainCredentials): Promise<boolean> {
    // Try the cache first, so that many clients of one user that connect at once need only one slow password hash.
    if (this.isConfirmed(credentials)) return true
    const { user, password } = credentials
    for (const mechanism of scramMechanisms) {
      const verifier = this.verifier(user, mechanism)
      const derived = verifierOf(mechanism, await saltPassword(mechanism, password, verifier), verifier)
      if (!this.#isNewest(user, mechanism, derived)) continue
      this.#confirmed.set(user, { mechanism, verifier, digest: this.#digest(password) })
      return true
    }
    return false
  }

  /** Frees what is remembered of a user that was changed or deleted. */
  forget (user: string): void {
    this.#confirmed.delete(user)
  }

  /**
   * Whether `verifier` belongs to the user's most recently set password. Kafka's tools set a password for one SCRAM
   * mechanism at a time, so the other mechanism may still have an old one.
   */
  #isNewest (user: string, mechanism: ScramMechanism, verifier: ScramVerifier): boolean {
    return this.isInForce(user, mechanism, verifier) &&
      (user === adminUser || this.#users.newestMechanism(user) === mechanism)
  }

  #stored (user: string, mechanism: ScramMechanism): ScramVerifier | undefined {
    if (user !== adminUser) return this.#users.credential(user, mechanism)
    return this.#files.current.adminVerifiers?.map(parseVerifier).find(one => one?.mechanism === mechanism)?.verifier
  }

  /**
   * Fakes a verifier for an unknown user. A real salt is the same on all brokers and after a restart, so the fake salt
   * is derived from a secret and the user name.
   */
  #invent (user: string, mechanism: ScramMechanism): ScramVerifier {
    const { clusterSecrets, tls } = this.#files.current
    const secret = clusterSecrets?.[0] ?? (tls === undefined ? this.#key : bytesOf(tls.key))
    const salt = saltFrom(hmac(mechanism, secret, `salt of an unknown user\0${user}`))
    const unguessable = hmac(mechanism, this.#key, salt)
    return { iterations: iterationsMin, salt, storedKey: unguessable, serverKey: unguessable }
  }

  #digest (password: string): Uint8Array {
    return hmac('SCRAM-SHA-256', this.#key, password)
  }
}
