/**
 * Sees what the stores of pending messages take in, at the moment they do: part of what {@link Watch} wraps for the
 * time of a run.
 */
import { Partition } from '../../src/actors/partition/partition.ts'
import { Pending } from '../../src/actors/partition/pending/pending.ts'
import { Log } from '../../src/storage/log/log.ts'
import type { RowsPart } from '../../src/storage/log/recovery/state-snapshots.ts'
import type { PendingStore } from '../../src/storage/pending/store.ts'
import { Replica } from '../../src/replication/replica/replica.ts'

export interface PendingEvents {
  folded(log: Log, store: PendingStore): void
  /** A file of rows is written, which is right from `end` on. */
  rowsSaved(log: Log, end: number, parts: readonly Uint8Array[]): void
}

/** @returns how to take the wrapping off again */
export function watchPending ({ folded, rowsSaved }: PendingEvents): () => void {
  const { own } = Replica.prototype
  const { receive } = Partition.prototype
  const { advance } = Pending.prototype
  const { saveRows, saveLastRows } = Log.prototype
  const logs = new WeakMap<object, Log>()
  const pendings = new WeakMap<Partition, Pending>()
  const seen = new WeakMap<PendingStore, number>()
  let present: Partition | undefined
  Replica.prototype.own = function (owner) {
    logs.set(owner, this.log)
    own.call(this, owner)
  }
  Pending.prototype.advance = function (out, now) {
    if (present !== undefined) pendings.set(present, this)
    advance.call(this, out, now)
  }
  Partition.prototype.receive = function (message, out, now) {
    present = this
    receive.call(this, message, out, now)
    present = undefined
    const store = pendings.get(this)?.store
    const log = logs.get(this)
    if (store === undefined || log === undefined || seen.get(store) === store.end) return
    // A scout has removed rows ahead of the replay, so the store is judged once it has passed their ends.
    if (store.isPartial) return
    seen.set(store, store.end)
    folded(log, store)
  }
  /** Reports the file once its last part has been made. */
  const watched = (log: Log, part: RowsPart, earlier: readonly Uint8Array[] = []): RowsPart => {
    const parts = [...earlier, part.bytes]
    if (part.following === undefined) {
      rowsSaved(log, part.offset, parts)
      return part
    }
    const following = (): RowsPart | undefined => {
      const next = part.following!()
      return next && watched(log, next, parts)
    }
    return { ...part, following }
  }
  Log.prototype.saveRows = function (rows, out) {
    saveRows.call(this, watched(this, rows), out)
  }
  Log.prototype.saveLastRows = async function (rows) {
    await saveLastRows.call(this, watched(this, rows))
  }
  return () => {
    Object.assign(Log.prototype, { saveRows, saveLastRows })
    Replica.prototype.own = own
    Pending.prototype.advance = advance
    Partition.prototype.receive = receive
  }
}
