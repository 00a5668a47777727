/**
 * Reloads the files in `security.dir` on the main thread. It polls, because file watches miss a swapped symbolic link.
 * Files that belong together are checked together, and an invalid group keeps its last valid content without holding
 * back the others: a broken certificate must not delay a revocation.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { checkServerIdentity } from 'node:tls'
import { type Clock, systemClock } from '../base/clock.ts'
import { listenersOf } from '../base/config/listeners.ts'
import type { BrokerConfig } from '../base/config/config.ts'
import type { Logger } from '../base/logging/logger.ts'
import { type MetricRow, metrics } from '../base/metrics/metrics.ts'
import { SecurityFiles } from '../security/security-files.ts'
import { advertisedAddresses } from './listener-ports.ts'
import {
  checkFolder,
  exposedSecrets,
  type Identity,
  parseAdminVerifiers,
  parseIdentity,
  parseSecrets,
  parseTrust,
  readText,
  type Trust
} from './read-security-files.ts'

const reloadMs = 5000
/** Changed files are used only if they are the same after this time, because an editor may not have finished. */
const settleMs = 50
const dayMs = 86_400_000
const expiryWarningMs = 30 * dayMs

type Texts = ReadonlyArray<string | undefined>

interface Group {
  readonly names: readonly string[]
  /** @throws Error  the texts are invalid; nothing was changed */
  readonly apply: (texts: Texts) => void
  /** The texts that were last applied. */
  texts?: Texts
  /** The problem that was last logged, while it lasts. */
  problem?: string | undefined
}

export interface WatchParts {
  readonly logger: Logger
  readonly metrics: MetricRow
  /** Ends the reloading. */
  readonly signal: AbortSignal
  readonly clock?: Clock
}

export class SecurityFilesWatch {
  readonly files = new SecurityFiles()
  readonly #dir: string
  readonly #parts: Required<WatchParts>
  readonly #groups: Group[] = []
  /** The hosts that TLS clients are told to connect to. */
  readonly #hosts: ReadonlySet<string>
  /** The secret files that were readable by everybody in the last round. */
  #exposed: readonly string[] = []
  #identity: Identity | undefined
  #trust: Trust | undefined
  #warnedAtMs = -Infinity

