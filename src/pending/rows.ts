/**
 * The rows of a pending store, as columns: a row costs about 36 bytes with its place in the table of ids, however large its message is,
 * which stays in the log. What few rows have, own ids and all that half messages and jobs need, stands apart.
 *
 * The number of a row that ended is given to another. Only {@link Rows.compact} changes that of a living row.
 */
import { OffsetTable } from './offset-table.ts'
import type { Columns, JobColumns } from './entries.ts'
import { type JobArrays, JobTable } from './job-table.ts'

/** What a row waits for; its number stands in the log. */
export const RowState = {
  /** For its time: a delayed message. */
  waiting: 1,
  /** For its producer: a half message, due when that is asked next. */
  prepared: 2,
  /** For an operator: a half message whose producer did not know. */
  inDoubt: 3,
  /** For a worker, once its time has come: a job. */
  job: 4,
  /** For the worker that has it. */
  reserved: 5,
  /** For somebody who kicks it. */
  buried: 6,
  /** No job, but a tube's pause: none of its jobs is given out before this is due. */
  pause: 7,
  /** For the end of its producer's transaction: nobody is told of such a message. This number stands in no log and no file. */
  open: 8
} as const

const sizeMin = 64
/** Tests and simulations make them less. */
export const shrinkLimits = {
  /** A table with this capacity in rows is left as it is. */
  keptSizeMax: 4096,
  /** Rows that one step moves: some milliseconds. */
  stepMoves: 16_384
}
/** A table shrinks when it has this many places for each row. */
const sparseRatio = 8

/** Knows rows by their numbers. */
export interface RowMover {
  canMove(row: number): boolean
  /** All columns are at `to` now, and `from` is free. */
  moved(from: number, to: number): void
}

/** Columns in which most rows have nothing. */
interface Rare {
  idempotencyKey: string
  priority: number
  attempts: number
  token: number
}
const plain: Readonly<Rare> = { idempotencyKey: '', priority: 0, attempts: 0, token: 0 }

/** Where the body of a row stands: in the file of the segment that begins at `segment`. */
export interface BodyPlace {
  readonly segment: number
  readonly position: number
  readonly bytes: number
}

/** Rows as they are saved. */
export interface RowColumns {
  readonly ids: Float64Array
  readonly dueTimes: Float64Array
  readonly files: Uint32Array
  readonly positions: Uint32Array
  readonly sizes: Uint32Array
  readonly states: Uint8Array
  readonly jobs: JobArrays | undefined
}

interface BodyFile {
  readonly segment: number
  rows: number
  bytes: number
}

export class Rows {
  #ids = new Float64Array(sizeMin)
  #dueTimes = new Float64Array(sizeMin)
  #files = new Uint32Array(sizeMin)
  #positions = new Uint32Array(sizeMin)
  #sizes = new Uint32Array(sizeMin)
  #states = new Uint8Array(sizeMin)
  readonly #rare = new Map<number, Rare>()
  readonly #byIdempotencyKey = new Map<string, number>()
  readonly #byId = new OffsetTable(row => this.#ids[row]!)
  /** Rows that were used so far; numbers of ended ones are chained by {@link #positions}. */
  #used = 0
  #free = -1
  /** Files with living bodies, by their number; the numbers of others are free. */
  readonly #bodyFiles: Array<BodyFile | undefined> = []
  readonly #fileOf = new Map<number, number>()
  #bytes = 0
  /** Rows in each state; what it says of free numbers means nothing. */
  readonly #counts = new Int32Array(256)
  /** Undefined: the rows are messages. */
  readonly jobs: JobTable | undefined

  constructor (holdsJobs = false) {
    if (!holdsJobs) return
    this.jobs = new JobTable()
    this.jobs.resize(sizeMin)
  }

  get count (): number {
    return this.#byId.count
  }
  /** Of all bodies. */
  get bytes (): number {
    return this.#bytes
  }
  /** Numbers of rows are below this. */
  get end (): number {
    return this.#used
  }

  /** -1: there is no such row. */
  find (id: number): number {
    return this.#byId.find(id)
  }
  findByKey (idempotencyKey: string): number {
    return this.#byIdempotencyKey.get(idempotencyKey) ?? -1
  }

