/**
 * The pending messages that a partition's committed entries make, by rules so plain that they can be read: what a
 * replica's own store is compared with.
 */
import { Changed, EntryCursor, joinedFlag, transactionFlag } from '../../src/storage/pending/entries.ts'
import type { OptionalColumns } from '../../src/storage/pending/optional-columns.ts'
import { SlotState } from '../../src/storage/pending/slots.ts'
import type { PendingStore } from '../../src/storage/pending/store.ts'
import { ControlType } from '../../src/protocol/record/control-types.ts'
import { hiddenTypeOf, hiddenValueAt } from '../../src/protocol/record/hidden-batch.ts'
import { baseTimestampOf } from '../../src/protocol/record/record-batch.ts'
import { indexAt, type Entry, type GroupView } from './group-view.ts'
import { noJump } from '../../src/storage/pending/deadlines.ts'

export interface PlainSlot {
  readonly due: number
  readonly state: number
  readonly priority: number
  readonly attempts: number
  readonly crashes: number
  readonly token: number
  readonly ownId: string
  /** Of a job; '': it is a message. */
  readonly tube: string
  readonly bodyBytes: number
  /** Only the columns that the slot has. */
  readonly optional: Readonly<OptionalColumns>
}

/** One entry of a hidden batch. */
interface Written extends PlainSlot {
  readonly type: number
  readonly id: number
  /** Of a `change`: its columns. */
  readonly which: number
  /** Of an `end`. */
  readonly outcome: number
}

/** An entry that counted. A transaction marker counts as one entry of its own type for each of its open slots. */
export interface Counted extends Written {
  /** The batch that it stands in. */
  readonly entry: Entry
  /** As it is before; undefined: there is none. */
  readonly slot: PlainSlot | undefined
  readonly after: PlainSlot | undefined
}

/** A batch whose entries took effect together. */
export interface Step {
  readonly entry: Entry
  /** The batch that it is joined to. */
  readonly data: Entry | undefined
  readonly entries: readonly Counted[]
  /** The slots after it. */
  readonly slots: ReadonlyMap<number, PlainSlot>
}

export class PlainSlots {
  readonly slots = new Map<number, PlainSlot>()
  /** Called after each batch that has changed slots. */
  onStep: ((step: Step) => void) | undefined
  /** By producer, the entries that have put its open slots. */
  readonly #open = new Map<number, Written[]>()
  /** How many of the group's committed entries were taken in. */
  #seen = 0
  #joined: Entry | undefined
  readonly #counted: ((counted: Counted) => void) | undefined

  /** @param counted  told of each entry before it changes anything */
  constructor (counted?: (counted: Counted) => void) {
    this.#counted = counted
  }

  /** Those of a store, which go on from where that ends. */
  static of (store: PendingStore, group: GroupView): PlainSlots {
    const plain = new PlainSlots()
    for (let slot = 0; slot < store.slots.end; slot++) {
      if (store.slots.state(slot) !== 0) plain.slots.set(store.slots.id(slot), plainSlotOf(store, slot))
    }
    plain.#seen = indexAt(group.committed, store.end)
    return plain
  }

  /** Takes in what is committed below `end`. @returns whether there was an entry among it */
  follow ({ committed }: GroupView, end = Infinity): boolean {
    let any = false
    for (; this.#seen < committed.length && committed[this.#seen]!.end <= end; this.#seen++) {
      const entry = committed[this.#seen]!
      const joined = this.#joined
      this.#joined = undefined
      if (joined?.term === entry.term) {
        this.#take(joined, entry)
        any = true
      }
      if (entry.marker !== undefined) this.#endTransaction(entry)
      if (entry.hidden === undefined) continue
      if (isJoined(entry)) this.#joined = entry
      else {
        this.#take(entry, undefined)
        any = true
      }
    }
    return any
  }

  #take (entry: Entry, data: Entry | undefined): void {
    const { base, producerId } = data ?? entry
    const written = entriesOf(entry, base)
    const isOpen = (flagsOf(entry.hidden!) & transactionFlag) !== 0
    if (isOpen) this.#open.set(producerId, [...this.#open.get(producerId) ?? [], ...written])
    const entries = written.map(one =>
      this.#apply(
        entry,
        one,
        isOpen ? { ...slotOf(one), state: SlotState.open } : slotAfter(one, this.slots.get(one.id))
      )
    )
    this.onStep?.({ entry, data, entries, slots: this.slots })
  }

  #endTransaction (entry: Entry): void {
    const written = this.#open.get(entry.producerId)
    if (written === undefined) return
    this.#open.delete(entry.producerId)
    const { isCommit } = entry.marker!
    const type = isCommit ? ControlType.commit : ControlType.abort
    // A condition has got its place while its transaction was open.
    const committed = (one: Written): PlainSlot => ({ ...this.slots.get(one.id) ?? slotOf(one), state: one.state })
    const entries = written.map(one => this.#apply(entry, { ...one, type }, isCommit ? committed(one) : undefined))
    this.onStep?.({ entry, data: undefined, entries, slots: this.slots })
  }

  #apply (entry: Entry, one: Written, after: PlainSlot | undefined): Counted {
    const { type, id, which, outcome, due, state, priority, attempts, crashes, token, ownId, tube, bodyBytes } = one
    // A spread would take a tenth of a run's time.
    const counted = {
      type,
      id,
      which,
      outcome,
      due,
      state,
      priority,
      attempts,
      crashes,
      token,
      ownId,
      tube,
      bodyBytes,
      optional: one.optional,
      entry,
      slot: this.slots.get(id),
      after
    }
    this.#counted?.(counted)
    if (after === undefined) this.slots.delete(id)
    else this.slots.set(id, after)
    return counted
  }
}

