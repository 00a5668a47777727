/**
 * The pending messages that a partition's committed entries make, by rules so plain that they can be read: what a
 * replica's own store is compared with.
 */
import { Changed, EntryCursor, joinedFlag } from '../../src/pending/entries.ts'
import type { PendingStore } from '../../src/pending/store.ts'
import { ControlType } from '../../src/record/control-types.ts'
import { hiddenTypeOf, hiddenValueAt } from '../../src/record/hidden-batch.ts'
import { indexAt, type Entry, type GroupView } from './group-view.ts'

export interface PlainRow {
  due: number
  state: number
  priority: number
  attempts: number
  token: number
  readonly ownId: string
  /** Of a job; '': it is a message. */
  readonly tube: string
  readonly bodyBytes: number
}

/** One entry of a hidden batch. */
interface Written extends Readonly<PlainRow> {
  readonly type: number
  readonly id: number
  /** Of a `change`: its columns. */
  readonly which: number
}

/** An entry that counted. */
export interface Counted extends Written {
  /** The batch that it stands in. */
  readonly entry: Entry
  /** As it is before; undefined: there is none. */
  readonly row: PlainRow | undefined
}

export class PlainRows {
  readonly rows = new Map<number, PlainRow>()
  /** How many of the group's committed entries were taken in. */
  #seen = 0
  #joined: Entry | undefined
  readonly #counted: ((counted: Counted) => void) | undefined

  /** @param counted  told of each entry before it changes anything */
  constructor (counted?: (counted: Counted) => void) {
    this.#counted = counted
  }

  /** Those of a store, which go on from where that ends. */
  static of (store: PendingStore, group: GroupView): PlainRows {
    const plain = new PlainRows()
    for (let row = 0; row < store.rows.end; row++) {
      if (store.rows.state(row) !== 0) plain.rows.set(store.rows.id(row), plainRowOf(store, row))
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
        this.#take(joined, entry.base)
        any = true
      }
      if (entry.hidden === undefined) continue
      if (isJoined(entry)) this.#joined = entry
      else {
        this.#take(entry, entry.base)
        any = true
      }
    }
    return any
  }

  #take (entry: Entry, base: number): void {
    for (const one of entriesOf(entry, base)) {
      const { type, id, due, state, priority, attempts, token, ownId, tube, bodyBytes, which } = one
      const row = this.rows.get(id)
      this.#counted?.({ ...one, entry, row })
      if (type === ControlType.put || type === ControlType.relocated) {
        this.rows.set(id, { due, state, priority, attempts, token, ownId, tube, bodyBytes })
      } else if (type !== ControlType.change) this.rows.delete(id)
      else if (row !== undefined) {
        if ((which & Changed.due) !== 0) row.due = due
        if ((which & Changed.state) !== 0) row.state = state
        if ((which & Changed.priority) !== 0) row.priority = priority
        if ((which & Changed.attempts) !== 0) row.attempts = attempts
        if ((which & Changed.token) !== 0) row.token = token
      }
    }
  }
}

export function plainRowOf ({ rows }: PendingStore, row: number): PlainRow {
  const { idempotencyKey, priority, attempts, token } = rows.rare(row)
  return {
    due: rows.due(row),
    state: rows.state(row),
    priority,
    attempts,
    token,
    ownId: idempotencyKey,
    tube: rows.jobs?.tube(row) ?? '',
    bodyBytes: rows.bodyBytes(row)
  }
}

/** @returns in words, what is not the same of a message; undefined: all is */
export function difference (id: number, found: PlainRow | undefined, right: PlainRow | undefined): string | undefined {
  if (right === undefined) return found === undefined ? undefined : `has message ${id}, which has ended`
  if (found === undefined) return `lacks message ${id}`
  for (const column of Object.keys(right) as Array<keyof PlainRow>) {
    if (found[column] !== right[column]) {
      return `says of message ${id} that ${column} is ${found[column]}, where ${right[column]} is right`
    }
  }
  return undefined
}

/** Whether it counts only with the batch behind it. */
export function isJoined ({ hidden }: Entry): boolean {
  return hidden !== undefined && (hidden[hiddenValueAt(hidden, 0) + 1]! & joinedFlag) !== 0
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
    const { type, id, due, state, priority, attempts, token, idempotencyKey, tube, bodyBytes, which } = cursor
    entries.push({ type, id, due, state, priority, attempts, token, ownId: idempotencyKey, tube, bodyBytes, which })
  }
  return entries
}

/** Follows the committed entries of any number of groups. */
export class CommittedRows {
  readonly #rows = new WeakMap<GroupView, PlainRows>()
  readonly #counted: (group: GroupView, counted: Counted) => void

  /** @param counted  told of each entry before it changes anything */
  constructor (counted: (group: GroupView, counted: Counted) => void) {
    this.#counted = counted
  }

  follow (group: GroupView): void {
    let rows = this.#rows.get(group)
    if (rows === undefined) this.#rows.set(group, rows = new PlainRows(counted => this.#counted(group, counted)))
    rows.follow(group)
  }
}
