/**
 * A batch that is sent again is stored once: it gets the offsets that it got before. And no two pending messages have
 * the same own id.
 */
import { RowState } from '../../../src/storage/pending/rows.ts'
import type { PutResponse } from '../delayed-observations.ts'
import type { GroupView } from '../group-view.ts'
import type { Invariant, Violate } from '../invariant.ts'
import { type PlainRow, PlainRows } from '../pending-view.ts'

/** A replacement takes its id only when it is resolved. */
const ownsId = (row: PlainRow | undefined): boolean =>
  row !== undefined && row.ownId !== '' && row.state !== RowState.signal && row.state !== RowState.open

export class StoredOnce implements Invariant {
  readonly #violate: Violate
  /** By producer and sequence. */
  readonly #offsets = new Map<string, number>()
  readonly #rows = new WeakMap<GroupView, PlainRows>()

  constructor (violate: Violate) {
    this.#violate = violate
  }

  putResponse ({ place, producerId, baseSequence, baseOffset }: PutResponse): void {
    const key = `${place} ${producerId} ${baseSequence}`
    const before = this.#offsets.get(key)
    if (before === undefined) this.#offsets.set(key, baseOffset)
    else if (before !== baseOffset) {
      this.#violate(
        'StoredOnce',
        `${place}: the batch at sequence ${baseSequence} of producer ${producerId} was stored at offset ${before}, and then at ${baseOffset}`
      )
    }
  }

  moved (group: GroupView): void {
    let rows = this.#rows.get(group)
    if (rows === undefined) {
      const known = rows = new PlainRows(({ id, row: before, after }) => {
        if (!ownsId(after) || ownsId(before)) return
        const { ownId, tube } = after!
        for (const [other, row] of known.rows) {
          if (ownsId(row) && row.ownId === ownId && row.tube === tube) {
            this.#violate(
              'StoredOnce',
              `${group.name}: messages ${other} and ${id} are pending, and have the same own id ${ownId}`
            )
          }
        }
      })
      this.#rows.set(group, rows)
    }
    rows.follow(group)
  }
}
