/** Prints the batches and the damage that `log inspect` finds. */
import { formatBytes } from '../../base/text/units.ts'
import type { Cleaned } from '../../storage/log/compaction/cleaned-file.ts'
import { shapeAsText, shapeOf, timeAsText } from './batch-view.ts'
import type { BatchVisitor, SegmentFile } from './segment-walk.ts'
import { GatheredOutput, isStdoutClosed } from '../terminal/stdout.ts'
import { plural } from '../terminal/table.ts'

export interface ReportFlags {
  readonly json?: boolean
}

export class LogReport implements BatchVisitor {
  /** The number of damaged places found so far. */
  damages = 0
  readonly #isJson: boolean
  readonly #records: typeof import('../messages/record-view.ts') | undefined
  readonly #output = new GatheredOutput()
  #file = ''
  #batches = 0
  #firstOffset = -1
  #lastOffset = -1

  /** @param records  the module that formats records, or undefined to print only batches */
  constructor ({ json = false }: ReportFlags, records: typeof import('../messages/record-view.ts') | undefined) {
    this.#isJson = json
    this.#records = records
  }

  get isFull (): boolean {
    return this.#output.isFull
  }
  get summary (): string {
    return `${plural(this.#batches, 'batch', 'batches')}${
      this.#batches === 0 ? '' : `, offsets ${this.#firstOffset} to ${this.#lastOffset}`
    }`
  }

  begin ({ path, size }: Pick<SegmentFile, 'path' | 'size'>): void {
    this.#file = path
    if (!this.#isJson) this.#print(`${path}  ${formatBytes(size)}`)
  }

  batch (bytes: Uint8Array, at: number, position: number, fault: string | undefined): void {
    const shape = shapeOf(bytes, at, position)
    const batch = bytes.subarray(at, at + shape.bytes)
    const records = fault === undefined ? this.#records : undefined
    if (this.#isJson) {
      this.#print(JSON.stringify({ file: this.#file, ...shape, records: records?.recordsAsJson(batch) }))
    } else this.#print([`  ${shapeAsText(shape)}`, ...records?.recordLines(batch) ?? []].join('\n'))
    if (fault !== undefined) return this.damage(fault, position)
    if (this.#batches++ === 0) this.#firstOffset = shape.firstOffset
    this.#lastOffset = shape.lastOffset
  }

  unreadable (position: number, reason: string, isDamage: boolean): void {
    if (isDamage) this.damage(reason, position)
    else this.note(reason, position)
  }

  /** Prints something unusual that is not damage. */
  note (text: string, position?: number): void {
    this.#print(
      this.#isJson
        ? JSON.stringify({ file: this.#file, position, note: text })
        : `  note: ${position === undefined ? '' : `at ${position}: `}${text}`
    )
  }

  /** Prints how far the replica has compacted its log. */
  cleaned (cleaned: Cleaned): void {
    if (this.#isJson) return this.#print(JSON.stringify({ file: this.#file, ...cleaned }))
    const { cleanEnd, agedEnd, agingEnd, agingSinceMs, purgeFrom, tombstones, edition } = cleaned
    const parts = [
      `compacted below ${cleanEnd}`,
      `${plural(tombstones, 'tombstone')} kept`,
      ...purgeFrom < cleanEnd ? [`next to purge ${purgeFrom}`] : [],
      `aged below ${agedEnd}`,
      ...agingEnd > agedEnd ? [`aging below ${agingEnd} since ${timeAsText(agingSinceMs)}`] : [],
      ...edition === undefined ? [] : [`edition ${edition}`]
    ]
    this.#print(`  ${parts.join(', ')}`)
  }

  /** @param position  the position in the file; left out if the damage concerns the whole file */
  damage (reason: string, position?: number): void {
    this.damages++
    this.#print(
      this.#isJson
        ? JSON.stringify({ file: this.#file, position, damage: reason })
        : `  DAMAGED${position === undefined ? '' : ` at ${position}`}: ${reason}`
    )
  }

  async flush (): Promise<boolean> {
    await this.#output.flush()
    return !isStdoutClosed()
  }

  #print (lines: string): void {
    this.#output.write(Buffer.from(lines))
  }
}
