/**
 * The scans that the main thread runs for all reactors, because they would cost too much if each ran its own. A reactor
 * would keep a second thread for its scrub. And after a crash it would read every journal, because the logs of one
 * journal reopen on any thread.
 */
import { join } from 'node:path'
import { RealDisk } from '../../disk/disk.ts'
import { JournalIndexes, type TicketGroups } from '../../log/journal/journal-indexes.ts'
import type { ScanResult } from '../../log/recovery/scan.ts'
import type { Offload } from '../../runtime/threads/offload.ts'
import type { SharedScan } from '../main-request.ts'

const scanThreadsMax = 4
const queueMax = 100_000
const forgetEveryMs = 5000

export class SharedScans {
  readonly #threadsMax: number
  readonly #journals: JournalIndexes
  readonly #forgetting = setInterval(() => this.#journals.forgetUnused(), forgetEveryMs).unref()
  #pool: Offload | undefined

  constructor (dataDir: string, reactors: number) {
    this.#threadsMax = Math.min(reactors, scanThreadsMax)
    this.#journals = new JournalIndexes(new RealDisk(), join(dataDir, 'meta'))
  }

  async run (scan: SharedScan): Promise<TicketGroups | ScanResult> {
    if (scan.kind === 'find-groups') return await this.#journals.find(scan.ticket)
    // The import is repeated each time, so that a failure for lack of file descriptors is not kept.
    const { Offload } = await import('../../runtime/threads/offload.ts')
    return await (this.#pool ??= new Offload({ threadsMax: this.#threadsMax, queueMax })).run(
      new URL(`./scan-job${import.meta.url.slice(import.meta.url.lastIndexOf('.'))}`, import.meta.url),
      'scan',
      scan.request
    )
  }

  /** Call it after the reactors have ended. */
  async close (): Promise<void> {
    clearInterval(this.#forgetting)
    await this.#pool?.close()
  }
}
