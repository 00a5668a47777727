/**
 * The certificates, keys and secrets that a broker reloads while it runs. The main thread reads and checks them, and
 * each reactor thread keeps a copy.
 */
import { isDeepStrictEqual } from 'node:util'

/** Describes a certificate or a revocation list. */
export interface CertificateSummary {
  /** The name of the file, such as `cert.pem`. */
  readonly file: string
  readonly subject: string
  /** The serial number, in the hexadecimal format of `openssl x509 -serial`. Empty for a revocation list. */
  readonly serial: string
  readonly expiresAtMs: number
}

/** A certificate chain and its private key, both as PEM text. */
export interface KeyPair {
  /** The broker's certificate, followed by its intermediate certificates. */
  readonly cert: string
  readonly key: string
}

/** The entries of one revocation list. */
export interface Revocations {
  readonly issuer: { readonly name: string, readonly keyId: string | undefined }
  /**
   * The revoked serial numbers in hexadecimal, grouped by their last two digits. Each group is one comma-delimited
   * string. Strings are quick to pass to a thread and to search, whereas building a large Set would stall the thread.
   */
  readonly serials: Readonly<Partial<Record<string, string>>>
}

/** Summarizes the newest certificate revocation lists of one CA, for the `securityStatus` API. */
export interface RevocationSummary {
  readonly issuer: string
  readonly keyId: string
  readonly issuedMs: number
  readonly entryBytes: number
  readonly digests: readonly string[]
}

export interface TlsFiles extends KeyPair {
  /** The listeners that have a certificate of their own. */
  readonly listeners?: ReadonlyArray<KeyPair & { readonly name: string }>
  /** The certificates of the CAs that sign client certificates. Each string holds exactly one. */
  readonly ca: readonly string[]
  readonly crl: readonly Revocations[]
  readonly revocations?: readonly RevocationSummary[]
  /** Summaries for status reports: of `cert`, `listeners`, `ca` and revocation lists that expire, in this order. */
  readonly certificates: readonly CertificateSummary[]
}

/** What the console's sign-in needs to talk to the identity provider. */
export interface ProviderAccess {
  readonly ca: string | undefined
  readonly secret: string | undefined
  /** Whether the secret is sent in the header `Authorization` rather than in the form. */
  readonly usesBasic: boolean
}

/** The faults of the TLS files that keep every client out. */
export interface TlsLockouts {
  /** The listeners that serve a certificate which every client would reject, and the reason. */
  readonly listeners: ReadonlyArray<{ readonly listener: string, readonly fault: string }>
  /** Why no client certificate is accepted. */
  readonly certificates: string | undefined
}

/** The suffix of a `signInProblem` message when sign-in still works, because the last valid files stay in use. */
export const previousInUse = '; the previous content stays in use'

/** The minimum time between two downloads of the token issuer's signing keys that clients' tokens can trigger. */
export const keyReloadMsMin = 30_000

/** The contents of the security files, in a form that can be sent to threads. Never log this: it contains secrets. */
export interface FileContents {
  readonly tls?: TlsFiles | undefined
  readonly providerAccess?: ProviderAccess | undefined
  /** The cause and the remedy if the console's sign-in does not work, or its files are invalid. */
  readonly signInProblem?: string | undefined
  /** One or two shared secrets. A broker connects to other brokers with the first, and accepts either from them. */
  readonly clusterSecrets?: readonly Uint8Array[] | undefined
  /** The SCRAM verifiers of `admin`, one RFC 5803 line for each mechanism. */
  readonly adminVerifiers?: readonly string[] | undefined
  /** The cause and the remedy for each changed file that is invalid, and therefore not in use. */
  readonly problems?: readonly string[] | undefined
  /** The errors and warnings for the operator about the TLS files that are in use. */
  readonly tlsReview?: { readonly faults: readonly string[], readonly warnings: readonly string[] } | undefined
  readonly tlsLockouts?: TlsLockouts | undefined
  /** The identity provider's JSON Web Key Set, as JSON text. */
  readonly jwks?: string | undefined
  /** Why the last request for `jwks` failed, with the remedy. */
  readonly jwksProblem?: string | undefined
  /** The wall-clock time at which the request for `jwks` began. */
  readonly jwksLoadedAtMs?: number | undefined
}

export type FilesListener = (current: FileContents, previous: FileContents) => void

/** One thread's copy of the broker's certificates, keys and secrets. */
export class SecurityFiles {
  #current: FileContents
  readonly #listeners = new Set<FilesListener>()

  constructor (contents: FileContents = {}) {
    this.#current = contents
  }

  /** The current contents. Each field stays the same object until its content changes, so `!==` detects a change. */
  get current (): FileContents {
    return this.#current
  }

  /** Calls `listener` after each change, until the returned function is called. */
  onChange (listener: FilesListener): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  /** Replaces the given parts, and calls the listeners if any of them differs. */
  update (parts: FileContents): void {
    const previous = this.#current
    const changed = Object.entries(parts).filter(([name, part]) =>
      !isDeepStrictEqual(part, previous[name as keyof FileContents])
    )
    if (changed.length === 0) return
    this.#current = { ...previous, ...Object.fromEntries(changed) }
    for (const listener of this.#listeners) listener(this.#current, previous)
  }
}
