/**
 * Keeps what the partitions of one thread have downloaded, within a number of bytes. Readers ask again and again for
 * what they need, so the cache has no list of them, and forgets what none asks for.
 *
 * ```
 *  queued --> loading --> ready --> gone
 *    ^           |
 *    +------- failed
 * ```
 *
 * Downloads wait for space, because a reader of many partitions would otherwise evict its own unread chunks. A
 * partition reads ahead only if no download waits and half of the cache is spare.
 */
import { assert } from '../../../base/assert.ts'
import { backOffMs } from '../../../base/back-off.ts'
import type { Clock } from '../../../base/clock.ts'

export const coldLimits = {
  /** While others wait, an entry stays this long after its last use, but at most `turnMs` after its download. */
  stayMs: 10_000,
  turnMs: 30_000,
  /** A search, or a read of at most these bytes, is a glance. Its client returns soon or never. */
  glanceBytes: 16 * 1024,
  glanceMs: 250,
  /** If none waits, an unfinished entry stays this long after its last use. */
  idleMs: 60_000,
  /** No entry gets older, so a file that was damaged or removed is replaced. */
  ageMsMax: 300_000,
  tickMs: 250,
  retry: { firstMs: 500, msMax: 2000 },
  loadingMax: 16,
  /** Every entry counts as at least this fraction of the cache, which bounds the number of tiny ones. */
  entriesMax: 4096,
  /** A partition reads ahead until it reaches one of these limits, and reads the indexes twice as far. */
  aheadBytes: 24 << 20,
  aheadChunks: 12,
  /**
   * This much stays for a second reader that follows closely. The rest goes at once, so that the kernel gives its pages
   * to the next file: writing to pages that were long unused can cost several times as much.
   */
  finishedBytesMax: 32 << 20,
  indexBytesMax: 16 << 20,
  /** Downloaded files leave this much of the disk free, which is more than a leader needs to accept producers. */
  freeBytesMin: 320 << 20,
  /** DeleteRecords waits this long for a chunk, and then does without it. */
  deletionMs: 2000,
  /** The age of a message waits this long for an index, and then comes from the extent. */
  datingMs: 2000,
  searchMs: 5000
}

export interface CacheIo {
  readonly clock: Clock
  every(periodMs: number, callback: () => void): () => void
}

/** A partition. It is woken when a download has ended, and regularly before that, so that its readers ask again. */
export interface CacheOwner {
  wake(): void
}

export interface Download<Value> {
  readonly key: string
  readonly owner: CacheOwner
  /** Lanes take turns, so that a reader of many partitions does not hold up those of other topics. */
  readonly lane: string
  readonly bytes: number
  readonly isGlance?: boolean
  /** Resolves to undefined if it fails. */
  load(): Promise<Value | undefined>
  /** Returns the size, if it is known only after the download. */
  measure?(value: Value): number
  discard?(value: Value): void
}

export class CacheEntry<Value> {
  readonly download: Download<Value>
  status: 'queued' | 'loading' | 'ready' | 'failed' | 'gone' = 'gone'
  /** An entry that is finished, or whose stay is over, is evicted before one that was read ahead. */
  use: 'needed' | 'glance' | 'ahead' | 'finished' = 'ahead'
  value: Value | undefined
  /** What the entry counts against the cache's size. */
  bytes = 0
  usedAt = 0
  loadedAt = 0
  failures = 0
  /** Whether no fetch has got the error of the last failure yet. */
  hasNewFailure = false

  constructor (download: Download<Value>) {
    this.download = download
  }
}

export class ColdCache<Value> {
  /** The cache exceeds this only with a single entry, or until entries may go after it was lowered. */
  bytesMax: number
  bytes = 0
  readonly #io: CacheIo
  readonly #entryBytesMin: number
  readonly #entries = new Map<string, CacheEntry<Value>>()
  readonly #lanes = new Map<string, Set<CacheEntry<Value>>>()
  /** In the order of their downloads. */
  readonly #ready = new Set<CacheEntry<Value>>()
  #loadingCount = 0
  #stopTicks: (() => void) | undefined

  constructor (io: CacheIo, bytesMax: number) {
    this.#io = io
    this.bytesMax = bytesMax
    this.#entryBytesMin = Math.ceil(bytesMax / coldLimits.entriesMax)
  }

  /** Returns the entry that a reader needs now, and queues its download if necessary. */
  want (download: Download<Value>): CacheEntry<Value> {
    const entry = this.#entries.get(download.key) ?? new CacheEntry(download)
    const { status, loadedAt, failures } = entry
    const now = this.#now
    entry.use = download.isGlance === true && (entry.use !== 'needed' || isSpare(entry, now)) ? 'glance' : 'needed'
    entry.usedAt = now
    const isRetryDue = status === 'failed' && now >= loadedAt + backOffMs(coldLimits.retry, failures)
    if (status === 'gone' || isRetryDue) this.#queue(entry)
    return entry
  }

