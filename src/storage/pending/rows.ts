/**
 * The in-memory table of pending messages or jobs. Each field is an array (a *column*), and each message or job is an
 * index into the arrays (a *row*). Bodies stay in the log, so a row costs 28 to 37 bytes, including the index by id.
 * Rarely used fields, such as idempotency keys and the fields of half messages and jobs, are stored separately.
 *
 * When a row is removed, its number is reused. Only {@link Rows.compact} changes the number of a live row.
 */
import { assert } from '../../base/assert.ts'
import { type Column, grownLength, resized, withValues } from '../../base/collections/columns.ts'
import { KeyIndex, MessageColumns, type Rare } from './message-columns.ts'
import { OffsetTable } from './offset-table.ts'
import type { Columns, JobColumns } from './entries.ts'
import { type JobArrays, JobTable } from './job-table.ts'
import { OptionalTable } from './optional-table.ts'
import { unpackedBytesOf } from './packs.ts'
import { type Deadline, type Due, noDoubt } from './deadlines.ts'

/** The states of a row. Their numbers are stored in the log. */
export const RowState = {
  /** A delayed message that waits for its due time. */
  waiting: 1,
  /** A half message, which waits for its producer to commit or roll back. At its due time the producer is asked. */
  prepared: 2,
  /** A prepared message that its producers neither committed nor rolled back, so that an operator must decide. */
  inDoubt: 3,
  /** A job that waits for its due time, and then for a worker. */
  job: 4,
  /** A job that a worker has reserved. */
  reserved: 5,
  /** A job that is set aside until a client kicks it, which puts it back in the queue. */
  buried: 6,
  /** Marks a tube as paused. The due time is the end of the pause, and no job is handed out before then. */
  pause: 7,
  /**
   * A message in an open transaction, which is invisible to clients. This state is never written to the log or a file.
   */
  open: 8,
  /** A message that is delivered only if a client releases it. The due time says when the message expires. */
  held: 9,
  /** A cancellation, release or replacement that the leader has not applied to its target yet. */
  signal: 10,
  /** A schedule of messages or jobs. Its due time is that of its next run. */
  schedule: 11,
  /** A finished job. The body holds the job's result, and the due time says when the result expires. */
  done: 12,
  /** A row that stores a tube's rate and concurrency limits. */
  limits: 13,
  /** The stored response to a call, so that a retry does not take effect twice. It expires at its due time. */
  receipt: 14
} as const
export type RowState = typeof RowState[keyof typeof RowState]

const sizeMin = 64
const [rowBytes, jobBytes, optionalBytes] = [28, 21, 16]
/** The limits for shrinking a nearly empty table. They are mutable so that tests and simulations can lower them. */
export const shrinkLimits = {
  /** A table with at most this capacity in rows is never shrunk. */
  keptSizeMax: 4096,
  /** One call of `compact` moves at most this many messages or jobs, so that the call takes only a few ms. */
  stepMoves: 16_384
}
/** A table shrinks when its capacity exceeds its row count by this factor. */
const sparseRatio = 8
/** If memory is short, it shrinks whenever the rows that it has used exceed its row count by this factor. */
const urgentRatio = 1.25

/** Lets code that holds row numbers veto a renumbering by {@link Rows.compact}, and learn the new number. */
export interface RowMover {
  canMove(row: number): boolean
  /** Called when the row has moved to `to`. `from` is now free. */
  moved(from: number, to: number): void
}

/** Where the body of a message or job is on disk. `segment` identifies the log file by its first offset. */
export interface BodyPlace {
  readonly segment: number
  readonly position: number
  readonly bytes: number
}

