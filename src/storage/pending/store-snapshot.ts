/**
 * The snapshot of a store (a `.rows` file), so that a start need not replay the whole log. The snapshot is fuzzy,
 * because it is written in pieces while the store advances from `start` to `end`. A store loaded from it replays the
 * log from `start`, and is correct from `end` on because all entries hold absolute values.
 *
 * ```
 *  start f64 | capacity f64 | count f64 | outcomes f64
 *  capacity × (id f64) | × (due f64) | × (file u32) | × (position u32) | × (size u32) | × (state u8), padded to 8 bytes
 *    for jobs: × (token f64) | × (TTR f64) | × (priority u32) | × (tube u32) | × (attempts u16), padded to 8 bytes
 *  outcomes × (id f64) | × (offset f64) | × (outcome u8), padded to 8 bytes
 *  MessagePack [[segment, …], [piece, …], [tube, …]]
 *
 *  piece: MessagePack [index after its last slot, [rare, …], [index, tag, value, index, tag, value, …]?, [text, …]?]
 *  rare:  [index, idempotency key, priority, attempts, token, crashes?]
 * ```
 * Each `index, tag, value` is an optional column. A text value is an index into the texts of all pieces so far.
 *
 * A large store is written in *parts*, so that its file is never all in memory. Each part has this layout and one
 * piece. Its segments and tubes continue the lists of the earlier parts, and only the last part has outcomes.
 *
 * Numbers are little-endian, the processors' native order. Writing and loading both proceed in pieces, because a
 * million slots at once would block the thread for a second.
 */
import { decode, encode, encodeInPlace } from '../../base/encoding/msgpack.ts'
import { isArrayBuffer } from '../../base/host/realms.ts'
import { type JobArrays, jobArrayBytes, type JobTable } from './job-table.ts'
import { isTextTag } from './optional-columns.ts'
import { PendingStore } from './store.ts'
import { type SlotColumns, type PendingSlots, SlotState } from './slots.ts'

/** One call of `step` serializes at most this many messages or jobs, to block the thread for only a few ms. */
const stepSlots = 8192
/** A step ends early once its new texts are this long, because encoding takes about four times their memory. */
const stepTextLength = 1 << 19
const stepOutcomes = 32_768
const headNumbers = 4
const upTo8 = (bytes: number): number => bytes + 7 & ~7
/** The size in the file of the record of how a message or job ended: its id, offset and outcome code. */
const outcomeBytes = 17
/** The size of one slot across all columns. */
const slotBytes = 8 + 8 + 4 + 4 + 4 + 1
const columnsBytes = (slots: number, holdsJobs: boolean): number =>
  upTo8(slotBytes * slots) + (holdsJobs ? upTo8(jobArrayBytes * slots) : 0)

type Rare = readonly [
  index: number,
  idempotencyKey: string,
  priority: number,
  attempts: number,
  token: number,
  crashes?: number
]
type Piece = readonly [end: number, rare: readonly Rare[], optional?: readonly number[], texts?: readonly string[]]
/** The MessagePack part of the file. `tubes` may be missing if the file stores messages rather than jobs. */
type Rest = readonly [segments: readonly number[], pieces: readonly Uint8Array[], tubes?: readonly string[]]

class Columns implements SlotColumns {
  readonly ids: Float64Array
  readonly dueTimes: Float64Array
  readonly files: Uint32Array
  readonly positions: Uint32Array
  readonly sizes: Uint32Array
  readonly states: Uint8Array
  readonly jobs: JobArrays | undefined
  readonly end: number

  constructor (buffer: ArrayBuffer, start: number, capacity: number, holdsJobs: boolean) {
    let at = start
    const next = (bytes: number): number => {
      at += bytes * capacity
      return at - bytes * capacity
    }
    this.ids = new Float64Array(buffer, next(8), capacity)
    this.dueTimes = new Float64Array(buffer, next(8), capacity)
    this.files = new Uint32Array(buffer, next(4), capacity)
    this.positions = new Uint32Array(buffer, next(4), capacity)
    this.sizes = new Uint32Array(buffer, next(4), capacity)
    this.states = new Uint8Array(buffer, next(1), capacity)
    at = upTo8(at)
    if (holdsJobs) {
      this.jobs = {
        tokens: new Float64Array(buffer, next(8), capacity),
        ttrs: new Float64Array(buffer, next(8), capacity),
        priorities: new Uint32Array(buffer, next(4), capacity),
        tubes: new Uint32Array(buffer, next(4), capacity),
        attempts: new Uint16Array(buffer, next(2), capacity)
      }
    }
    this.end = upTo8(at)
  }

  get arrays (): Array<Float64Array | Uint32Array | Uint16Array | Uint8Array> {
    const { ids, dueTimes, files, positions, sizes, states, jobs } = this
    const ofJobs = jobs === undefined ? [] : [jobs.tokens, jobs.ttrs, jobs.priorities, jobs.tubes, jobs.attempts]
    return [ids, dueTimes, files, positions, sizes, states, ...ofJobs]
  }
}

