/**
 * File scans that the main thread runs for all worker threads (reactors). This saves each reactor a helper thread for
 * checking its segments for damage. It also saves each from reading every journal after a crash, when the logs that
 * shared a journal may reopen on any thread.
 */
import { join } from 'node:path'
import { entryUrl } from '../../base/package-files.ts'
import { realTimers } from '../../base/host/real-timers.ts'
import type { NodeFlags } from '../../base/node-flags.ts'
import { RealDisk } from '../disk/real-disk.ts'
import type { DirtyMarkerName } from '../log/journal/journal-format.ts'
import { JournalIndexes, type MarkerGroups } from '../log/journal/journal-indexes.ts'
import type { ScanRequest, ScanResult } from '../log/recovery/scan.ts'
import type { Offload } from '../../runtime/threads/offload.ts'

/** A file scan that the main thread runs on behalf of the worker threads. */
export type SharedScan =
  { readonly kind: 'find-groups', readonly dirtyMarker: DirtyMarkerName } |
  { readonly kind: 'scan-segment', readonly request: ScanRequest }

const scanThreadsMax = 4
const queueMax = 100_000
const forgetEveryMs = 5000

export class SharedScans {
  readonly #threadsMax: number
  readonly #flags: NodeFlags | undefined
  readonly #journals: JournalIndexes
  readonly #forgetting = realTimers.setInterval(() => this.#journals.forgetUnused(), forgetEveryMs).unref()
  #pool: Offload | undefined

  constructor (dataDir: string, reactors: number, flags?: NodeFlags) {
    this.#flags = flags
    this.#threadsMax = Math.min(reactors, scanThreadsMax)
    this.#journals = new JournalIndexes(new RealDisk(), join(dataDir, 'meta'))
  }

  async run (scan: SharedScan): Promise<MarkerGroups | ScanResult> {
    if (scan.kind === 'find-groups') return await this.#journals.find(scan.dirtyMarker)
    // The import's promise is not cached, so that an import that failed for lack of file descriptors is retried.
    const { Offload } = await import('../../runtime/threads/offload.ts')
    return await (this.#pool ??= new Offload({ threadsMax: this.#threadsMax, queueMax, flags: this.#flags })).run(
      entryUrl('storage/maintenance/scan-job'),
      'scan',
      scan.request
    )
  }

  /** Call it after the reactors have ended. */
  async close (): Promise<void> {
    realTimers.clearInterval(this.#forgetting)
    await this.#pool?.close()
  }
}
