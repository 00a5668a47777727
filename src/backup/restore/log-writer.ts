/**
 * Writes a new log's files as a clean stop would leave them: segments, indexes, a snapshot and a checkpoint. The broker
 * therefore opens a restored log without reading it again.
 *
 * Three things are left to the running broker. It rebuilds the table of pending messages from the log, compacts the log
 * again from its start, and begins without saved votes, in the term of the log's last entry.
 *
 * A backup does not say when its messages were appended, so they age from the restore. Those of an import keep the ages
 * that Kafka gave them, which are their timestamps.
 */
import type { LogBounds } from '../../backup/manifest.ts'
import type { Offset, Term } from '../../base/ids.ts'
import { writeAt } from '../../storage/disk/checked-file.ts'
import { type Disk, withFile } from '../../storage/disk/disk.ts'
import { LeaderEpochs } from '../../storage/log/leader-epochs.ts'
import type { LogConfig } from '../../storage/log/log-config.ts'
import { Checkpointer } from '../../storage/log/recovery/checkpointer.ts'
import { StateSnapshots } from '../../storage/log/recovery/state-snapshots.ts'
import { segmentSpanMax } from '../../storage/log/segments/offset-index.ts'
import { appendIndexes, saveIndexes } from '../../storage/log/segments/segment-files.ts'
import { Segment, segmentPath } from '../../storage/log/segments/segment.ts'
import { isControl, isHidden, leaderEpochOf, maxTimestampOf, nextOffsetOf } from '../../protocol/record/record-batch.ts'

export type LogStart = Pick<LogBounds, 'firstOffset' | 'previousTerm' | 'logStart' | 'visibleStart'>

export class LogWriter {
  readonly #disk: Disk
  readonly #directory: string
  readonly #config: LogConfig
  readonly #start: LogStart
  readonly #isImport: boolean
  readonly #epochs = new LeaderEpochs()
  #segment: Segment
  #visibleEnd: Offset
  /** The batches that the newest segment counts, but that are not in its file yet. */
  readonly #unwritten: Uint8Array[] = []
  /** Whether the newest segment has messages without a timestamp, which age with their file. */
  #hasUntimed = false
  /** The segments of an import that were closed since the last message. */
  readonly #undated: Segment[] = []
  end: Offset

  /** @param directory  an empty folder */
  constructor (disk: Disk, directory: string, config: LogConfig, start: LogStart, isImport = false) {
    this.#disk = disk
    this.#directory = directory
    this.#config = config
    this.#start = start
    this.#isImport = isImport
    this.#epochs.restart(start.previousTerm, start.firstOffset)
    this.#segment = new Segment(start.firstOffset, 0)
    this.#visibleEnd = start.visibleStart
    this.end = start.firstOffset
  }

  get lastTerm (): Term {
    return this.#epochs.lastTerm
  }

  /** Appends batches that continue the log. */
  async append (batches: Iterable<Uint8Array>): Promise<void> {
    const { segmentBytesMax, indexIntervalBytes } = this.#config
    for (const batch of batches) {
      const end = nextOffsetOf(batch, 0) as Offset
      const { size, base } = this.#segment
      if (size > 0 && (size + batch.length > segmentBytesMax || end - base > segmentSpanMax)) await this.#roll()
      const timestamp = isControl(batch, 0) ? -1 : maxTimestampOf(batch, 0)
      if (timestamp < 0) this.#hasUntimed ||= !isControl(batch, 0)
      else if (this.#undated.length > 0) await this.#backdate(timestamp)
      this.#segment.add(this.end, batch.length, timestamp, indexIntervalBytes)
      this.#epochs.assign(leaderEpochOf(batch, 0) as Term, this.end)
      if (!isHidden(batch, 0) && end > this.#visibleEnd) this.#visibleEnd = end
      this.end = end
      this.#queue(batch)
    }
    if (this.#unwritten.length > 0) await this.#write()
  }

  /**
   * Makes the log durable, and marks all of it as committed. The caller syncs the parent folder.
   * @param snapshot  the replica's state at the log's end
   */
  async finish (snapshot: Uint8Array): Promise<void> {
    const lastMs = this.#segment.maxTimestamp!
    // The first election would renew the file of the last messages.
    if (this.#isImport && lastMs >= 0) await this.#roll().then(() => this.#backdate(lastMs))
    const disk = this.#disk
    const directory = this.#directory
    const segment = this.#segment
    const indexEntries = segment.index!.count
    await this.#write()
    if (indexEntries > 0) await appendIndexes(disk, directory, segment, indexEntries)
    await (await StateSnapshots.open(disk, directory, this.end)).save(this.end, snapshot)
    const end = { offset: this.end, segmentBase: segment.base, segmentSize: segment.size }
    const checkpoint = {
      durable: end,
      written: end,
      highWatermark: this.end,
      logStartOffset: this.#start.logStart,
      ordered: true,
      maxTimestamp: segment.maxTimestamp!,
      maxTimestampOffset: segment.maxTimestampOffset,
      indexEntries,
      visible: { start: this.#start.visibleStart, end: this.#visibleEnd }
    }
    const checkpoints = new Checkpointer(disk, directory, 0, 0)
    await checkpoints.save(checkpoint, this.#epochs, true)
    await checkpoints.close()
  }

  /** Joins batches that are adjacent in memory, so that a chunk of small batches is written in one piece. */
  #queue (batch: Uint8Array): void {
    const last = this.#unwritten.at(-1)
    if (last?.buffer === batch.buffer && last.byteOffset + last.length === batch.byteOffset) {
      this.#unwritten[this.#unwritten.length - 1] = new Uint8Array(
        last.buffer,
        last.byteOffset,
        last.length + batch.length
      )
    } else this.#unwritten.push(batch)
  }

  async #roll (): Promise<void> {
    await this.#write()
    await saveIndexes(this.#disk, this.#directory, this.#segment)
    if (this.#isImport && !this.#hasUntimed) this.#undated.push(this.#segment)
    this.#segment = new Segment(this.end, 0)
    this.#hasUntimed = false
  }

  /** Gives the files the time of the next message, because the segments of a wide hole have none of their own. */
  async #backdate (nextMs: number): Promise<void> {
    for (const { base, maxTimestamp } of this.#undated.splice(0)) {
      const path = segmentPath(this.#directory, base, 'log')
      const newestMs = Math.max(nextMs, maxTimestamp!)
      if (newestMs < (await this.#disk.stat(path))!.modifiedMs) await this.#disk.setModified(path, newestMs)
    }
  }

  /** Creates the segment's file if it is missing, and durably writes the queued batches. */
  async #write (): Promise<void> {
    const segment = this.#segment
    await withFile(await this.#disk.open(segmentPath(this.#directory, segment.base, 'log'), 'write'), async file => {
      if (this.#unwritten.length > 0) await writeAt(file, this.#unwritten.splice(0), segment.writtenSize, true)
      segment.writtenSize = segment.size
    })
  }
}
