/**
 * Reloads the files in `security.dir` on the main thread. It polls, because file watches miss a swapped symbolic link.
 * Files that belong together are checked together, and an invalid group keeps its last valid content without holding
 * back the others: a broken certificate must not delay a revocation.
 */
import { type Clock, systemClock } from '../../base/clock.ts'
import { listenersOf } from '../../config/listeners.ts'
import type { BrokerConfig } from '../../config/config.ts'
import type { Logger } from '../../base/logging/logger.ts'
import { type ThreadCounters, metrics } from '../../runtime/metrics/metrics.ts'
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
import type { SavedFile, SavedFiles } from '../../storage/disk/saved-files.ts'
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
  /** Returns what to use at the start in place of invalid files. */
  readonly standIn?: (files: Files) => Files
  /** The files that were last applied. */
  applied?: Files
  /** The problem that was last logged, while it lasts. */
  problem?: string | undefined
}

export interface ReloadDependencies {
  readonly logger: Logger
  readonly metrics: ThreadCounters
  /** Ends the reloading. */
  readonly signal: AbortSignal
  readonly clock?: Clock
  /** Keeps the revocation lists across a restart. */
  readonly savedFiles?: SavedFiles
}

export class SecurityFilesReloader {
  readonly files = new SecurityFiles()
  readonly #dir: string
  readonly #dependencies: ReloadDependencies & { readonly clock: Clock }
  readonly #groups: Group[] = []
  readonly #tls: TlsState | undefined
  /** The secret files that were readable by everybody at the last check. */
  #exposed: readonly string[] = []
  /** The faults and warnings of the last check, kept so that they are not logged again. */
  #findings: readonly string[] = []
  #warnedAtMs = -Infinity

  private constructor (config: BrokerConfig, dependencies: ReloadDependencies, lists: SavedFile<string> | undefined) {
    this.#dir = config.securityDir
    this.#dependencies = { clock: systemClock, ...dependencies }
    const listeners = listenersOf(config).filter(({ tls }) => tls !== 'off')
    if (listeners.length > 0) {
      const tls = this.#tls = new TlsState(listeners, this.#dependencies.clock, text => this.#warn(text))
      for (const prefix of ['', ...listeners.map(({ name }) => `${name}.`)]) {
        this.#groups.push({ names: identityNames(prefix), apply: files => tls.setIdentity(prefix, files) })
      }
      this.#groups.push(trustGroup(tls, lists))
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
  static async start (config: BrokerConfig, dependencies: ReloadDependencies): Promise<SecurityFilesReloader> {
    const lists = await dependencies.savedFiles?.load<string>('revocation-lists')
    const reloader = new SecurityFilesReloader(config, dependencies, lists)
    try {
      if (reloader.#groups.length > 0) await checkFolder(config.securityDir)
      for (const group of reloader.#groups) await reloader.#applyFirst(group)
    } catch (error) {
      throw new Error(`security.dir ${config.securityDir}: ${(error as Error).message}`)
    }
    await reloader.#warnOfModes()
    reloader.#report()
    reloader.#poll().catch(() => {})
    return reloader
  }

  /** Applies the files that have changed. Never rejects. */
  async reload (): Promise<void> {
    for (const group of this.#groups) {
      try {
        await this.#reload(group)
        group.problem = undefined
      } catch (error) {
        this.#noteProblem(group, error as Error)
      }
    }
    await this.#warnOfModes()
    if (!this.#dependencies.signal.aborted) this.#report()
  }

  /** Reloads in a loop, not on an interval, so reloads cannot pile up on a hung mount. Rejects on abort. */
  async #poll (): Promise<never> {
    for (;;) {
      await realDelay(reloadMs, { signal: this.#dependencies.signal, ref: false })
      await this.reload()
    }
  }

  async #applyFirst (group: Group): Promise<void> {
    const files = await this.#read(group)
    try {
      await this.#apply(group, files)
    } catch (error) {
      const previous = group.standIn?.(files) ?? files
      if (isSame(previous, files)) throw error
      await this.#apply(group, previous).catch(() => {
        throw error
      })
      this.#noteProblem(group, error as Error)
    }
  }

  #noteProblem (group: Group, { message }: Error): void {
    if (message !== group.problem && !this.#dependencies.signal.aborted) {
      this.#dependencies.logger.error({ path: this.#dir }, `${message}. The broker keeps using the previous content`)
    }
    group.problem = message
  }

  async #reload (group: Group): Promise<void> {
    const files = await this.#read(group)
    if (isSame(files, group.applied!)) return
    await realDelay(settleMs, { signal: this.#dependencies.signal })
    if (!isSame(files, await this.#read(group))) return
    const names = new Set([...group.applied!.keys(), ...files.keys()])
    await this.#apply(group, files)
    this.#dependencies.logger.info({ files: [...names] }, 'security files were reloaded')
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
    this.#dependencies.logger.warn({ path: this.#dir }, text)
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
    const { logger, metrics: counters, clock } = this.#dependencies
    const problems = this.#groups.flatMap(({ problem }) => problem ?? [])
    const { faults = [], warnings = [], incompleteChains = 0, lockouts } = this.#tls?.review() ?? {}
    const findings = [...faults, ...warnings]
    for (const finding of findings) if (!this.#findings.includes(finding)) this.#warn(finding)
    this.#findings = findings
    this.files.update({ tls: this.#tls?.contents, problems, tlsReview: { faults, warnings }, tlsLockouts: lockouts })
    counters.set(metrics.incompleteChains, incompleteChains)
    counters.set(metrics.securityFilesInvalid, problems.length)
    const [first] = this.files.current.tls?.certificates.toSorted((a, b) => a.expiresAtMs - b.expiresAtMs) ?? []
    if (first === undefined) return
    const [now, { file, subject, expiresAtMs }] = [clock.wallMs(), first]
    counters.set(metrics.certificateExpiry, expiresAtMs / 1000)
    if (expiresAtMs - now > expiryWarningMs || now - this.#warnedAtMs < dayMs) return
    this.#warnedAtMs = now
    logger.warn(
      { path: this.#dir, expires: new Date(expiresAtMs).toISOString() },
      `${file} (${subject}) ${now > expiresAtMs ? 'has expired' : 'expires soon'}; replace it, which needs no restart`
    )
  }
}

/** @param copy  keeps the last good revocation lists, and the CAs that they were checked against, in base64 */
function trustGroup (tls: TlsState, copy: SavedFile<string> | undefined): Group {
  const saved = new Map(copy?.entries.entries().map(([name, text]) => [name, Buffer.from(text, 'base64')]))
  const authoritiesIn = (files: Files): Buffer => files.get('ca.pem') ?? Buffer.alloc(0)
  return {
    names: ['ca.pem', 'crl.pem'],
    includes: isListName,
    apply: async files => {
      const lists = await tls.setTrust(files, saved)
      const kept = lists.size === 0 ? lists : new Map(lists).set('ca.pem', authoritiesIn(files))
      copy?.save(kept.entries().map(([name, bytes]) => [name, bytes.toString('base64')]))
    },
    // The saved lists say nothing about a new CA, whose revoked certificates would be admitted.
    standIn: files =>
      authoritiesIn(files).equals(authoritiesIn(saved))
        ? new Map(files.entries().map(([name, bytes]) => [name, saved.get(name) ?? bytes]))
        : files
  }
}

const isSame = (a: Files, b: Files): boolean =>
  a.size === b.size && a.entries().every(([name, bytes]) => b.get(name)?.equals(bytes))
