/**
 * Sees what the stores of pending messages take in, at the moment they do: part of what {@link Watch} wraps for the
 * time of a run.
 */
import { Partition } from '../../src/actors/partition/partition.ts'
import { Pending } from '../../src/actors/partition/pending/pending.ts'
import { Log } from '../../src/storage/log/log.ts'
import type { StorePart } from '../../src/storage/log/recovery/state-snapshots.ts'
import type { PendingStore } from '../../src/storage/pending/store.ts'
import { Replica } from '../../src/replication/replica/replica.ts'

export interface PendingEvents {
  folded(log: Log, store: PendingStore): void
  /** A store snapshot is written, which is right from `end` on. */
  storeSaved(log: Log, end: number, parts: readonly Uint8Array[]): void
}

/** @returns how to take the wrapping off again */
export function watchPending ({ folded, storeSaved }: PendingEvents): () => void {
  const { own } = Replica.prototype
  const { receive } = Partition.prototype
  const { advance } = Pending.prototype
  const { saveStore, saveLastStore } = Log.prototype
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
    // A scout has removed slots ahead of the replay, so the store is judged once it has passed their ends.
    if (store.isPartial) return
    seen.set(store, store.end)
    folded(log, store)
  }
  /** Reports the file once its last part has been made. */
  const watched = (log: Log, part: StorePart, earlier: readonly Uint8Array[] = []): StorePart => {
    const parts = [...earlier, part.bytes]
    if (part.following === undefined) {
      storeSaved(log, part.offset, parts)
      return part
    }
    const following = async (): Promise<StorePart | undefined> => {
      const next = await part.following!()
      return next && watched(log, next, parts)
    }
    return { ...part, following }
  }
  Log.prototype.saveStore = function (slots, out) {
    saveStore.call(this, watched(this, slots), out)
  }
  Log.prototype.saveLastStore = async function (slots) {
    await saveLastStore.call(this, watched(this, slots))
  }
  return () => {
    Object.assign(Log.prototype, { saveStore, saveLastStore })
    Replica.prototype.own = own
    Pending.prototype.advance = advance
    Partition.prototype.receive = receive
  }
}