  /** Starts a download that a reader will need soon, unless others wait or half of the cache is in use. */
  wantAhead (download: Download<Value>): void {
    const known = this.#entries.get(download.key)
    // A slow reader would otherwise lose what lies ahead of it, and download it again.
    if (known?.use === 'ahead' && known.status === 'ready') known.usedAt = this.#now
    if (known !== undefined || this.#lanes.size > 0 || this.#loadingCount >= coldLimits.loadingMax) return
    let usedBytes = this.bytes + download.bytes
    const now = this.#now
    for (const entry of this.#ready) if (isSpare(entry, now)) usedBytes -= entry.bytes
    if (usedBytes <= this.bytesMax / 2) this.#queue(new CacheEntry(download))
  }

  /** Returns what is ready, which does not count as a use. */
  peek (key: string): Value | undefined {
    return this.#entries.get(key)?.value
  }

  /** Lets others have the entry's space, unless a reader asks for it again first. */
  finish (entry: CacheEntry<Value>): void {
    entry.use = 'finished'
    let keptBytes = 0
    for (const other of [...this.#ready].reverse()) {
      if (other.use === 'finished' && (keptBytes += other.bytes) > coldLimits.finishedBytesMax) this.#remove(other)
    }
    this.#startDownloads()
  }

  forget (owner: CacheOwner): void {
    for (const entry of this.#entries.values()) if (entry.download.owner === owner) this.#remove(entry)
  }

  checkInvariants (): void {
    for (const entry of this.#entries.values()) {
      const { status, value, download: { lane } } = entry
      assert(
        (status === 'queued') === (this.#lanes.get(lane)?.has(entry) === true),
        'the lanes hold the queued entries'
      )
      assert((status === 'ready') === (this.#ready.has(entry) && value !== undefined), 'ready entries can be evicted')
    }
    const readyBytes = [...this.#ready].reduce((sum, { bytes }) => sum + bytes, 0)
    assert(this.#loadingCount > 0 ? readyBytes <= this.bytes : readyBytes === this.bytes, 'the cache counts its bytes')
  }

  get #now (): number {
    return this.#io.clock.monotonicMs()
  }

  #queue (entry: CacheEntry<Value>): void {
    const { key, lane } = entry.download
    entry.status = 'queued'
    entry.usedAt = this.#now
    this.#entries.set(key, entry)
    this.#lanes.set(lane, (this.#lanes.get(lane) ?? new Set()).add(entry))
    this.#stopTicks ??= this.#io.every(coldLimits.tickMs, () => this.#tick())
    this.#startDownloads()
  }

  #startDownloads (): void {
    // A lane that is served moves to the end of the map, where the loop meets it again.
    for (const [name, lane] of this.#lanes) {
      const entry = lane.values().next().value!
      const bytes = Math.max(this.#entryBytesMin, entry.download.bytes)
      if (this.#loadingCount >= coldLimits.loadingMax || !this.#makeRoom(bytes)) return
      lane.delete(entry)
      this.#lanes.delete(name)
      if (lane.size > 0) this.#lanes.set(name, lane)
      entry.status = 'loading'
      this.#loadingCount++
      this.#resize(entry, bytes)
      entry.download.load().then(value => this.#loaded(entry, value))
    }
  }

  #makeRoom (bytes: number): boolean {
    const now = this.#now
    const fits = (): boolean => this.bytes === 0 || this.bytes + bytes <= this.bytesMax
    for (const mayGo of [isSpare, mustYield]) {
      for (const entry of this.#ready) {
        if (fits()) return true
        if (mayGo(entry, now)) this.#remove(entry)
      }
    }
    return fits()
  }

  #loaded (entry: CacheEntry<Value>, value: Value | undefined): void {
    const { download } = entry
    this.#loadingCount--
    entry.value = value
    entry.loadedAt = entry.usedAt = this.#now
    entry.hasNewFailure = value === undefined
    if (entry.status === 'gone') this.#empty(entry)
    else if (value === undefined) {
      entry.status = 'failed'
      entry.failures++
      this.#empty(entry)
    } else {
      entry.status = 'ready'
      this.#ready.add(entry)
      this.#resize(entry, Math.max(entry.bytes, download.measure?.(value) ?? 0))
    }
    this.#startDownloads()
    download.owner.wake()
  }

  #tick (): void {
    const { stayMs, idleMs, ageMsMax } = coldLimits
    const now = this.#now
    const waiting = new Set<CacheOwner>()
    for (const entry of this.#entries.values()) {
      const { status, use, usedAt, loadedAt } = entry
      if (status === 'ready') {
        // A file that goes this early has usually not left the page cache, so it costs no write to the disk.
        if (now - usedAt >= (use === 'finished' ? stayMs : idleMs) || now - loadedAt >= ageMsMax) this.#remove(entry)
      } else {
        waiting.add(entry.download.owner)
        if (status !== 'loading' && now - usedAt >= stayMs) this.#remove(entry)
      }
    }
    this.#startDownloads()
    for (const owner of waiting) owner.wake()
  }

  #remove (entry: CacheEntry<Value>): void {
    const { key, lane } = entry.download
    const queued = this.#lanes.get(lane)
    if (queued?.delete(entry) === true && queued.size === 0) this.#lanes.delete(lane)
    // A running download keeps its space until it ends.
    if (this.#ready.delete(entry)) this.#empty(entry)
    entry.status = 'gone'
    this.#entries.delete(key)
    if (this.#entries.size > 0) return
    this.#stopTicks?.()
    this.#stopTicks = undefined
  }

  #empty (entry: CacheEntry<Value>): void {
    if (entry.value !== undefined) entry.download.discard?.(entry.value)
    entry.value = undefined
    this.#resize(entry, 0)
  }

  #resize (entry: CacheEntry<Value>, bytes: number): void {
    this.bytes += bytes - entry.bytes
    entry.bytes = bytes
  }
}

const isSpare = ({ use, usedAt }: CacheEntry<unknown>, now: number): boolean =>
  use === 'finished' || now - usedAt >= (use === 'glance' ? coldLimits.glanceMs : coldLimits.stayMs)

const mustYield = ({ use, loadedAt }: CacheEntry<unknown>, now: number): boolean =>
  use === 'ahead' || now - loadedAt >= coldLimits.turnMs
