/**
 * Detects a *duplicate broker*: a second process with the identity of a running broker, because it was started on a
 * copy of that broker's data folder. The process that responds at the registered address keeps its place. Only such a
 * response proves a duplicate, because silence is also what a folder finds after a move.
 *
 * A broker of version 0.7.0 tells its incarnation only once it has read its metadata log. Until then it is trusted, and
 * in its response to `discover`, another advertised address is the proof.
 */
import { join } from 'node:path'
import { formatAddress, type HostPort } from '../../base/address.ts'
import type { Logger } from '../../base/logging/logger.ts'
import { readWhole, replaceWhole } from '../../storage/disk/checked-file.ts'
import type { Disk } from '../../storage/disk/disk.ts'
import type { PeerCalls } from './peer-calls.ts'
import { readDiscovered } from './responses.ts'

/** How long a start waits for a connection to its registered address, and for a response if it has got one. */
export const duplicateWaits = {
  /** Nearly every start only calls itself, and a copy at the same address cannot attract the cluster's connections. */
  unmoved: { connectMs: 50, responseMs: 500 },
  /** The kernel of a paused process still accepts connections. */
  moved: { connectMs: 500, responseMs: 20_000 }
} as const
/** A wait is counted in steps, so that the time in which this thread cannot read its sockets hardly counts. */
const stepMs = 25

/** A process of a broker. */
export interface Run {
  readonly directoryId: string
  readonly incarnation?: number | undefined
  /** The address that it advertises to other brokers. */
  readonly address?: HostPort
}

export interface RegisteredBroker extends HostPort {
  readonly directoryId: string
}

/** @returns the text for the operator of `run`, if another process with the same folder responds at the address */
export async function findOriginal (
  calls: Pick<PeerCalls, 'discover'>,
  address: HostPort,
  run: Run,
  onReached?: () => void
): Promise<string | undefined> {
  const found = await calls.discover(address, duplicateWaits.moved.responseMs, onReached).then(readDiscovered)
    .catch(() => undefined)
  if (found?.directoryId !== run.directoryId) return undefined
  const isOther = found.incarnation === undefined
    ? run.address !== undefined && formatAddress(found) !== formatAddress(run.address)
    : found.incarnation !== run.incarnation
  if (!isOther) return undefined
  return `data_dir is a copy of the folder of broker ${found.nodeName} of cluster ${found.clusterId}, which is ` +
    `running at ${formatAddress(address)}; a copy must not run beside its original: see docs/operations/folder-copy.md`
}

/** Returns the address in a text of {@link findOriginal}, which is all that a peer's rejection carries. */
const originalIn = (reason: string): string | undefined => /which is running at (\S+);/.exec(reason)?.[1]

/** Adds the epoch of the registration from which a peer has that address. */
export const withEpoch = (reason: string, epoch = 0): string => `${reason} (registration ${epoch})`
export const epochIn = (reason: string): number => Number(/\(registration (\d+)\)$/.exec(reason)?.[1] ?? 0)

export interface DuplicateCheckOptions {
  readonly run: Required<Run> & { readonly nodeName: string }
  /** All brokers, as this folder's metadata has them. */
  readonly brokers: readonly RegisteredBroker[]
  readonly dataDir: string
  readonly io: {
    readonly calls: Pick<PeerCalls, 'discover'>
    readonly disk: Disk
    readonly sleep: (delayMs: number) => Promise<void>
  }
  readonly logger: Pick<Logger, 'info'>
  /** Stops the broker. A proof may also arrive after the wait. */
  readonly stop: (reason: string) => void
}

/** A starting broker's search for its original, before it opens a partition or a link. */
export class DuplicateCheck {
  readonly #options: DuplicateCheckOptions
  readonly #registered: HostPort
  readonly #hasMoved: boolean
  /** The marker in which a proven copy keeps the address of its original. Only an operator removes it. */
  readonly #markerPath: string
  #isReached = false

  constructor (options: DuplicateCheckOptions) {
    const { brokers, run, dataDir } = this.#options = options
    this.#registered = brokers.find(({ directoryId }) => directoryId === run.directoryId) ?? run.address
    this.#hasMoved = formatAddress(this.#registered) !== formatAddress(run.address)
    this.#markerPath = join(dataDir, 'meta', 'copy-of')
  }

