/**
 * Loads the token issuer's public keys on the main thread: every hour, and sooner when no key fits a token.
 * Tokens cannot cause more than one request in 30 s. After a failure, the last good keys stay in use.
 */
import { createPublicKey, type webcrypto } from 'node:crypto'
import https from 'node:https'
import { decodePem } from '../../base/text/text-encoding.ts'
import { readSettingFile } from '../../config/setting-file.ts'
import { backOffMs } from '../../base/back-off.ts'
import { type Clock, systemClock } from '../../base/clock.ts'
import { exchange } from '../../base/http-exchange.ts'
import type { BrokerConfig } from '../../config/config.ts'
import type { Logger } from '../../base/logging/logger.ts'
import { type ThreadCounters, metrics } from '../../runtime/metrics/metrics.ts'
import { realDelay, timeoutSignal } from '../../base/host/real-timers.ts'
import { keyReloadMsMin, type SecurityFiles } from '../../security/security-files.ts'

const pollMs = 500
const reloadMs = 3_600_000
const retries = { firstMs: 1000, msMax: 30_000 }
const requestMsMax = 10_000
const rsaBitsMin = 2048
const keySetBytesMax = 1024 * 1024

type KeySource = Pick<BrokerConfig, 'oauthJwksUrl' | 'oauthCaFile'>

export interface TokenKeysDependencies {
  /** Receives the loaded keys, and passes them to the broker's other threads. */
  readonly files: SecurityFiles
  /** Returns how many tokens signed with an unknown key the threads have seen. An increase triggers a reload. */
  readonly unknownKeys: () => number
  /** Receives the cause of a failed load with its remedy, and undefined after a successful one. */
  readonly onProblem?: (problem: string | undefined) => void
  readonly logger: Logger
  readonly metrics: ThreadCounters
  /** Ends the reloading. */
  readonly signal: AbortSignal
  readonly clock?: Clock
}

export class TokenKeysReloader {
  readonly #source: KeySource
  readonly #dependencies: Required<TokenKeysDependencies>
  #triedAt = -Infinity
  #unknownKeys = 0
  #failures = 0
  #problem: string | undefined

  constructor (source: KeySource, dependencies: TokenKeysDependencies) {
    this.#source = source
    this.#dependencies = { clock: systemClock, onProblem: () => {}, ...dependencies }
  }

  /** Loads the keys whenever that is due. Rejects when the signal aborts. */
  async run (): Promise<never> {
    for (;;) {
      await this.loadIfDue()
      await realDelay(pollMs, { signal: this.#dependencies.signal, ref: false })
    }
  }

  /** Downloads the keys if a reload or a retry is due. A failure is logged and reported, but never thrown. */
  async loadIfDue (): Promise<void> {
    const { clock, files, unknownKeys, signal } = this.#dependencies
    const isWanted = unknownKeys() !== this.#unknownKeys
    const pauseMs = this.#failures > 0 ? backOffMs(retries, this.#failures) : isWanted ? keyReloadMsMin : reloadMs
    if (clock.monotonicMs() - this.#triedAt < pauseMs) return
    this.#triedAt = clock.monotonicMs()
    this.#unknownKeys = unknownKeys()
    const jwksLoadedAtMs = clock.wallMs()
    try {
      files.update({ jwks: await download(this.#source, signal), jwksLoadedAtMs })
      if (this.#failures > 0) this.#dependencies.logger.info({}, "the token issuer's keys were loaded")
      this.#failures = 0
      this.#problem = undefined
      this.#dependencies.onProblem(undefined)
    } catch (error) {
      if (!signal.aborted) this.#failed(error as NodeJS.ErrnoException)
    }
  }

  #failed ({ message, code }: NodeJS.ErrnoException): void {
    const { files, logger, metrics: counters } = this.#dependencies
    // If all addresses of a host fail, Node's error has an empty message, so its code is used instead.
    const reason = code === 'ABORT_ERR' ? `no response within ${requestMsMax / 1000} s` : message || code
    this.#failures++
    counters.add(metrics.tokenKeyFailures)
    if (reason === this.#problem) return
    this.#problem = reason
    // Even with no keys yet, token logins may work later: saved keys are read once the data folder is open.
    const effect = files.current.jwks === undefined
      ? 'tokens depend on the keys that an earlier run has saved, if any'
      : 'the previous keys stay in use'
    const remedy = 'check security.oauth.jwks_url and security.oauth.ca_file'
    logger.error({ reason }, `the token issuer's keys cannot be loaded, so ${effect}; ${remedy}`)
    this.#dependencies.onProblem(`the token issuer's keys cannot be loaded (${reason}); ${remedy}`)
  }
}

/** Returns the key set as JSON text. Redirects are not followed, so that only the configured address is trusted. */
async function download ({ oauthJwksUrl: url, oauthCaFile: caFile }: KeySource, stop: AbortSignal): Promise<string> {
  const ca = caFile === '' ? undefined : await readSettingFile(caFile, caFile, decodePem)
  const signal = AbortSignal.any([stop, timeoutSignal(requestMsMax)])
  const headers = { accept: 'application/jwk-set+json, application/json', 'user-agent': 'ringmq' }
  const request = https.request(url, {
    ca,
    allowPartialTrustChain: true,
    signal,
    headers,
    agent: false,
    rejectUnauthorized: true
  })
  const { status, body } = await exchange(request, { bytesMax: keySetBytesMax, wantsBody: status => status === 200 })
  if (status !== 200) throw new Error(`the response has the status ${status}`)
  return keySetOf(new TextDecoder().decode(body))
}

function keySetOf (body: string): string {
  let keys: unknown
  try {
    keys = (JSON.parse(body) as { keys?: unknown }).keys
  } catch {
    // The check below reports invalid JSON. The parser's own error is dropped, because it quotes the response.
  }
  if (!Array.isArray(keys) || !keys.every(key => typeof (key as { kty?: unknown } | null)?.kty === 'string')) {
    throw new Error('the response is not a JSON Web Key Set')
  }
  if (keys.length === 0) throw new Error('the key set is empty')
  if (!keys.some(canVerify)) throw new Error('the key set has no public key that can verify a signature')
  return JSON.stringify({ keys })
}

function canVerify (key: webcrypto.JsonWebKey): boolean {
  try {
    const { modulusLength = Infinity } = createPublicKey({ key: { ...key }, format: 'jwk' }).asymmetricKeyDetails ?? {}
    const isForSignatures = (key.use ?? 'sig') === 'sig' && key.key_ops?.includes('verify') !== false &&
      /^(?:[RPE]S\d|Ed|P-|RSA$)/.test(key.alg ?? key.crv ?? key.kty!)
    return isForSignatures && key.d === undefined && modulusLength >= rsaBitsMin
  } catch {
    return false
  }
}