  private constructor (config: BrokerConfig, parts: WatchParts) {
    this.#dir = config.securityDir
    this.#parts = { clock: systemClock, ...parts }
    const listeners = listenersOf(config).filter(({ tls }) => tls !== 'off')
    this.#hosts = new Set(
      listeners.filter(({ protocol }) => protocol === 'kafka')
        .map(config => advertisedAddresses({ config, port: 0, threadPorts: [], isOptional: false }).host)
    )
    const needsTrust = listeners.some(({ certificate }) => certificate)
    if (listeners.length > 0) {
      this.#groups.push(
        { names: ['cert.pem', 'key.pem'], apply: ([cert, key]) => this.#setIdentity(parseIdentity(cert, key)) },
        { names: ['ca.pem', 'crl.pem'], apply: ([ca, crl]) => this.#setTrust(parseTrust(ca, crl, needsTrust)) }
      )
    }
    if (config.securityMode !== 'off') {
      this.#groups.push(
        { names: ['cluster.secret'], apply: ([text]) => this.files.update({ clusterSecrets: parseSecrets(text) }) },
        { names: ['admin.scram'], apply: ([text]) => this.files.update({ adminVerifiers: parseAdminVerifiers(text) }) }
      )
    }
  }

  /**
   * Reads the files, and goes on reloading them until the signal is aborted.
   * @throws Error  a file is missing or invalid
   */
  static async start (config: BrokerConfig, parts: WatchParts): Promise<SecurityFilesWatch> {
    const watch = new SecurityFilesWatch(config, parts)
    try {
      if (watch.#groups.length > 0) await checkFolder(config.securityDir)
      for (const group of watch.#groups) group.apply(group.texts = await watch.#read(group))
    } catch (error) {
      throw new Error(`security.dir ${config.securityDir}: ${(error as Error).message}`)
    }
    await watch.#warnOfModes()
    watch.#report()
    watch.#poll().catch(() => {})
    return watch
  }

  /** Applies the files that have changed. Never rejects. */
  async reload (): Promise<void> {
    for (const group of this.#groups) {
      try {
        await this.#reload(group)
        group.problem = undefined
      } catch (error) {
        const { message } = error as Error
        if (message !== group.problem && !this.#parts.signal.aborted) {
          this.#parts.logger.error({ path: this.#dir }, `${message}. The broker keeps using the previous content`)
        }
        group.problem = message
      }
    }
    await this.#warnOfModes()
    if (!this.#parts.signal.aborted) this.#report()
  }

  /** Waits after each round, so that rounds do not pile up on a mount that hangs. Rejects when the signal aborts. */
  async #poll (): Promise<never> {
    for (;;) {
      await sleep(reloadMs, undefined, { signal: this.#parts.signal, ref: false })
      await this.reload()
    }
  }

  async #reload (group: Group): Promise<void> {
    const texts = await this.#read(group)
    if (isSame(texts, group.texts!)) return
    await sleep(settleMs, undefined, { signal: this.#parts.signal })
    if (!isSame(texts, await this.#read(group))) return
    group.apply(texts)
    group.texts = texts
    this.#parts.logger.info({ files: group.names }, 'security files were reloaded')
  }

  async #read ({ names }: Group): Promise<Texts> {
    return await Promise.all(names.map(async name => await readText(this.#dir, name)))
  }

  /** At the start an expired certificate is accepted, because the broker can still replicate without one. */
  #setIdentity (identity: Identity): void {
    const now = this.#parts.clock.wallMs()
    // Only the first certificate counts: a chain may include an expired one that clients do not need.
    const { validFromDate, validToDate } = identity.leaf
    if (this.#identity !== undefined && (now < validFromDate.getTime() || now > validToDate.getTime())) {
      throw new Error('a certificate in cert.pem has expired or is not valid yet; check its dates and the clock')
    }
    this.#warnOfRejections(identity)
    this.#identity = identity
    this.#publishTls()
  }

  /** These are only warnings, because the broker cannot know which names and authorities its clients accept. */
  #warnOfRejections ({ leaf, issuer }: Identity): void {
    const warn = (text: string): void => this.#parts.logger.warn({ path: this.#dir }, text)
    for (const host of this.#hosts) {
      if (checkServerIdentity(host, leaf.toLegacyObject()) === undefined) continue
      warn(
        `cert.pem does not cover the advertised address ${host}, so clients will reject it; ` +
          `run "ringmq security renew DIR ${host}", or advertise a host that it covers`
      )
    }
    if (this.#identity !== undefined && this.#identity.issuer !== issuer) {
      warn('the new cert.pem has another issuer; clients that trust only the previous one will reject it')
    }
  }

  /** This is only a warning, because Kubernetes mounts secrets with mode 0644 by default. */
  async #warnOfModes (): Promise<void> {
    const exposed = await exposedSecrets(this.#dir)
    if (exposed.some(name => !this.#exposed.includes(name))) {
      this.#parts.logger.warn(
        { path: this.#dir },
        `the mode of ${exposed.join(', ')} lets every user read secrets; run chmod 600, or set the mount's defaultMode`
      )
    }
    this.#exposed = exposed
  }

  #setTrust (trust: Trust): void {
    this.#trust = trust
    this.#publishTls()
  }

  #publishTls (): void {
    if (this.#identity === undefined || this.#trust === undefined) return
    const { cert, key, certificates } = this.#identity
    this.files.update({
      tls: { cert, key, ...this.#trust, certificates: [...certificates, ...this.#trust.certificates] }
    })
  }

  #report (): void {
    const { logger, metrics: row, clock } = this.#parts
    const problems = this.#groups.flatMap(({ problem }) => problem ?? [])
    this.files.update({ problems })
    row.set(metrics.securityFilesInvalid, problems.length)
    const [first] = this.files.current.tls?.certificates.toSorted((a, b) => a.expiresAtMs - b.expiresAtMs) ?? []
    if (first === undefined) return
    const [now, { file, subject, expiresAtMs }] = [clock.wallMs(), first]
    row.set(metrics.certificateExpiry, expiresAtMs / 1000)
    if (expiresAtMs - now > expiryWarningMs || now - this.#warnedAtMs < dayMs) return
    this.#warnedAtMs = now
    logger.warn(
      { path: this.#dir, expires: new Date(expiresAtMs).toISOString() },
      `${file} (${subject}) ${now > expiresAtMs ? 'has expired' : 'expires soon'}; replace it, which needs no restart`
    )
  }
}

const isSame = (a: Texts, b: Texts): boolean => a.every((text, index) => text === b[index])
