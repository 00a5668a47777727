/**
 * Copies logs into a store. A copy extends the one that the draft holds, as long as the two together still form a valid
 * log. Reading continues while full chunks are hashed and uploaded.
 *
 * Unless a note shows that a copy has the cluster's present history (see base.ts), it is kept only if the log still has
 * its last batch. If that is a control batch without a time, which two histories can share, the batches before it must
 * be equal too, back to the last message, job or other entry with a time. If there are more than
 * {@link comparedBatchesMax}, the copy starts afresh.
 */
import type { Offset, Term } from '../../base/ids.ts'
import { isGap } from '../../protocol/record/gap-batch.ts'
import { baseOffsetOf, crcOf, nextOffsetOf } from '../../protocol/record/record-batch.ts'
import { BackupError, unlessUnusable } from '../../storage/objects/backup-error.ts'
import { batchesOf, type Chunk, intactStart, isTimeless, trimBatches } from '../../storage/objects/batches.ts'
import type { PartitionCopy, PartitionName } from '../manifest.ts'
import { getObject, putObject, sha256Of, sizeOf, type StoredObject } from '../../storage/objects/objects.ts'
import { chunkName, stateName } from '../names.ts'
import {
  type ClusterIo,
  type CutPartition,
  type LogRead,
  type LogSource,
  type LogStatus,
  type SourcePartition,
  unlessDeleted
} from '../source.ts'
import { Semaphore } from '../../base/semaphore.ts'
import { forEach } from '../../base/overlap.ts'
import { type Draft, emptyCopy, type LogCopy } from './draft.ts'
import { planMerges } from './merges.ts'
import { isOverdue } from './passes.ts'
import { copyTuning } from './tuning.ts'

/** How often a copy is attempted while retention, compaction or a new leader keeps changing its log. */
const attemptsMax = 3
/** Each comparison takes a request, so beyond this many it is cheaper to copy the log again. */
const comparedBatchesMax = 64
/** After a wait for the store or the brokers, reads may exceed their rate to make up for at most this much time. */
const catchUpMs = 100

export interface CopierOptions {
  readonly io: Omit<ClusterIo, 'brokers' | 'request'>
  readonly bytesPerSecond?: number | undefined
  /** Stops the work after the requests in flight. */
  readonly signal?: AbortSignal | undefined
  readonly onCopied?: ((bytes: number) => void) | undefined
  /** Set for the last import, during which all clients wait. It copies nothing again merely to tidy the store. */
  readonly isFinal?: boolean
}

/** Where a copy ends, and what the next batches must agree with. The copy is empty if `start` equals `end`. */
interface Tip extends Pick<LogCopy, 'cleanEnd' | 'purgeEnd' | 'lastTerm' | 'lastCrc'> {
  readonly start: Offset
  readonly end: Offset
}

export class Copier {
  uploadedBytes = 0
  /** Kafka's topics that took so long to copy that they may lack deletions. */
  readonly overdueTopics = new Set<string>()
  readonly #draft: Draft
  readonly #options: CopierOptions
  readonly #chunksInMemory = new Semaphore(copyTuning.chunksMax)
  readonly #smallChunksInMemory = new Semaphore(copyTuning.extentsMax)
  readonly #mergesInMemory = new Semaphore(copyTuning.chunksMax)
  /** The chunks that this run has uploaded, or has compared with the log. */
  readonly #confirmed = new WeakSet<Chunk>()
  /** The logs that a merge could not read. Each further try might wait for a minute. */
  readonly #unreadLogs = new WeakSet<LogSource>()
  #failure: unknown
  #nextReadMs = -Infinity

  constructor (draft: Draft, options: CopierOptions) {
    this.#draft = draft
    this.#options = options
  }

  /** Works on several logs at a time. The first failure stops the others at their next read, and is then thrown. */
  async map<Item, Result> (items: readonly Item[], work: (item: Item) => Promise<Result>): Promise<Result[]> {
    const results: Result[] = []
    this.#failure = undefined
    await forEach([...items.keys()], copyTuning.partitionsMax, async index => {
      this.#options.signal?.throwIfAborted()
      results[index] = await work(items[index]!).catch((error: unknown) => {
        throw this.#failure ??= error
      })
    })
    return results
  }

