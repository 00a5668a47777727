/**
 * Marks that tell whether a copy of the cluster, or a history that was undone, has uploaded to a partition's folder.
 * They lie among its manifests as `KIND-OFFSET.mark`, and their names say it all.
 *
 * - `last`: the log ended here when the topic was deleted, or its tiering turned off.
 * - `foreign`: objects reached up to here, beyond the log's end. This suspends removal, even if the log grows past it.
 * - `accepted`: the operator has let removal go on, although objects reach up to here.
 */
import { endInName } from '../../protocol/domain/archive.ts'
import { manifestsFolder } from './archive-manifests.ts'
import type { Store } from './store.ts'

type Kind = 'last' | 'foreign' | 'accepted'

const content = Buffer.from('RingMQ reads the name of this file before it removes objects.\n')

export class EndMarks {
  readonly names: readonly string[]
  readonly #store: Store
  readonly #cluster: string
  /** By `partitionFolder`. */
  readonly #ends = new Map<string, Partial<Record<Kind, number>>>()

  /** @param cluster  the cluster's folder with its slash, or '' if the store's names are relative to that */
  constructor (store: Store, cluster: string, names: readonly string[]) {
    this.#store = store
    this.#cluster = cluster
    this.names = names
    for (const name of names) {
      const [, partition, kind, end] = /([^/]+\/\d+\/)(last|foreign|accepted)-(\d+)\.mark$/.exec(name) ?? []
      if (partition !== undefined) this.#raise(partition, kind as Kind, Number(end))
    }
  }

  static async read (store: Store, cluster: string, only = ''): Promise<EndMarks> {
    const names = await Array.fromAsync(store.list(cluster + manifestsFolder + only), ({ name }) => name)
    return new EndMarks(store, cluster, names)
  }

  get suspended (): string[] {
    return [...this.#ends.keys()].filter(partition => this.end(partition, 'foreign') > this.end(partition, 'accepted'))
  }

  /** Returns -1 if there is no such mark. */
  end (partition: string, kind: Kind): number {
    return this.#ends.get(partition)?.[kind] ?? -1
  }

  async add (partition: string, kind: Kind, end: number): Promise<void> {
    await this.#store.put(`${this.#cluster}${manifestsFolder}${partition}${kind}-${end}.mark`, [content])
    this.#raise(partition, kind, end)
  }

  /** Ends a suspension. Any later upload of a copy begins another one. */
  async accept (partition: string): Promise<void> {
    const folder = this.#cluster + partition
    let end = this.end(partition, 'foreign')
    for await (const { name } of this.#store.list(folder)) {
      const own = endInName(name.slice(folder.length))
      if (own < Infinity) end = Math.max(end, own)
    }
    await this.add(partition, 'accepted', end)
  }

  #raise (partition: string, kind: Kind, end: number): void {
    this.#ends.set(partition, { ...this.#ends.get(partition), [kind]: Math.max(end, this.end(partition, kind)) })
  }
}