/** The columns as a snapshot (see rows-file.ts) stores them. */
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
  /** The three columns of this type are widened when a value does not fit; see {@link withValues}. */
  #ids: Column = new Uint32Array(sizeMin)
  #dueTimes = new Float64Array(sizeMin)
  #files: Column = new Uint8Array(sizeMin)
  #positions = new Uint32Array(sizeMin)
  #sizes: Column = new Uint16Array(sizeMin)
  #states = new Uint8Array(sizeMin)
  readonly #rare = new MessageColumns()
  readonly #byId = new OffsetTable(row => this.#ids[row]!)
  /** How many array slots are in use or freed. The freed slots form a linked list, stored in {@link #positions}. */
  #used = 0
  #free = -1
  /** How many slots took memory at the last {@link compact}, including those above `#used`. */
  #touched = 0
  /** The log segments that hold bodies. `#files` maps each message or job to an index here. Gaps are undefined. */
  readonly #bodyFiles: Array<BodyFile | undefined> = []
  readonly #fileOf = new Map<number, number>()
  #bytes = 0
  /** How many messages or jobs are in each state. Ignore the count for state 0, which marks an unused slot. */
  readonly #counts = new Int32Array(256)
  /** The job columns, or undefined if the rows are messages. */
  readonly jobs: JobTable | undefined
  readonly optional = new OptionalTable()

  constructor (holdsJobs = false) {
    this.#rare.keys.resize(sizeMin)
    if (!holdsJobs) return
    this.jobs = new JobTable()
    this.jobs.resize(sizeMin)
  }

  get count (): number {
    return this.#byId.count
  }
  /** The number of messages with an idempotency key. */
  get keyCount (): number {
    return this.#rare.keys.count
  }
  /** An estimate. Free rows count until the table shrinks. */
  get memoryBytes (): number {
    const rest = this.jobs === undefined
      ? this.#rare.keys.memoryBytes
      : jobBytes * this.#used + this.jobs.keysMemoryBytes
    return rowBytes * this.#used + optionalBytes * this.optional.count + rest
  }
  /** The total size of all bodies on disk, after any compression. */
  get bytes (): number {
    return this.#bytes
  }
  /** The exclusive upper bound of the row numbers in use. */
  get end (): number {
    return this.#used
  }

  /** Returns the number of the row with this id, or -1. */
  find (id: number): number {
    return this.#byId.find(id)
  }
  /** Finds the delayed or held message with this key, even in an open transaction. Returns its row number, or -1. */
  findByKey (idempotencyKey: string): number {
    return this.#rare.keys.find(KeyIndex.delayed, idempotencyKey)
  }
  findHalf (idempotencyKey: string): number {
    return this.#rare.keys.find(KeyIndex.half, idempotencyKey)
  }

  id (row: number): number {
    return this.#ids[row]!
  }
  due (row: number): Deadline {
    return this.#dueTimes[row] as Deadline
  }
  /** Returns the row's {@link RowState}, or 0 if the row number is free. */
  state (row: number): RowState | 0 {
    return (this.#states[row] ?? 0) as RowState | 0
  }
  countIn (state: number): number {
    return this.#counts[state]!
  }
  /** Returns the body's uncompressed size. Use {@link place} for the size on disk, which may be smaller. */
  bodyBytes (row: number): number {
    return (this.optional.has(row) && unpackedBytesOf(this.optional.number(row, 'pack'))) || this.#sizes[row]!
  }
  priority (row: number): number {
    return this.jobs?.priority(row) ?? this.#rare.priorities.get(row)
  }
  rare (row: number): Readonly<Rare> {
    return this.jobs?.get(row) ?? this.#rare.get(row)
  }
  columns (row: number): Columns & Due {
    return { ...this.rare(row), due: this.due(row), state: this.state(row), optional: this.optional.of(row) }
  }
  /** Returns the base offset of the segment that holds the row's body. */
  segment (row: number): number {
    return this.#bodyFiles[this.#files[row]!]!.segment
  }

  place (row: number): BodyPlace {
    return { segment: this.segment(row), position: this.#positions[row]!, bytes: this.#sizes[row]! }
  }

  /** The first offset of the oldest log segment that holds a body still in use, or Infinity if there is none. */
  get oldestSegment (): number {
    let oldest = Infinity
    for (const segment of this.#fileOf.keys()) oldest = Math.min(oldest, segment)
    return oldest
  }

  /**
   * Returns the count and size of the live bodies in the segment with this base offset, or undefined if it has none.
   */
  usageOf (segment: number): Readonly<BodyFile> | undefined {
    return this.#bodyFiles[this.#fileOf.get(segment) ?? -1]
  }

  /** Returns the total size of the bodies in segments that begin before `offset`. */
  bytesBefore (offset: number): number {
    let bytes = 0
    for (const file of this.#bodyFiles) if (file !== undefined && file.segment < offset) bytes += file.bytes
    return bytes
  }

  /** Creates or overwrites a row, and returns its number. */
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
    if (this.#sizes[row] !== bytes) this.#sizes = withValues(this.#sizes, row, Uint32Array.of(bytes), this.#used)
    this.#enterFile(row, segment)
    if (columns.optional !== undefined) this.optional.change(row, columns.optional)
    if (this.jobs !== undefined) this.jobs.add(row, columns as JobColumns, this.#used)
    else this.#rare.change(row, columns, keyIndexOf(columns.state))
    return row
  }

  /**
   * Prepares the table for loading the next part of a snapshot, whose lists continue those of the earlier parts.
   * @param segments  the base offsets of the segments with bodies, indexed by {@link RowColumns.files}
   * @param tubes     the tube names, indexed by {@link JobArrays.tubes}
   */
  beginLoad (rows: number, segments: readonly number[], tubes: readonly string[]): void {
    this.jobs?.beginLoad(tubes)
    if (this.#used + rows > this.#ids.length) this.#resize(Math.max(this.#used + rows, grownLength(this.#used)))
    if (this.#used === 0) this.#byId.reserve(rows)
    for (const segment of segments) this.#fileOf.set(segment, this.#bodyFiles.push({ segment, rows: 0, bytes: 0 }) - 1)
  }

  /** Copies the next messages or jobs from a snapshot's part, stopping before index `end`. Index 0 gets row `base`. */
  load (from: RowColumns, end: number, base: number): void {
    const start = this.#used - base
    const at = this.#used
    this.#ids = withValues(this.#ids, at, from.ids.subarray(start, end), at)
    this.#files = withValues(this.#files, at, from.files.subarray(start, end), at)
    this.#sizes = withValues(this.#sizes, at, from.sizes.subarray(start, end), at)
    this.#dueTimes.set(from.dueTimes.subarray(start, end), at)
    this.#positions.set(from.positions.subarray(start, end), at)
    this.#states.set(from.states.subarray(start, end), at)
    this.#used = base + end
    if (from.jobs !== undefined) this.jobs!.load(from.jobs, start, end, base)
    for (let row = base + start; row < base + end; row++) {
      this.#byId.add(this.#ids[row]!, row)
      this.#counts[this.#states[row]!]!++
      const file = this.#bodyFiles[this.#files[row]!]!
      file.rows++
      file.bytes += this.#sizes[row]!
      this.#bytes += this.#sizes[row]!
    }
  }

  setDue (row: number, due: number): void {
    if (due !== this.#dueTimes[row] && this.optional.number(row, 'beganMs') !== 0) this.optional.change(row, noDoubt)
    this.#dueTimes[row] = due
  }
  setState (row: number, state: number): void {
    this.#counts[this.#states[row]!]!--
    this.#counts[state]!++
    this.#states[row] = state
    this.#index(row)
  }

  setRare (row: number, values: Partial<Rare>): void {
    if (this.jobs !== undefined) return this.jobs.change(row, values)
    this.#rare.change(row, values, keyIndexOf(this.state(row)))
    if (values.idempotencyKey === undefined) this.#index(row)
  }

  /** Moves a message's idempotency key to the index for its state. In an open transaction, it stays where it is. */
  #index (row: number): void {
    const idempotencyKey = this.#rare.keys.of(row)
    if (idempotencyKey === '' || this.state(row) === RowState.open) return
    this.#rare.change(row, { idempotencyKey }, keyIndexOf(this.state(row)))
  }

  remove (row: number): void {
    this.#byId.remove(this.#ids[row]!)
    this.#leaveFile(row)
    this.#forgetRare(row)
    this.setState(row, 0)
    this.#addFree(row)
  }

  /**
   * Shrinks the arrays of a nearly empty table. First moves the messages or jobs near the end of the arrays into free
   * slots at the start. Messages in open transactions are not moved.
   * @returns how many were moved; call this method again until it returns 0
   */
  compact (mover: RowMover, isMemoryShort = false): number {
    const { count } = this
    const touched = this.#touched = Math.max(this.#touched, this.#used)
    const isUrgent = isMemoryShort && touched > Math.max(shrinkLimits.keptSizeMax, urgentRatio * count)
    if (!isUrgent && this.#ids.length <= Math.max(shrinkLimits.keptSizeMax, sparseRatio * count)) return 0
    let moves = 0
    for (let from = this.#used - 1, to = 0; from >= count && moves < shrinkLimits.stepMoves; from--) {
      if (this.#states[from] === 0 || this.#states[from] === RowState.open || !mover.canMove(from)) continue
      to = this.#states.indexOf(0, to)
      this.#move(from, to)
      mover.moved(from, to)
      moves++
    }
    while (this.#used > 0 && this.#states[this.#used - 1] === 0) this.#used--
    // Rebuild the free list from the top down, so that the lowest slots are reused first.
    this.#free = -1
    for (let row = this.#used - 1; row >= 0; row--) if (this.#states[row] === 0) this.#addFree(row)
    if (isUrgent && touched > urgentRatio * this.#used) this.#resize(Math.max(sizeMin, this.#used))
    else if (!isUrgent && sizeFor(this.#used) < this.#ids.length) this.#resize(sizeFor(this.#used))
    return moves
  }

  checkInvariants (): void {
    const used: number[] = []
    const counts: number[] = []
    const usages = this.#bodyFiles.map(() => ({ rows: 0, bytes: 0 }))
    for (let row = 0; row < this.#used; row++) {
      const state = this.#states[row]!
      if (state === 0) continue
      assert(this.find(this.#ids[row]!) === row, 'each row is found by its id')
      used.push(row)
      counts[state] = (counts[state] ?? 0) + 1
      usages[this.#files[row]!]!.rows++
      usages[this.#files[row]!]!.bytes += this.#sizes[row]!
    }
    assert(this.count === used.length, 'the index of ids has only the rows in use')
    for (const state of Object.values(RowState)) {
      assert(this.countIn(state) === (counts[state] ?? 0), 'the rows of each state are counted')
    }
    for (const [number, file] of this.#bodyFiles.entries()) {
      const { rows, bytes } = usages[number]!
      assert(rows === (file?.rows ?? 0) && bytes === (file?.bytes ?? 0), 'each segment counts the bodies in it')
      assert(file === undefined || this.#fileOf.get(file.segment) === number, 'each segment is found by its offset')
    }
    assert(this.#fileOf.size === usages.filter(({ rows }) => rows > 0).length, 'only a body keeps a segment')
    assert(this.#bytes === usages.reduce((sum, { bytes }) => sum + bytes, 0), 'the size is that of all bodies')
    let freeCount = 0
    for (let row = this.#free; row !== -1; row = this.#positions[row]! - 1) {
      assert(this.#states[row] === 0 && ++freeCount <= this.#used, 'the list of free rows has only free rows')
    }
    assert(freeCount + used.length === this.#used, 'every row is in use or in the list of free rows')
    this.#rare.checkInvariants(used)
    this.jobs?.checkInvariants(used)
  }

  /** Moves a message or job to an unused slot. This breaks the list of free slots, so the caller must rebuild it. */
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
      if (row === this.#ids.length) this.#resize(grownLength(row))
    }
    this.#ids[row] = id
    if (this.#ids[row] !== id) this.#ids = withValues(this.#ids, row, Float64Array.of(id), this.#used)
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
    if (this.#files[row] !== number) this.#files = withValues(this.#files, row, Uint32Array.of(number), this.#used)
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
    this.optional.remove(row)
    if (this.jobs !== undefined) return this.jobs.remove(row)
    this.#rare.remove(row)
  }

  #resize (size: number): void {
    this.#touched = Math.min(this.#touched, size)
    this.#rare.keys.resize(size)
    this.#ids = resized(this.#ids, size)
    this.#dueTimes = resized(this.#dueTimes, size)
    this.#files = resized(this.#files, size)
    this.#positions = resized(this.#positions, size)
    this.#sizes = resized(this.#sizes, size)
    this.#states = resized(this.#states, size)
    this.jobs?.resize(size)
  }
}

const sizeFor = (rows: number): number => Math.max(sizeMin, 2 ** Math.ceil(Math.log2(rows)))

function keyIndexOf (state: number): KeyIndex | undefined {
  if (state === RowState.waiting || state === RowState.held) return KeyIndex.delayed
  return state === RowState.prepared || state === RowState.inDoubt ? KeyIndex.half : undefined
}