function slotAfter (one: Written, slot: PlainSlot | undefined): PlainSlot | undefined {
  if (one.type === ControlType.put || one.type === ControlType.relocated) return slotOf(one)
  if (one.type !== ControlType.change || slot === undefined) return undefined
  const valueOf = (column: Exclude<keyof typeof Changed, 'noKey'>): number =>
    ((one.which & Changed[column]) === 0 ? slot : one)[column]
  const endsJump = slot.optional.beganMs !== undefined && valueOf('due') !== slot.due
  const kept = endsJump ? present({ ...slot.optional, ...noJump }) : slot.optional
  return {
    due: valueOf('due'),
    state: valueOf('state'),
    priority: valueOf('priority'),
    attempts: valueOf('attempts'),
    crashes: valueOf('crashes'),
    token: valueOf('token'),
    ownId: (one.which & Changed.noKey) === 0 ? slot.ownId : '',
    tube: slot.tube,
    bodyBytes: slot.bodyBytes,
    optional: one.optional === none ? kept : present({ ...kept, ...one.optional })
  }
}

function slotOf (
  { due, state, priority, attempts, crashes, token, ownId, tube, bodyBytes, optional }: Written
): PlainSlot {
  return { due, state, priority, attempts, crashes, token, ownId, tube, bodyBytes, optional }
}

const none: OptionalColumns = {}

/** Leaves out the columns whose values say that they are absent. */
function present (columns: OptionalColumns): OptionalColumns {
  return Object.fromEntries(Object.entries(columns).filter(([, value]) => Boolean(value)))
}

export function plainSlotOf ({ slots }: PendingStore, slot: number): PlainSlot {
  const { idempotencyKey, priority, attempts, token } = slots.rare(slot)
  return {
    due: slots.due(slot),
    state: slots.state(slot),
    priority,
    attempts,
    crashes: slots.jobs?.crashes(slot) ?? 0,
    token,
    ownId: idempotencyKey,
    tube: slots.jobs?.tube(slot) ?? '',
    bodyBytes: slots.place(slot).bytes,
    optional: slots.optional.of(slot) ?? none
  }
}

/** @returns in words, what is not the same of a message; undefined: all is */
export function difference (
  id: number,
  found: PlainSlot | undefined,
  right: PlainSlot | undefined
): string | undefined {
  if (right === undefined) return found === undefined ? undefined : `has message ${id}, which has ended`
  if (found === undefined) return `lacks message ${id}`
  const wrong = wrongColumn(found, right) ?? wrongColumn(found.optional, right.optional)
  return wrong === undefined ? undefined : `says of message ${id} that ${wrong}`
}

function wrongColumn<Columns extends object> (found: Columns, right: Columns): string | undefined {
  for (const columns of [right, found]) {
    for (const column in columns) {
      if (column === 'optional' || found[column] === right[column]) continue
      return `${column} is ${String(found[column])}, where ${String(right[column])} is right`
    }
  }
  return undefined
}

/** For the trace. */
export function describeStep ({ entry, entries }: Step): string {
  const describe = ({ type, id, outcome, after }: Counted): string =>
    `${type} of ${id}: ${
      after === undefined ? `outcome ${outcome}` : JSON.stringify(after, (_, value) => value || undefined)
    }`
  return [`at ${entry.base}${entry.hidden === undefined ? '' : `, date ${dateOf(entry)}`}`, ...entries.map(describe)]
    .join('\n    ')
}

/** Returns the leader's date when it appended a batch of entries. */
export const dateOf = ({ hidden }: Entry): number => baseTimestampOf(hidden!, 0)

const flagsOf = (hidden: Uint8Array): number => hidden[hiddenValueAt(hidden, 0) + 1]!

/** Whether it counts only with the batch behind it. */
export function isJoined ({ hidden }: Entry): boolean {
  return hidden !== undefined && (flagsOf(hidden) & joinedFlag) !== 0
}

const known = new WeakMap<Entry, readonly Written[]>()

/** What stands in a committed hidden batch. @param base  from which the ids of a `put` count */
export function entriesOf (entry: Entry, base: number): readonly Written[] {
  const before = known.get(entry)
  if (before !== undefined) return before
  const entries = readEntries(entry, base)
  known.set(entry, entries)
  return entries
}

/** The same for a batch that need not be committed. */
export function readEntries (entry: Entry, base: number): readonly Written[] {
  const hidden = entry.hidden!
  const entries: Written[] = []
  const cursor = new EntryCursor()
  cursor.open(hiddenTypeOf(hidden, 0), hidden, hiddenValueAt(hidden, 0), base)
  while (cursor.next()) {
    const { type, id, which, outcome, due, state, priority, attempts, crashes, token, tube, bodyBytes } = cursor
    const [ownId, optional] = [cursor.idempotencyKey, cursor.optional === undefined ? none : { ...cursor.optional }]
    entries.push({
      type,
      id,
      which,
      outcome,
      due,
      state,
      priority,
      attempts,
      crashes,
      token,
      ownId,
      tube,
      bodyBytes,
      optional
    })
  }
  return entries
}

/** Follows the committed entries of any number of groups. */
export class CommittedSlots {
  readonly #slots = new WeakMap<GroupView, PlainSlots>()
  readonly #counted: (group: GroupView, counted: Counted) => void

  /** @param counted  told of each entry before it changes anything */
  constructor (counted: (group: GroupView, counted: Counted) => void) {
    this.#counted = counted
  }

  follow (group: GroupView): void {
    let slots = this.#slots.get(group)
    if (slots === undefined) this.#slots.set(group, slots = new PlainSlots(counted => this.#counted(group, counted)))
    slots.follow(group)
  }
}