  /** @returns `reason` if this broker must not start */
  async run (): Promise<{ readonly reason: string | undefined, readonly waitedMs: number }> {
    const marker = await readWhole(this.#options.io.disk, this.#markerPath).catch(() => undefined)
    if (marker === undefined) return await this.#awaitSearch(false)
    // A supervisor starts a proven copy again and again, and one of those starts would meet a restart of the originals.
    const original = new TextDecoder().decode(marker)
    const isStale = original !== formatAddress(this.#registered)
    const found = isStale ? undefined : await this.#awaitSearch(true)
    if (found?.reason !== undefined) return found
    const reason = isStale ? this.#staleReason(original) : this.#silenceReason(original)
    this.#options.stop(reason)
    return { reason, waitedMs: 0 }
  }

  /** If both processes advertise one address, there is no marker, because nothing shows which folder is the newer. */
  async stop (reason: string): Promise<void> {
    const { disk } = this.#options.io
    const original = originalIn(reason) ?? formatAddress(this.#registered)
    const isStale = original !== formatAddress(this.#registered)
    const marker = new TextEncoder().encode(original)
    if (this.#hasMoved || isStale) await replaceWhole(disk, this.#markerPath, [marker]).catch(() => {})
    this.#options.stop(isStale ? this.#staleReason(original) : reason)
  }

  #staleReason (original: string): string {
    return `broker ${this.#options.run.nodeName} has moved to ${original}, and data_dir is stale; disable this ` +
      `service, which ${this.#markerPath} keeps from starting; to move the broker back, or if a copy has taken its ` +
      'place by mistake, see docs/operations/folder-copy.md'
  }

  #silenceReason (original: string): string {
    return `data_dir is a copy of the folder of broker ${this.#options.run.nodeName} at ${original}, whose cluster ` +
      `does not respond but may return; if it is gone for good, or this copy is isolated, remove ${this.#markerPath} ` +
      'and start again: see docs/operations/folder-copy.md'
  }

  async #awaitSearch (isMarked: boolean): ReturnType<DuplicateCheck['run']> {
    const { io, logger } = this.#options
    const { connectMs, responseMs } = this.#hasMoved ? duplicateWaits.moved : duplicateWaits.unmoved
    const search = this.#search(isMarked).then(async reason => {
      if (reason !== undefined) await this.stop(reason)
      return { reason }
    })
    let waitedMs = 0
    for (; waitedMs < (this.#isReached ? responseMs : connectMs); waitedMs += stepMs) {
      if (this.#hasMoved && waitedMs === connectMs) {
        const address = formatAddress(this.#registered)
        logger.info({ address }, "waiting for a response from this broker's former address, where it may be paused")
      }
      const result = await Promise.race([search, io.sleep(stepMs)])
      if (result !== undefined) return { ...result, waitedMs }
    }
    return { reason: undefined, waitedMs }
  }

  /** A proven copy also asks the other brokers, so that no error suggests removing the marker while one runs. */
  async #search (isMarked: boolean): Promise<string | undefined> {
    const { brokers, run, io: { calls } } = this.#options
    const others = isMarked ? brokers.filter(({ directoryId }) => directoryId !== run.directoryId) : []
    const searches = [
      findOriginal(calls, this.#registered, run, this.#onReached),
      ...others.map(async broker => await this.#askOther(broker))
    ]
    return await new Promise(resolve => {
      for (const search of searches) search.then(reason => reason !== undefined && resolve(reason))
      Promise.all(searches).then(() => resolve(undefined))
    })
  }

  async #askOther (broker: RegisteredBroker): Promise<string | undefined> {
    const { io: { calls }, run } = this.#options
    if (await findOriginal(calls, broker, { ...run, ...broker }, this.#onReached) === undefined) return undefined
    return `data_dir is a copy of the folder of broker ${run.nodeName} at ${formatAddress(this.#registered)}, as ` +
      `${this.#markerPath} records, and its cluster is running at ${formatAddress(broker)}; a copy must not run ` +
      'beside its original; to move the broker, stop it and copy it into an empty folder: ' +
      'see docs/operations/folder-copy.md'
  }

  readonly #onReached = (): void => {
    this.#isReached = true
  }
}