  id (row: number): number {
    return this.#ids[row]!
  }
  due (row: number): number {
    return this.#dueTimes[row]!
  }
  /** 0: the number is free. */
  state (row: number): number {
    return this.#states[row] ?? 0
  }
  /** How many rows are in a state, see {@link RowState}. */
  countIn (state: number): number {
    return this.#counts[state]!
  }
  bodyBytes (row: number): number {
    return this.#sizes[row]!
  }
  rare (row: number): Readonly<Rare> {
    return this.jobs?.get(row) ?? this.#rare.get(row) ?? plain
  }
  columns (row: number): Columns {
    return { ...this.rare(row), due: this.due(row), state: this.state(row) }
  }
  /** The first offset of the file with its body. */
  segment (row: number): number {
    return this.#bodyFiles[this.#files[row]!]!.segment
  }

  place (row: number): BodyPlace {
    return { segment: this.segment(row), position: this.#positions[row]!, bytes: this.#sizes[row]! }
  }

  /** The first offset of the oldest file that a living row needs; Infinity: no file is needed. */
  get oldestSegment (): number {
    let oldest = Infinity
    for (const segment of this.#fileOf.keys()) oldest = Math.min(oldest, segment)
    return oldest
  }

  /** The living bodies in the file of the segment that begins there; undefined: there is none. */
  usageOf (segment: number): Readonly<BodyFile> | undefined {
    return this.#bodyFiles[this.#fileOf.get(segment) ?? -1]
  }

  /** Of all bodies in files that begin before `offset`. */
  bytesBefore (offset: number): number {
    let bytes = 0
    for (const file of this.#bodyFiles) if (file !== undefined && file.segment < offset) bytes += file.bytes
    return bytes
  }

  /** Makes a row, or sets all of it. @returns its number */
  set (id: number, columns: Columns, { segment, position, bytes }: BodyPlace): number {
    let row = this.find(id)
    if (row === -1) row = this.#add(id)
    else {
      this.#leaveFile(row)
      this.#forgetRare(row)
    }
    this.#dueTimes[row] = columns.due
    this.setState(row, columns.state)
    this.#positions[row] = position
    this.#sizes[row] = bytes
    this.#enterFile(row, segment)
    if (this.jobs !== undefined) {
      this.jobs.add(row, columns as JobColumns)
      return row
    }
    const { idempotencyKey, priority, attempts, token } = columns
    if (idempotencyKey !== '' || priority !== 0 || attempts !== 0 || token !== 0) {
      this.setRare(row, { idempotencyKey, priority, attempts, token })
    }
    return row
  }

  /**
   * Gets ready for rows that were saved.
   * @param segments  of the files with their bodies, by the numbers that {@link RowColumns.files} has
   * @param tubes     of jobs, by the numbers that {@link JobArrays.tubes} has
   */
  beginLoad (rows: number, segments: readonly number[], tubes: readonly string[]): void {
    this.jobs?.beginLoad(tubes)
    this.#resize(sizeFor(rows))
    this.#byId.reserve(rows)
    for (const [number, segment] of segments.entries()) {
      this.#bodyFiles.push({ segment, rows: 0, bytes: 0 })
      this.#fileOf.set(segment, number)
    }
  }

  /** Takes in saved rows, a piece after the other, each of its length at the place where the last one ended. They get the numbers at which they stand in the columns. */
  load (from: RowColumns, end: number): void {
    const start = this.#used
    for (
      const [to, column] of [
        [this.#ids, from.ids],
        [this.#dueTimes, from.dueTimes],
        [this.#files, from.files],
        [this.#positions, from.positions],
        [this.#sizes, from.sizes],
        [this.#states, from.states]
      ] as const
    ) to.set(column.subarray(start, end), start)
    this.#used = end
    if (from.jobs !== undefined) this.jobs!.load(from.jobs, start, end)
    for (let row = start; row < end; row++) {
      this.#byId.add(this.#ids[row]!, row)
      this.#counts[this.#states[row]!]!++
      const file = this.#bodyFiles[this.#files[row]!]!
      file.rows++
      file.bytes += this.#sizes[row]!
      this.#bytes += this.#sizes[row]!
    }
  }

  setDue (row: number, due: number): void {
    this.#dueTimes[row] = due
  }
  setState (row: number, state: number): void {
    this.#counts[this.#states[row]!]!--
    this.#counts[state]!++
    this.#states[row] = state
  }

  setRare (row: number, values: Partial<Rare>): void {
    if (this.jobs !== undefined) return this.jobs.change(row, values)
    const rare = { ...this.rare(row), ...values }
    this.#rare.set(row, rare)
    if (rare.idempotencyKey !== '') this.#byIdempotencyKey.set(rare.idempotencyKey, row)
  }

  remove (row: number): void {
    this.#byId.remove(this.#ids[row]!)
    this.#leaveFile(row)
    this.#forgetRare(row)
    this.setState(row, 0)
    this.#addFree(row)
  }

  /**
   * Gives back the memory of a table that is nearly empty. The few rows that outlive a burst may have any numbers, so
   * the highest ones move to free low ones first. Rows of open transactions stay.
   * @returns how many rows moved; call it again until that is 0
   */
  compact (mover: RowMover): number {
    const { count } = this
    if (this.#ids.length <= Math.max(shrinkLimits.keptSizeMax, sparseRatio * count)) return 0
    let moves = 0
    for (let from = this.#used - 1, to = 0; from >= count && moves < shrinkLimits.stepMoves; from--) {
      if (this.#states[from] === 0 || this.#states[from] === RowState.open || !mover.canMove(from)) continue
      to = this.#states.indexOf(0, to)
      this.#move(from, to)
      mover.moved(from, to)
      moves++
    }
    while (this.#used > 0 && this.#states[this.#used - 1] === 0) this.#used--
    // New rows get the lowest numbers.
    this.#free = -1
    for (let row = this.#used - 1; row >= 0; row--) if (this.#states[row] === 0) this.#addFree(row)
    if (sizeFor(this.#used) < this.#ids.length) this.#resize(sizeFor(this.#used))
    return moves
  }

  /** Leaves the chain of free numbers broken. */
  #move (from: number, to: number): void {
    const [id, columns, place] = [this.id(from), this.columns(from), this.place(from)]
    this.remove(from)
    this.#addFree(to)
    this.set(id, columns, place)
  }

  #addFree (row: number): void {
    this.#positions[row] = this.#free + 1
    this.#free = row
  }

  #add (id: number): number {
    let row = this.#free
    if (row !== -1) this.#free = this.#positions[row]! - 1
    else {
      row = this.#used++
      if (row === this.#ids.length) this.#resize(2 * row)
    }
    this.#ids[row] = id
    this.#byId.add(id, row)
    return row
  }

  #enterFile (row: number, segment: number): void {
    let number = this.#fileOf.get(segment)
    if (number === undefined) {
      number = this.#bodyFiles.indexOf(undefined)
      if (number === -1) number = this.#bodyFiles.length
      this.#bodyFiles[number] = { segment, rows: 0, bytes: 0 }
      this.#fileOf.set(segment, number)
    }
    const file = this.#bodyFiles[number]!
    file.rows++
    file.bytes += this.#sizes[row]!
    this.#bytes += this.#sizes[row]!
    this.#files[row] = number
  }

  #leaveFile (row: number): void {
    const number = this.#files[row]!
    const file = this.#bodyFiles[number]!
    file.bytes -= this.#sizes[row]!
    this.#bytes -= this.#sizes[row]!
    if (--file.rows > 0) return
    this.#bodyFiles[number] = undefined
    this.#fileOf.delete(file.segment)
  }

  #forgetRare (row: number): void {
    if (this.jobs !== undefined) return this.jobs.remove(row)
    const { idempotencyKey } = this.rare(row)
    if (idempotencyKey !== '') this.#byIdempotencyKey.delete(idempotencyKey)
    this.#rare.delete(row)
  }

  /** Memory that no row has touched is not there yet: doubling costs address space alone. */
  #resize (size: number): void {
    const copied = <T extends Float64Array | Uint32Array | Uint8Array>(from: T, to: T): T => {
      to.set(from.subarray(0, size))
      return to
    }
    this.#ids = copied(this.#ids, new Float64Array(size))
    this.#dueTimes = copied(this.#dueTimes, new Float64Array(size))
    this.#files = copied(this.#files, new Uint32Array(size))
    this.#positions = copied(this.#positions, new Uint32Array(size))
    this.#sizes = copied(this.#sizes, new Uint32Array(size))
    this.#states = copied(this.#states, new Uint8Array(size))
    this.jobs?.resize(size)
  }
}

const sizeFor = (rows: number): number => Math.max(sizeMin, 2 ** Math.ceil(Math.log2(rows)))
