/** Logs, a cluster and a clock that a test changes at will, behind the I/O of a backup. */
import { decideBackupNote } from '../../../src/actors/controller/active/cluster-decisions.ts'
import { MetadataState } from '../../../src/actors/controller/metadata/state.ts'
import { batchesOf, trimBatches } from '../../../src/storage/objects/batches.ts'
import { listBackups, readManifest } from '../../../src/backup/catalog.ts'
import { Pruning } from '../../../src/backup/copy/prune.ts'
import { copyTuning } from '../../../src/backup/copy/tuning.ts'
import { type BackupOptions, createBackup, type CreatedBackup } from '../../../src/backup/create.ts'
import type { Manifest } from '../../../src/backup/manifest.ts'
import { getObject } from '../../../src/storage/objects/objects.ts'
import type { ClusterSource, Cut, LogRead, LogSource, LogStatus } from '../../../src/backup/source.ts'
import type { Store } from '../../../src/storage/objects/store.ts'
import { verifyBackup } from '../../../src/backup/verify.ts'
import type { Offset, Term, TopicId } from '../../../src/base/ids.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { notesOf } from '../../../src/protocol/domain/backup-note.ts'
import { gapBatch, isGap } from '../../../src/protocol/record/gap-batch.ts'
import { baseOffsetOf, leaderEpochOf, nextOffsetOf, stamp } from '../../../src/protocol/record/record-batch.ts'
import { ValueBatch } from '../../../src/protocol/record/value-batch.ts'
import { MemoryStore } from '../memory-store.ts'

export const dayMs = 86_400_000
export const batchBytes = 100
export const metadataBytes = 8

/** Makes a read two batches long, and a chunk ten. Returns a function that undoes this. */
export function shrinkChunks (): () => void {
  const before = { ...copyTuning }
  Object.assign(copyTuning, { chunkBytes: 1000, readBytes: 200, smallChunksMax: 4, draftIntervalMs: 0 })
  return () => {
    Object.assign(copyTuning, before)
  }
}

export class FakeLog implements LogSource {
  batches: Uint8Array[] = []
  firstOffset = 0
  cleanEnd = 0
  purgeEnd = 0
  term = 1
  state = 'state'
  beforeRead: ((offset: number) => void) | undefined

  get end (): Offset {
    return (this.batches.length === 0 ? 0 : nextOffsetOf(this.batches.at(-1)!, 0)) as Offset
  }