  /** Copies a log that may change meanwhile, up to its present end if possible. {@link finish} copies the rest. */
  async advance (partition: SourcePartition): Promise<void> {
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      const status = await partition.log.status()
      // The copy may even be ahead, because a new leader does not know at once how much is committed.
      if (tipOf(this.#draft.get(partition), status).end >= status.end) return
      if (await this.#extend(partition, status, true)) return
    }
  }

  /** Replaces small chunks with new objects that hold the same bytes. Each copy is whole at every moment. */
  async merge (partitions: readonly SourcePartition[]): Promise<void> {
    const logs = await this.map(partitions, async partition => {
      const { chunks } = this.#draft.get(partition)
      const status = chunks.length > copyTuning.smallChunksMax ? await unlessDeleted(partition.log.status()) : undefined
      // Deleted messages must not move into a chunk that is kept for longer.
      return { partition, chunks: chunks.filter(({ start }) => start >= (status?.firstOffset ?? Infinity)) }
    })
    await this.map(planMerges(logs), async ({ log: { partition }, groups }) => {
      for (const group of groups) {
        await this.#mergesInMemory.acquire()
        const merged = await unlessDeleted(this.#join(partition, group)).finally(() => this.#mergesInMemory.release())
        const copy = this.#draft.get(partition)
        if (merged === undefined) return await this.#record(emptyCopy(copy))
        await this.#record({
          ...copy,
          chunks: copy.chunks.toSpliced(copy.chunks.indexOf(group[0]!), group.length, merged)
        })
      }
    })
  }

  /** Completes the copy of a log whose bounds no longer change, and stores its state. */
  async finish (partition: CutPartition): Promise<PartitionCopy> {
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      const status = await partition.log.status()
      if (!await this.#extend(partition, status) || !await this.#addHead(partition, status)) continue
      const copy = this.#draft.get(partition)
      const state = copy.state !== undefined && copy.state.sha256 === status.stateSha256
        ? copy.state
        : await this.storeState(partition, await partition.state(), copy.state)
      const finished = { ...copy, ...partition.bounds, state }
      if (status.startsInHole === true) {
        const firstOffset = await this.#batchStart(copy, status.firstOffset).catch(unlessUnusable)
        if (firstOffset === undefined) {
          this.#draft.set(emptyCopy(copy))
          continue
        }
        finished.firstOffset = firstOffset
      }
      if (this.#isOverdue(copy, status)) this.overdueTopics.add(copy.topic)
      await this.#record(finished)
      return finished
    }
    throw new BackupError('failed', `${describe(partition)} kept changing while it was copied`)
  }

  /** Uploads a snapshot, unless `earlier` has the same content. */
  async storeState (log: PartitionName | 'metadata', state: Uint8Array, earlier?: StoredObject): Promise<StoredObject> {
    if (earlier?.sha256 === sha256Of([state])) return earlier
    return await this.#upload(stateName(this.#draft.clusterId, log, this.#options.io.random), [state])
  }

  /** Copies a chunk from another store, within the run's rate and memory. Returns its new name, if it was found. */
  async storeChunk (
    log: PartitionName,
    { start, end, bytes }: Chunk,
    download: () => Promise<Uint8Array | undefined>
  ): Promise<string | undefined> {
    const inMemory = bytes > copyTuning.readBytes ? this.#chunksInMemory : this.#smallChunksInMemory
    await inMemory.acquire()
    try {
      this.#throwIfStopped()
      const batches = await download()
      if (batches === undefined) return undefined
      const name = chunkName(this.#draft.clusterId, log, start, end, this.#options.io.random)
      await this.#draft.store.put(name, [batches])
      this.uploadedBytes += batches.length
      this.#options.onCopied?.(batches.length)
      await this.#keepRate(batches.length)
      return name
    } finally {
      inMemory.release()
    }
  }

  /** Whether the log has lost the copy's last entry, and has another one at that offset. */
  isRewritten (tip: Tip, term: Term | undefined, crc = tip.lastCrc): boolean {
    return term !== tip.lastTerm || crc !== tip.lastCrc
  }

  /** Whether the log may have removed a tombstone that the copy lacks, and whose key still has a value in the copy. */
  mayMissDeletion (tip: Tip, { purgeEnd }: LogStatus): boolean {
    return purgeEnd > tip.end && purgeEnd > tip.cleanEnd
  }

  /**
   * Returns false if the log changed before the copy reached its end.
   * @param isEarly  leaves a small remainder to {@link finish}, or each run would add two small chunks
   */
  async #extend ({ log, ...name }: SourcePartition, status: LogStatus, isEarly = false): Promise<boolean> {
    const { pass } = status
    const copy = { ...await this.#reusablePart(this.#draft.get(name), log, status) }
    if (pass !== undefined) copy.pass ??= { ...pass, wallMs: this.#options.io.clock.wallMs() }
    this.#draft.set(copy)
    if (isEarly && pass === undefined && isNearEnd(copy, status)) return true
    if (!await this.#append(copy, log, status, async longer => await this.#record(longer))) return false
    // A pass that was interrupted or too slow keeps the earlier time, so that it cannot hide a missed deletion.
    const extended = this.#draft.get(name)
    if (pass !== undefined && !this.#isOverdue(extended, status)) {
      const wallMs = Math.max(pass.wallMs, copy.pass!.wallMs)
      this.#draft.set({ ...extended, pass: { wallMs, tombstoneMs: pass.tombstoneMs } })
    }
    return true
  }

  /** Uploads neighbours as one chunk. Returns undefined if neither the log nor the store has one of them intact. */
  async #join ({ log, ...name }: SourcePartition, group: readonly Chunk[]): Promise<Chunk | undefined> {
    const [{ start }, { end }] = [group[0]!, group.at(-1)!]
    const filled = this.#unreadLogs.has(log)
      ? undefined
      : await this.#fillChunk(name, log, { ...emptyCopy(name), start, end: start }, end).catch((error: unknown) => {
        if (!(error instanceof BackupError)) throw error
        this.#unreadLogs.add(log)
      })
    const bytes = filled === undefined ? Buffer.alloc(sizeOf(group)) : Buffer.concat(filled.parts, sizeOf(group))
    filled?.release()
    let isWhole = true
    // Downloads may cost money, so only the chunks that differ from the log are downloaded, as after a compaction.
    await forEach([...group.entries()], copyTuning.extentsMax, async ([index, chunk]) => {
      const at = sizeOf(group.slice(0, index))
      if (sha256Of([bytes.subarray(at, at + chunk.bytes)]) === chunk.sha256) return
      this.#throwIfStopped()
      const stored = await getObject(this.#draft.store, chunk).catch(unlessUnusable)
      if (stored === undefined) isWhole = false
      else bytes.set(stored, at)
      await this.#keepRate(chunk.bytes)
    })
    if (!isWhole) return undefined
    const objectName = chunkName(this.#draft.clusterId, name, start, end, this.#options.io.random)
    return { ...await this.#upload(objectName, [bytes]), start, end }
  }

  #isOverdue (copy: LogCopy, { pass }: LogStatus): boolean {
    return pass !== undefined && copy.chunks.length > 0 && isOverdue(copy.pass, pass, this.#options.io.clock.wallMs())
  }

  /** Returns where the stored batch around `offset` begins, because a restore can divide only a gap. */
  async #batchStart ({ chunks: [chunk] }: LogCopy, offset: Offset): Promise<Offset> {
    if (chunk === undefined || chunk.start >= offset) return offset
    await this.#chunksInMemory.acquire()
    const stored = await getObject(this.#draft.store, chunk).finally(() => this.#chunksInMemory.release())
    const batch = batchesOf(stored).find(batch => nextOffsetOf(batch, 0) > offset)!
    return isGap(batch, 0) ? offset : baseOffsetOf(batch, 0) as Offset
  }

  async #reusablePart (earlier: LogCopy, log: LogSource, status: LogStatus): Promise<LogCopy> {
    const copy: LogCopy = { ...earlier, chunks: earlier.chunks.filter(({ end }) => end > status.firstOffset) }
    const { start, end, purgeEnd = 0 } = tipOf(copy, status)
    const { isFinal = false } = this.#options
    const mayBePurged = status.pass?.tombstoneMs !== undefined
    // Kafka's sizes leave out tiered storage, which only compacted topics cannot use.
    const hasSize = status.pass === undefined || (mayBePurged && status.bytes > 0)
    // Compaction may have shrunk the log to less than half of its copy, which is then worth making again.
    const isWasteful = !isFinal && hasSize && sizeOf(copy.chunks) > 2 * status.bytes
    // Batches from before the copy's start could bring back a key whose tombstone the copy no longer has.
    const needsUnsafeHead = status.firstOffset < start && (purgeEnd > start || mayBePurged)
    if (start === end || end > status.end || isWasteful || needsUnsafeHead) return emptyCopy(copy)
    if (this.#isOverdue(copy, status) || !await this.#endsLikeLog(copy, log, status)) return emptyCopy(copy)
    this.#confirmed.add(copy.chunks.at(-1)!)
    return this.mayMissDeletion(tipOf(copy, status), status) ? emptyCopy(copy) : copy
  }

  /**
   * Compares the copy's last batch with the log's. Terms alone are not enough for a copy from an earlier run, because
   * a broker that was put back to an older state uses the same terms again. It need not even restart for that, because
   * the snapshot of a virtual machine can include its memory.
   */
  async #endsLikeLog (copy: LogCopy, log: LogSource, status: LogStatus): Promise<boolean> {
    const tip = tipOf(copy, status)
    const [lastOffset, lastChunk] = [tip.end - 1 as Offset, copy.chunks.at(-1)!]
    const isSurveyed = tip.end === status.end && status.cleanEnd < tip.end && tip.lastCrc !== undefined
    let crc = isSurveyed ? status.lastCrc : undefined
    if (!this.#confirmed.has(lastChunk) && (crc === undefined || !this.isOfThisHistory(copy))) {
      const read = tip.lastCrc === undefined ? undefined : await this.#read(log, lastOffset, tip.end, 1)
      const last = read?.batches.length ? read.batches : undefined
      // Compaction changes the checksums of batches, so a different one then proves nothing.
      if (last !== undefined && read!.cleanEnd < tip.end) crc = crcOf(last, 0)
      // Kafka keeps no notes, and a final import must not copy a compacted log again while all clients wait.
      const needsProof = status.pass === undefined && !this.isOfThisHistory(copy)
      if (needsProof && !await this.#sharesLastMessage(copy, log, last)) return false
    }
    return !this.isRewritten(tip, await log.termAt(lastOffset), crc)
  }

  /** Whether the cluster has not been put back since the copy was made. One of its brokers may still have been. */
  isOfThisHistory ({ chunks }: LogCopy): boolean {
    return this.#draft.isNoted(chunks.at(-1)!)
  }

  /** @param last  the log's batch at the copy's last offset */
  async #sharesLastMessage (copy: LogCopy, log: LogSource, last: Uint8Array | undefined): Promise<boolean> {
    if (last === undefined || crcOf(last, 0) !== copy.lastCrc) return false
    if (!isTimeless(last)) return true
    // Two histories can have the same control batch at the same offset, such as a new leader's first entry.
    let count = 0
    for (const chunk of copy.chunks.toReversed()) {
      const stored = await getObject(this.#draft.store, chunk).catch(unlessUnusable)
      if (stored === undefined) return false
      for (const batch of [...batchesOf(stored)].filter(batch => !isGap(batch, 0)).reverse()) {
        const offset = baseOffsetOf(batch, 0) as Offset
        const { batches } = await this.#read(log, offset, offset + 1 as Offset, 1)
        if (++count > comparedBatchesMax || batches.length === 0 || crcOf(batches, 0) !== crcOf(batch, 0)) return false
        if (!isTimeless(batch)) return true
      }
    }
    return true
  }

  /** Copies the batches before the copy's start, which this replica has kept longer than the one that was read. */
  async #addHead ({ log, ...name }: SourcePartition, status: LogStatus): Promise<boolean> {
    const copy = this.#draft.get(name)
    const { start } = tipOf(copy, status)
    return await this.#append(emptyCopy(copy), log, { ...status, end: start }, async head => {
      if (tipOf(head, status).end < start) return
      await this.#record({ ...copy, ...compactionOf(copy, head), chunks: [...head.chunks, ...copy.chunks] })
    })
  }

  /**
   * Appends chunks to a copy, up to `status.end`. Returns false if the log stopped continuing the copy.
   * @param onStored  receives the longer copy after each chunk, in order
   */
  async #append (
    copy: LogCopy,
    log: LogSource,
    status: LogStatus,
    onStored: (copy: LogCopy) => Promise<void>
  ): Promise<boolean> {
    let tip = tipOf(copy, status)
    let stored = Promise.resolve()
    try {
      while (tip.end < status.end) {
        const filled = await this.#fillChunk(copy, log, tip, status.end)
        if (filled === undefined) return false
        const { start: _, end, ...facts } = filled.tip
        const start = tip.end
        const name = chunkName(this.#draft.clusterId, copy, start, end, this.#options.io.random)
        const [earlier, upload] = [stored, this.#upload(name, filled.parts).finally(filled.release)]
        stored = Promise.allSettled([earlier, upload]).then(async () => {
          await earlier
          const chunk = { ...await upload, start, end }
          this.#confirmed.add(chunk)
          await onStored(copy = { ...copy, ...facts, chunks: [...copy.chunks, chunk] })
        })
        stored.catch((error: unknown) => {
          this.#failure ??= error
        })
        tip = filled.tip
      }
      return true
    } finally {
      await stored
    }
  }

  /**
   * Reads the batches of one chunk, or returns undefined if the log does not continue `tip`. The chunk counts towards
   * `chunksMax` until `release` is called. A remainder of one read does not count, so many small uploads can overlap.
   */
  async #fillChunk (name: PartitionName, log: LogSource, tip: Tip, end: Offset) {
    const parts: Uint8Array[] = []
    let [bytes, isCounted, isFilled] = [0, false, false]
    const release = (): void => {
      if (isCounted) this.#chunksInMemory.release()
      for (const part of parts.splice(0)) this.#options.io.recycle?.(part)
    }
    try {
      while (tip.end < end && bytes < copyTuning.chunkBytes) {
        const read = await this.#read(log, tip.end, end, Math.min(copyTuning.readBytes, copyTuning.chunkBytes))
        const isEmpty = tip.start === tip.end
        if (read.batches.length === 0) return undefined
        if (!isEmpty && (this.isRewritten(tip, read.previousTerm) || this.mayMissDeletion(tip, read))) return undefined
        const found = intactStart(read.batches)
        const isMisplaced = found.start > tip.end || found.end <= tip.end
        if (isMisplaced || found.bytes < read.batches.length) {
          if (log.suspect?.() === true) continue
          const offset = isMisplaced ? tip.end : found.end
          throw new BackupError('damaged', `${describe(name)} has a damaged batch at offset ${offset}`)
        }
        const part = trimBatches(read.batches, { start: tip.end, end }, describe(name))
        tip = {
          start: tip.start,
          end: Math.min(found.end, end) as Offset,
          lastTerm: found.lastTerm,
          lastCrc: read.cleanEnd < found.end ? crcOf(read.batches, found.lastAt) : undefined,
          ...compactionOf(isEmpty ? read : tip, read)
        }
        parts.push(part)
        bytes += part.length
        this.#options.onCopied?.(part.length)
        if (isCounted || tip.end === end) continue
        await this.#chunksInMemory.acquire()
        isCounted = true
      }
      isFilled = true
      return { parts, tip, release }
    } finally {
      if (!isFilled) release()
    }
  }

  async #read (log: LogSource, offset: Offset, end: Offset, bytesMax: number): Promise<LogRead> {
    this.#throwIfStopped()
    const read = await log.read(offset, end, Math.min(bytesMax, this.#options.bytesPerSecond ?? Infinity))
    await this.#keepRate(read.batches.length)
    return read
  }

  #throwIfStopped (): void {
    this.#options.signal?.throwIfAborted()
    if (this.#failure !== undefined) throw this.#failure
  }

  async #keepRate (readBytes: number): Promise<void> {
    const { io, signal, bytesPerSecond = Infinity } = this.#options
    const nowMs = io.clock.monotonicMs()
    this.#nextReadMs = Math.max(this.#nextReadMs, nowMs - catchUpMs) + 1000 * readBytes / bytesPerSecond
    if (this.#nextReadMs > nowMs) await io.sleep(this.#nextReadMs - nowMs, signal)
  }

  async #upload (name: string, parts: readonly Uint8Array[]): Promise<StoredObject> {
    const object = await putObject(this.#draft.store, name, parts, this.#options.io.nextTurn)
    this.uploadedBytes += object.bytes
    return object
  }

  async #record (copy: LogCopy): Promise<void> {
    this.#draft.set(copy)
    await this.#draft.saveIfDue()
  }
}

const describe = ({ topic, partition }: PartitionName): string => `partition ${partition} of ${topic}`

function tipOf (copy: LogCopy, { firstOffset }: LogStatus): Tip {
  return { ...copy, start: copy.chunks[0]?.start ?? firstOffset, end: copy.chunks.at(-1)?.end ?? firstOffset }
}

/** Whether the copy lacks less than one read. Deletions distort the estimate by size, and gaps the one by offsets. */
function isNearEnd ({ chunks }: LogCopy, { end, bytes }: LogStatus): boolean {
  const last = chunks.at(-1)
  if (last === undefined) return false
  return Math.max(bytes - sizeOf(chunks), (end - last.end) * last.bytes / (last.end - last.start)) <
    copyTuning.readBytes
}

type Compaction = Pick<LogCopy, 'cleanEnd' | 'purgeEnd'>

/** Returns how far a copy that consists of two parts is certainly compacted, and how far it may be purged. */
function compactionOf (a: Compaction, b: Compaction): Compaction {
  return { cleanEnd: Math.min(a.cleanEnd, b.cleanEnd), purgeEnd: Math.max(a.purgeEnd ?? 0, b.purgeEnd ?? 0) }
}
