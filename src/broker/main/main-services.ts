/** Serves what the other threads ask of the main thread. The archive's thread and the scans begin on demand. */
import type { NodeFlags } from '../../base/node-flags.ts'
import type { Resolver } from '../../net/peers/resolver.ts'
import type { DataDirectory } from '../../storage/disk/data-directory.ts'
import type { SharedScans } from '../../storage/maintenance/shared-scans.ts'
import type { ReactorInit } from '../actor-specs.ts'
import type { ArchiveThread } from '../archive/archive-thread.ts'
import type { MainRequest } from '../main-request.ts'

export interface MainServicesOptions {
  readonly config: ReactorInit['config']
  readonly threads: number
  readonly resolver: Resolver
  readonly init: Promise<ReactorInit>
  readonly directory: () => Promise<DataDirectory>
  /** Aborted when the broker stops. */
  readonly signal: AbortSignal
  readonly onRemoval: (request: Extract<MainRequest, { readonly kind: 'report-removal' }>) => void
}

export class MainServices {
  readonly #options: MainServicesOptions
  #scans: SharedScans | undefined
  #archive: ArchiveThread | undefined

  constructor (options: MainServicesOptions) {
    this.#options = options
  }

  /** Whether the archive's thread has outlasted {@link close}. */
  get isArchiveEnding (): boolean {
    return this.#archive?.isEnding === true
  }

  async serve (request: MainRequest, flags: NodeFlags): Promise<unknown> {
    const { config, threads, resolver, init, directory, signal, onRemoval } = this.#options
    if (request.kind === 'look-up') return await resolver.serve(request.host, request.known)
    if (request.kind === 'mark-journal-use') return await (await directory()).markJournalUse()
    if (request.kind === 'borrow-space') return await (await directory()).reserve.lend(request.loan)
    if (request.kind === 'report-removal') return onRemoval(request)
    if (request.kind === 'call-archive') {
      const [{ ArchiveThread }, known] = await Promise.all([import('../archive/archive-thread.ts'), init])
      if (this.#archive === undefined) signal.throwIfAborted()
      return await (this.#archive ??= new ArchiveThread(known, flags)).run(request.call)
    }
    const { SharedScans } = await import('../../storage/maintenance/shared-scans.ts')
    return await (this.#scans ??= new SharedScans(config.dataDir, threads, flags)).run(request)
  }

  async close (): Promise<void> {
    await this.#scans?.close()
    await this.#archive?.close()
  }
}