  get content (): Buffer {
    return Buffer.concat(this.#between(this.firstOffset, this.end))
  }

  /** Appends batches of one offset each. */
  append (count: number, text = 'value'): this {
    for (let i = 0; i < count; i++) {
      const builder = new ValueBatch()
      builder.add(Buffer.from(`${text} ${this.end}`.padEnd(32)))
      const batch = builder.finish().slice()
      stamp(batch, 0, this.end, this.term)
      this.batches.push(batch)
    }
    return this
  }

  /** Replaces batches with a gap, as compaction does. */
  compact (offset: number, endOffset: number): void {
    const gap = gapBatch({ offset, endOffset, term: this.term, forgottenMax: -1 })
    this.batches = [...this.#between(0, offset), gap, ...this.#between(endOffset, Infinity)]
    this.cleanEnd = Math.max(this.cleanEnd, endOffset)
  }

  async status (): Promise<LogStatus> {
    const { end, cleanEnd, purgeEnd } = this
    return { firstOffset: this.firstOffset as Offset, end, bytes: this.content.length, cleanEnd, purgeEnd }
  }

  async termAt (offset: number): Promise<Term | undefined> {
    const [batch] = this.#between(offset, offset + 1)
    return batch === undefined || offset < this.firstOffset - 1 ? undefined : leaderEpochOf(batch, 0) as Term
  }

  async read (offset: number, end: number, bytesMax: number): Promise<LogRead> {
    this.beforeRead?.(offset)
    const count = offset < this.firstOffset ? 0 : Math.ceil(bytesMax / batchBytes)
    const batches = Buffer.concat(this.#between(offset, end).slice(0, count))
    return { ...await this.status(), batches, previousTerm: await this.termAt(offset - 1) }
  }

  #between (start: number, end: number): Uint8Array[] {
    return this.batches.filter(batch => nextOffsetOf(batch, 0) > start && baseOffsetOf(batch, 0) < end)
  }
}

/** A cluster whose topics have one partition each, and the store for its backups. */
export class World implements ClusterSource {
  nowMs = Date.UTC(2027, 0, 4)
  /** How far the clocks of the cluster and of the backup's machine are ahead of the store's. */
  skewMs = 0
  clusterId = 'first'
  metadata = new MetadataState([])
  /** Whether the cluster is at a feature level that keeps a note for each store. */
  notesStores = true
  readonly log = new FakeLog()
  readonly logs = new Map([['orders', this.log]])
  readonly store = new MemoryStore(() => this.nowMs)
  readonly io = {
    clock: { wallMs: () => this.nowMs + this.skewMs, monotonicMs: () => this.nowMs },
    random: seededRandom(1),
    sleep: async (ms: number) => {
      this.nowMs += ms
    }
  }

  async describe () {
    const partitions = [...this.logs].map(([topic, log]) => ({ topic, topicId: topic as TopicId, partition: 0, log }))
    const facts = { clusterId: this.clusterId, featureLevel: 1, securityMode: 'off' as const }
    const { metadata, io } = this
    return { ...facts, partitions, notes: notesOf(metadata), wallMs: io.clock.wallMs() }
  }

  async countSchedules (): Promise<number> {
    return 0
  }

  async withCut<Result> (excluded: readonly string[], copy: (cut: Cut) => Promise<Result>): Promise<Result> {
    const cluster = await this.describe()
    const partitions = cluster.partitions.filter(({ topic }) => !excluded.includes(topic)).map(partition => {
      const log = Object.assign(new (partition.log.constructor as typeof FakeLog)(), partition.log, {
        batches: [...partition.log.batches]
      })
      const [start, end, lastTerm] = [log.firstOffset as Offset, log.end, log.term as Term]
      const starts = { firstOffset: start, logStart: start, visibleStart: start, previousTerm: 1 as Term }
      const bounds = { ...starts, end, visibleEnd: end, lastTerm }
      return { ...partition, log, bounds, state: async () => Buffer.from(log.state) }
    })
    const metadata = { end: 1 as Offset, lastTerm: 1 as Term, state: new Uint8Array(metadataBytes) }
    const excludedIds = excluded.filter(topic => this.logs.has(topic)) as TopicId[]
    return await copy({ ...cluster, partitions, metadata, excludedIds, createdMs: cluster.wallMs, pauseMs: 0 })
  }

  async backUp ({ keep, ...options }: Partial<BackupOptions> & { keep?: number } = {}): Promise<CreatedBackup> {
    this.nowMs += 1000
    const backup = await createBackup({ source: this, store: this.store, io: this.io, ...options })
    const { place, ...note } = backup.note
    const request = { backup: note, nowMs: this.nowMs, ...this.notesStores && { place } }
    for (const record of decideBackupNote(request, this.metadata).records) this.metadata.apply(record)
    if (keep !== undefined) await new Pruning(options.store ?? this.store, backup.manifest, backup).run(keep)
    return backup
  }

  /** Returns the batches that a restore would write for the first topic. */
  async restored ({ partitions: [copy] }: Manifest): Promise<Buffer> {
    const chunks = await Promise.all(copy!.chunks.map(async chunk => await getObject(this.store, chunk)))
    return Buffer.from(trimBatches(Buffer.concat(chunks), { start: copy!.firstOffset, end: copy!.end }, 'the backup'))
  }

  async ids (): Promise<string[]> {
    return (await listBackups(this.store)).map(({ id }) => id)
  }

  /** Verifies all backups in the store. */
  async problems (): Promise<string[]> {
    const problems: string[] = []
    for (const id of await this.ids()) {
      problems.push(...(await verifyBackup(this.store, await readManifest(this.store, id))).problems)
    }
    return problems
  }

  names (folder: string): string[] {
    return [...this.store.objects.keys()].filter(name => name.startsWith(folder)).sort()
  }
}

export const gapsIn = (bytes: Uint8Array): number[][] =>
  [...batchesOf(bytes)].filter(batch => isGap(batch, 0)).map(gap => [baseOffsetOf(gap, 0), nextOffsetOf(gap, 0)])

/** Wraps a store. `around` receives each operation, and a description such as `put drafts/…`. */
export function intercepted (
  store: Store,
  around: <Result>(operation: () => Promise<Result>, what: string) => Promise<Result>
): Store {
  return {
    url: store.url,
    put: async (name, [...parts]) => await around(async () => await store.put(name, parts), `put ${name}`),
    get: async name => await around(async () => await store.get(name), `get ${name}`),
    remove: async name => await around(async () => await store.remove(name), `remove ${name}`),
    async *list (folder) {
      yield* await around(async () => await Array.fromAsync(store.list(folder)), `list ${folder}`)
    },
    close: () => store.close()
  }
}
