/**
 * Reloads the files in `security.dir` on the main thread. It polls, because file watches miss a swapped symbolic link.
 * Files that belong together are checked together, and an invalid group keeps its last valid content without holding
 * back the others: a broken certificate must not delay a revocation.
 */
import { type Clock, systemClock } from '../../base/clock.ts'
import { listenersOf } from '../../config/listeners.ts'
import type { BrokerConfig } from '../../config/config.ts'
import type { Logger } from '../../base/logging/logger.ts'
import { type MetricRow, metrics } from '../../runtime/metrics/metrics.ts'
import { realDelay } from '../../base/host/real-timers.ts'
import { SecurityFiles } from '../../security/security-files.ts'
import {
  checkFolder,
  exposedSecrets,
  type Files,
  namesIn,
  parseAdminVerifiers,
  parseSecrets,
  readFiles
} from './read-security-files.ts'
import { identityNames } from './tls-identity.ts'
import { TlsState } from './tls-state.ts'
import { isListName } from './tls-trust.ts'

const reloadMs = 5000
/** Changed files are used only if they are the same after this time, because an editor may not have finished. */
const settleMs = 50
const dayMs = 86_400_000
const expiryWarningMs = 30 * dayMs

interface Group {
  readonly names: readonly string[]
  /** Selects the files that belong to this group in addition to `names`. */
  readonly includes?: (name: string) => boolean
  /** @throws Error  the files are invalid; nothing was changed */
  readonly apply: (files: Files) => void | Promise<void>
  /** The files that were last applied. */
  applied?: Files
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
  readonly #tls: TlsState | undefined
  /** The secret files that were readable by everybody at the last check. */
  #exposed: readonly string[] = []
  /** The faults and warnings of the last check, kept so that they are not logged again. */
  #notes: readonly string[] = []
  #warnedAtMs = -Infinity

  private constructor (config: BrokerConfig, parts: WatchParts) {
    this.#dir = config.securityDir
    this.#parts = { clock: systemClock, ...parts }
    const listeners = listenersOf(config).filter(({ tls }) => tls !== 'off')
    if (listeners.length > 0) {
      const tls = this.#tls = new TlsState(listeners, this.#parts.clock, text => this.#warn(text))
      for (const prefix of ['', ...listeners.map(({ name }) => `${name}.`)]) {
        this.#groups.push({ names: identityNames(prefix), apply: files => tls.setIdentity(prefix, files) })
      }
      this.#groups.push({ names: ['ca.pem', 'crl.pem'], includes: isListName, apply: tls.setTrust.bind(tls) })
    }
    if (config.securityMode !== 'off') {
      this.#groups.push(
        { names: ['cluster.secret'], apply: files => this.files.update({ clusterSecrets: parseSecrets(files) }) },
        { names: ['admin.scram'], apply: files => this.files.update({ adminVerifiers: parseAdminVerifiers(files) }) }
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
      for (const group of watch.#groups) await watch.#apply(group, await watch.#read(group))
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

  /** Reloads in a loop, not on an interval, so reloads cannot pile up on a hung mount. Rejects on abort. */
  async #poll (): Promise<never> {
    for (;;) {
      await realDelay(reloadMs, { signal: this.#parts.signal, ref: false })
      await this.reload()
    }
  }

  async #reload (group: Group): Promise<void> {
    const files = await this.#read(group)
    if (isSame(files, group.applied!)) return
    await realDelay(settleMs, { signal: this.#parts.signal })
    if (!isSame(files, await this.#read(group))) return
    const names = new Set([...group.applied!.keys(), ...files.keys()])
    await this.#apply(group, files)
    this.#parts.logger.info({ files: [...names] }, 'security files were reloaded')
  }

  async #apply (group: Group, files: Files): Promise<void> {
    await group.apply(files)
    group.applied = files
    this.files.update({ tls: this.#tls?.contents })
  }

  async #read ({ names, includes }: Group): Promise<Files> {
    const further = includes === undefined ? [] : (await namesIn(this.#dir)).filter(includes)
    return await readFiles(this.#dir, [...new Set([...names, ...further])])
  }

  #warn (text: string): void {
    this.#parts.logger.warn({ path: this.#dir }, text)
  }

  /** Warns of world-readable secret files. They are allowed because Kubernetes mounts secrets that way by default. */
  async #warnOfModes (): Promise<void> {
    const exposed = await exposedSecrets(this.#dir, this.#groups.flatMap(({ applied }) => [...applied!.keys()]))
    if (exposed.some(name => !this.#exposed.includes(name))) {
      this.#warn(
        `the mode of ${exposed.join(', ')} lets every user read secrets; run chmod 600, or set the mount's defaultMode`
      )
    }
    this.#exposed = exposed
  }

  #report (): void {
    const { logger, metrics: row, clock } = this.#parts
    const problems = this.#groups.flatMap(({ problem }) => problem ?? [])
    const { faults = [], warnings = [], incompleteChains = 0, lockouts } = this.#tls?.review() ?? {}
    const notes = [...faults, ...warnings]
    for (const note of notes) if (!this.#notes.includes(note)) this.#warn(note)
    this.#notes = notes
    this.files.update({ tls: this.#tls?.contents, problems, tlsReview: { faults, warnings }, tlsLockouts: lockouts })
    row.set(metrics.incompleteChains, incompleteChains)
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

const isSame = (a: Files, b: Files): boolean =>
  a.size === b.size && a.entries().every(([name, bytes]) => b.get(name)?.equals(bytes))
