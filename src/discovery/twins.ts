/**
 * Detects a *twin*: a second process with the identity of a running broker, because it was started on a copy of that
 * broker's data folder. The process that responds at the registered address keeps its place. Only such a response
 * proves a twin, because silence is also what a folder finds after a move.
 */
import { join } from 'node:path'
import { formatAddress, type HostPort } from '../base/address.ts'
import type { Logger } from '../base/logging/logger.ts'
import { readWhole, replaceWhole } from '../disk/checked-file.ts'
import type { Disk } from '../disk/disk.ts'
import type { PeerCalls } from './peer-calls.ts'
import { readDiscovered } from './responses.ts'

/** How long a start waits for a connection to its registered address, and for a response if it has got one. */
export const twinWaits = {
  /** Nearly every start only calls itself, and a copy at the same address cannot attract the cluster's connections. */
  unmoved: { connectMs: 50, responseMs: 500 },
  /** The kernel of a paused process still accepts connections. */
  moved: { connectMs: 500, responseMs: 20_000 }
} as const
/** A wait is counted in steps, so that the time in which this thread cannot read its sockets hardly counts. */
const stepMs = 25

/** A process of a broker. It tells its incarnation only once it knows that the feature level allows that. */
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
  const found = await calls.discover(address, twinWaits.moved.responseMs, onReached).then(readDiscovered)
    .catch(() => undefined)
  if (found?.directoryId !== run.directoryId) return undefined
  const isOther = found.incarnation === undefined
    ? run.address !== undefined && formatAddress(found) !== formatAddress(run.address)
    : found.incarnation !== run.incarnation
  if (!isOther) return undefined
  return `data_dir is a copy of the folder of broker ${found.nodeName} of cluster ${found.clusterId}, which is ` +
    `running at ${formatAddress(address)}; a copy must not run beside its original: see docs/operations/folder-copy.md`
}

export interface TwinCheckOptions {
  readonly run: Required<Run> & { readonly nodeName: string }
  /** All brokers, as this folder's metadata has them. */
  readonly brokers: readonly RegisteredBroker[]
  readonly dataDir: string
  /** Whether the feature level allows `meta/copy-of`. */
  readonly mayNote: boolean
  readonly ports: {
    readonly calls: Pick<PeerCalls, 'discover'>
    readonly disk: Disk
    readonly sleep: (delayMs: number) => Promise<void>
  }
  readonly logger: Pick<Logger, 'info'>
  /** Stops the broker. A proof may also arrive after the wait. */
  readonly stop: (reason: string) => void
}

/** A starting broker's search for its original, before it opens a partition or a link. */
export class TwinCheck {
  readonly #options: TwinCheckOptions
  readonly #registered: HostPort
  readonly #hasMoved: boolean
  /** The file in which a proven copy notes the address of its original. */
  readonly #notePath: string
  #isReached = false

  constructor (options: TwinCheckOptions) {
    const { brokers, run, dataDir } = this.#options = options
    this.#registered = brokers.find(({ directoryId }) => directoryId === run.directoryId) ?? run.address
    this.#hasMoved = formatAddress(this.#registered) !== formatAddress(run.address)
    this.#notePath = join(dataDir, 'meta', 'copy-of')
  }

  /** @returns `reason` if this broker must not start */
  async run (): Promise<{ readonly reason: string | undefined, readonly waitedMs: number }> {
    const { ports, logger } = this.#options
    const { connectMs, responseMs } = this.#hasMoved ? twinWaits.moved : twinWaits.unmoved
    const search = this.#search(await this.#isNoted()).then(async reason => {
      if (reason !== undefined) await this.stop(reason)
      return { reason }
    })
    let waitedMs = 0
    for (; waitedMs < (this.#isReached ? responseMs : connectMs); waitedMs += stepMs) {
      if (this.#hasMoved && waitedMs === connectMs) {
        const address = formatAddress(this.#registered)
        logger.info({ address }, "waiting for a response from this broker's former address, where it may be paused")
      }
      const result = await Promise.race([search, ports.sleep(stepMs)])
      if (result !== undefined) return { ...result, waitedMs }
    }
    return { reason: undefined, waitedMs }
  }

  /** Without a move there is no note, because the folder may be an original whose place a copy has taken. */
  async stop (reason: string): Promise<void> {
    const { mayNote, ports: { disk } } = this.#options
    const note = new TextEncoder().encode(formatAddress(this.#registered))
    if (this.#hasMoved && mayNote) await replaceWhole(disk, this.#notePath, [note]).catch(() => {})
    this.#options.stop(reason)
  }

  /** Removes a note that no longer applies, because the folder has taken its original's place. */
  async #isNoted (): Promise<boolean> {
    const { disk } = this.#options.ports
    const note = await readWhole(disk, this.#notePath).catch(() => undefined)
    if (note === undefined) return false
    if (this.#hasMoved && new TextDecoder().decode(note) === formatAddress(this.#registered)) return true
    await disk.remove(this.#notePath).catch(() => {})
    return false
  }

  /**
   * A supervisor starts a copy again and again, and one of those starts would meet a restart of the original. So a
   * proven copy stays out while any broker of the original's cluster responds.
   */
  async #search (isNoted: boolean): Promise<string | undefined> {
    const { brokers, run, ports: { calls } } = this.#options
    const others = isNoted ? brokers.filter(({ directoryId }) => directoryId !== run.directoryId) : []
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
    const { ports: { calls }, run } = this.#options
    if (await findOriginal(calls, broker, { ...run, ...broker }, this.#onReached) === undefined) return undefined
    return `data_dir is a copy of the folder of broker ${run.nodeName} at ${formatAddress(this.#registered)}, as ` +
      `${this.#notePath} records, and its cluster is running at ${formatAddress(broker)}; a copy must not run ` +
      'beside its original; to move the broker, stop it and copy it into an empty folder: ' +
      'see docs/operations/folder-copy.md'
  }

  readonly #onReached = (): void => {
    this.#isReached = true
  }
}