/** Writes a snapshot of the pending messages or jobs, a few thousand at a time so that the thread is not blocked. */
export class SnapshotWriter {
  readonly #store: PendingStore
  readonly #isMoving: boolean
  readonly #start: number
  readonly #capacity: number
  readonly #columns: Columns
  /** The segments, tubes and pieces that are new in this part. */
  readonly #segments: number[] = []
  readonly #newTubes: string[] = []
  readonly #pieces: Uint8Array[] = []
  readonly #fileOf = new Map<number, number>()
  #rare: Rare[] = []
  #optional: number[] = []
  /** The index in the file's string table of each string that several slots have. */
  readonly #textNumbers = new Map<string, number>()
  #textCount = 0
  /** The strings that are new in this step, and their total length. */
  #texts: string[] = []
  #textLength = 0
  /** Maps each tube's name to the number by which the file's slots refer to it. */
  readonly #tubes = new Map<string, number>()
  #next = 0
  #count = 0

  /**
   * @param isMoving  includes the slots of open transactions, for {@link PendingStore.reopen} on another thread
   * @param isInParts  the caller calls {@link finish} after every step
   */
  constructor (store: PendingStore, isMoving = false, isInParts = false) {
    this.#store = store
    this.#isMoving = isMoving
    this.#start = isMoving ? store.appliedEnd : store.settledEnd
    this.#capacity = store.slots.end
    const holdsJobs = store.slots.jobs !== undefined
    const slots = isInParts ? stepSlots : this.#capacity
    this.#columns = new Columns(new ArrayBuffer(columnsBytes(slots, holdsJobs)), 0, slots, holdsJobs)
  }

  /** Serializes the next slots. @returns whether all slots are done */
  step (): boolean {
    const { slots } = this.#store
    const end = Math.min(this.#capacity, this.#next + stepSlots)
    for (; this.#next < end && this.#textLength < stepTextLength; this.#next++) {
      const state = slots.state(this.#next)
      // Messages of open transactions are left out, because replaying the log after the snapshot adds them again.
      if (state !== 0 && (state !== SlotState.open || this.#isMoving)) this.#add(slots, this.#next)
    }
    const piece: Piece = this.#optional.length === 0
      ? [this.#count, this.#rare]
      : [this.#count, this.#rare, this.#optional, this.#texts]
    this.#pieces.push(encode(piece))
    this.#rare = []
    this.#optional = []
    this.#texts = []
    this.#textLength = 0
    return this.#next === this.#capacity
  }

  /** Returns the snapshot or its next part. After loading, the log must be replayed up to where the store is now. */
  finish (): Uint8Array {
    const { outcomes } = this.#store
    const count = this.#next === this.#capacity ? outcomes.count : 0
    const [segments, pieces, tubes] = [this.#segments.splice(0), this.#pieces.splice(0), this.#newTubes.splice(0)]
    const rest = encodeInPlace((tubes.length === 0 ? [segments, pieces] : [segments, pieces, tubes]) satisfies Rest)
    const holdsJobs = this.#columns.jobs !== undefined
    const outcomesStart = headNumbers * 8 + columnsBytes(this.#count, holdsJobs)
    const restStart = outcomesStart + upTo8(outcomeBytes * count)
    const bytes = new Uint8Array(restStart + rest.length)
    new Float64Array(bytes.buffer, 0, headNumbers).set([this.#start, this.#count, this.#count, count])
    // Copy only the filled part of each array. After a burst of messages has drained, the arrays are mostly empty.
    const { arrays } = this.#columns
    for (const [i, to] of new Columns(bytes.buffer, headNumbers * 8, this.#count, holdsJobs).arrays.entries()) {
      to.set(arrays[i]!.subarray(0, to.length))
    }
    const numbers = new Float64Array(bytes.buffer, outcomesStart, 2 * count)
    let i = 0
    for (const [id, outcome, offset] of count === 0 ? [] : outcomes.entries()) {
      numbers[i] = id
      numbers[count + i] = offset
      bytes[outcomesStart + 16 * count + i++] = outcome
    }
    bytes.set(rest, restStart)
    this.#count = 0
    return bytes
  }

  #add (slots: PendingSlots, slot: number): void {
    const columns = this.#columns
    const index = this.#count++
    const { segment, position, bytes } = slots.place(slot)
    let file = this.#fileOf.get(segment)
    if (file === undefined) {
      this.#fileOf.set(segment, file = this.#fileOf.size)
      this.#segments.push(segment)
    }
    columns.ids[index] = slots.id(slot)
    columns.dueTimes[index] = slots.due(slot)
    columns.files[index] = file
    columns.positions[index] = position
    columns.sizes[index] = bytes
    columns.states[index] = slots.state(slot) === SlotState.open ? this.#store.stateAtCommit(slot) : slots.state(slot)
    if (slots.optional.has(slot)) this.#addOptional(slots, slot, index)
    const crashes = slots.jobs?.crashes(slot) ?? 0
    if (slots.jobs !== undefined) {
      this.#addJob(slots.jobs, slot, columns.jobs!, index)
      if (crashes === 0 && slots.jobs.idempotencyKey(slot) === '') return
    }
    const { idempotencyKey, priority, attempts, token } = slots.rare(slot)
    if (crashes > 0) this.#rare.push([index, idempotencyKey, priority, attempts, token, crashes])
    else if (idempotencyKey !== '' || priority !== 0 || attempts !== 0 || token !== 0) {
      this.#rare.push([index, idempotencyKey, priority, attempts, token])
    }
  }

  #addOptional (slots: PendingSlots, slot: number, index: number): void {
    slots.optional.forEach(slot, (tag, value, isShared) => {
      this.#optional.push(index, tag, typeof value === 'string' ? this.#numberOf(value, isShared) : value)
    })
  }

  #numberOf (text: string, isShared: boolean): number {
    const known = isShared ? this.#textNumbers.get(text) : undefined
    if (known !== undefined) return known
    if (isShared) this.#textNumbers.set(text, this.#textCount)
    this.#texts.push(text)
    this.#textLength += text.length
    return this.#textCount++
  }

  #addJob (
    jobs: JobTable,
    slot: number,
    { tokens, priorities, ttrs, tubes, attempts }: JobArrays,
    index: number
  ): void {
    const name = jobs.tube(slot)
    let tube = this.#tubes.get(name)
    if (tube === undefined) {
      this.#tubes.set(name, tube = this.#tubes.size)
      this.#newTubes.push(name)
    }
    tubes[index] = tube
    tokens[index] = jobs.token(slot)
    priorities[index] = jobs.priority(slot)
    ttrs[index] = jobs.ttrMs(slot)
    attempts[index] = jobs.attempts(slot)
  }
}

/** Loads a store from a snapshot in short steps. The log must then be replayed from where the snapshot began. */
export class SnapshotReader {
  readonly store: PendingStore
  readonly #columns: Columns
  readonly #pieces: readonly Uint8Array[]
  readonly #outcomeNumbers: Float64Array
  readonly #outcomes: Uint8Array
  readonly #texts: string[]
  /** The slot of this part's first message or job. */
  readonly #base: number
  #nextPiece = 0
  #nextOutcome = 0

  /**
   * @param previous  the reader that has loaded the previous part
   * @throws if the content is not a valid store snapshot
   */
  constructor (content: Uint8Array, holdsJobs = false, previous?: SnapshotReader) {
    // Copy the content if necessary, because the columns need 8-byte alignment.
    const { buffer, byteOffset: base, length } = content.byteOffset % 8 === 0 && isArrayBuffer(content.buffer)
      ? content as Uint8Array<ArrayBuffer>
      : content.slice()
    const [start, capacity, count, outcomes] = new Float64Array(buffer, base, headNumbers) as unknown as [
      number,
      number,
      number,
      number
    ]
    this.#columns = new Columns(buffer, base + headNumbers * 8, capacity, holdsJobs)
    const outcomesStart = this.#columns.end
    const restStart = outcomesStart + upTo8(outcomeBytes * outcomes)
    this.#outcomeNumbers = new Float64Array(buffer, outcomesStart, 2 * outcomes)
    this.#outcomes = new Uint8Array(buffer, outcomesStart + 16 * outcomes, outcomes)
    const [segments, pieces, tubes = []] = decode<Rest>(new Uint8Array(buffer, restStart, base + length - restStart))
    this.#pieces = pieces
    this.store = previous?.store ?? new PendingStore(start, holdsJobs)
    this.#texts = previous === undefined ? [] : previous.#texts
    this.#base = this.store.slots.end
    this.store.slots.beginLoad(count, segments, tubes)
  }

  /** Loads the next piece of the snapshot. @returns whether the whole part is loaded */
  step (): boolean {
    const piece = this.#pieces[this.#nextPiece++]
    if (piece !== undefined) this.#addSlots(decode<Piece>(piece))
    else this.#addOutcomes()
    return this.#nextPiece >= this.#pieces.length && this.#nextOutcome === this.#outcomes.length
  }

  #addSlots ([end, rare, optional = [], texts = []]: Piece): void {
    const { slots } = this.store
    slots.load(this.#columns, end, this.#base)
    for (const [index, idempotencyKey, priority, attempts, token, crashes = 0] of rare) {
      slots.setRare(this.#base + index, { idempotencyKey, priority, attempts, token })
      slots.jobs?.change(this.#base + index, { crashes })
    }
    for (const text of texts) this.#texts.push(text)
    for (let at = 0; at < optional.length; at += 3) {
      const [tag, value] = [optional[at + 1]!, optional[at + 2]!]
      slots.optional.set(this.#base + optional[at]!, tag, isTextTag(tag) ? this.#texts[value]! : value)
    }
  }

  #addOutcomes (): void {
    const count = this.#outcomes.length
    const end = Math.min(count, this.#nextOutcome + stepOutcomes)
    const numbers = this.#outcomeNumbers
    for (; this.#nextOutcome < end; this.#nextOutcome++) {
      const i = this.#nextOutcome
      this.store.outcomes.add(numbers[i]!, this.#outcomes[i]!, numbers[count + i]!)
    }
  }
}
