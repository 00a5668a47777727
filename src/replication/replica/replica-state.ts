/**
 * The state that is derived from a group's log: the group's configurations and the state of the replica's owner. When
 * the log is opened, the state is rebuilt from the newest snapshot and the batches after it.
 */
import { decode, encode } from '../../base/encoding/msgpack.ts'
import type { MemberId, Offset } from '../../base/ids.ts'
import type { LogReplay } from '../../storage/log/log.ts'
import type { Configuration } from '../raft/configuration.ts'
import { type ConfigurationEntry, Configurations } from '../raft/configurations.ts'
import { baseOffsetOf, isControl } from '../../protocol/record/record-batch.ts'
import { controlRecordOf } from '../../protocol/record/control-record.ts'
import { ControlType } from '../../protocol/record/control-types.ts'

/** The state that a replica's owner derives from the log's batches, on leader and follower alike. */
export interface DerivedState {
  /**
   * Applies a batch of the log. The bytes are valid only during the call. Raft's own control batches are not passed
   * here.
   */
  apply(batch: Uint8Array): void
  /**
   * @param below  excludes the effects of batches at or after this offset. The snapshot's receiver gets those batches
   *   separately, unless they are never committed.
   */
  snapshot(below?: Offset): Uint8Array
  restore(bytes: Uint8Array): void
  /**
   * If the state is built only from committed log entries, this is the offset just past the last one applied. It is
   * undefined if the state is built from the whole log, committed or not.
   */
  readonly appliedEnd?: Offset
  /**
   * Log files from this offset on must be kept, even below the log start. Omitted if the owner needs none.
   */
  readonly keptFrom?: number
  /**
   * Before this offset, compaction may remove the records that delete keys (tombstones). The value comes from the
   * newest log entry that orders a compaction, committed or not. Omitted if the log is never compacted.
   */
  readonly purgeTo?: number
  /** The same for how far compaction may change the log at all. */
  readonly cleanTo?: number
  /** Returns the first offsets of the transactions still open at `end`; see {@link LogReplay.openTransactions}. */
  openTransactions?(end: number): readonly number[]
  /** See {@link LogReplay.archivedEnd}. */
  readonly archivedEnd?: number | undefined
  /** Called if the state cannot be fully rebuilt, because some batches newer than its snapshot were deleted. */
  missed?(): void
  /** See {@link LogReplay.stop}. */
  stop?(logEndOffset: Offset): void
  /** Whether the state cannot follow the log, because of {@link stop}. */
  readonly isStopped?: boolean
  /** Adapts a snapshot from another member, by replacing the parts that describe only that member's broker. */
  adopt?(bytes: Uint8Array): Uint8Array
}

/** The name of the snapshot format. Older snapshots lack it, and hold only the owner's state. */
const form = 'group-1'
type Snapshot = readonly [
  form: typeof form,
  entries: readonly ConfigurationEntry[],
  owner: Uint8Array,
  visibleStart?: Offset
]

/** Returns the offset after the last client-visible batch that a snapshot covers. Old snapshots lack it. */
export function visibleStartIn (bytes: Uint8Array): Offset | undefined {
  const snapshot = decode<Snapshot | unknown[]>(bytes)
  return snapshot[0] === form ? (snapshot as Snapshot)[3] : undefined
}

export class ReplicaState {
  readonly configurations: Configurations
  readonly #owner: DerivedState
  /** A backup needs the log's files from this offset on. */
  heldFrom = Infinity
  /** Whether the state began with a snapshot. */
  isRestored = false

  /**
   * @param initial  the group's initial configuration. An existing log has its own record of it; see {@link replay}.
   */
  constructor (initial: Configuration, owner: DerivedState) {
    this.configurations = Configurations.initial(initial)
    this.#owner = owner
  }

  /**
   * Returns the callbacks that rebuild this state when the log is opened. A new log saves the group's initial
   * membership, and later starts use that copy. The membership passed to the constructor may be outdated by then, and
   * could make this member the only voter of a group that it left and rejoined long ago.
   */
  replay (): LogReplay {
    return {
      first: () => this.snapshot(),
      snapshot: bytes => this.restore(bytes),
      gap: () => this.#owner.missed?.(),
      openTransactions: end => this.#owner.openTransactions?.(end) ?? [],
      archivedEnd: () => this.#owner.archivedEnd,
      stop: this.#owner.stop?.bind(this.#owner),
      batch: bytes => this.apply(bytes)
    }
  }

  /**
   * Applies a batch that is replayed at startup or received by a follower.
   * @returns whether the batch sets the members of the Raft group
   */
  apply (batch: Uint8Array): boolean {
    const control = isControl(batch, 0) ? controlRecordOf(batch) : undefined
    if (control?.type === ControlType.leaderChange) return false
    if (control?.type !== ControlType.configuration) {
      this.#owner.apply(batch)
      return false
    }
    const { type: _type, ...configuration } = control
    this.configurations.append(baseOffsetOf(batch, 0) as Offset, configuration as Configuration)
    return true
  }

  /** How far the committed log has been applied to the state; see {@link DerivedState.appliedEnd}. */
  get appliedEnd (): Offset | undefined {
    return this.#owner.appliedEnd
  }

  /** Whether the state cannot follow the log until a damaged batch is repaired. */
  get isStopped (): boolean {
    return this.#owner.isStopped === true
  }

  /** Log files must be kept from this offset on; see {@link DerivedState.keptFrom}. */
  get keptFrom (): number {
    return Math.min(this.#owner.keptFrom ?? Infinity, this.heldFrom)
  }

  /** Before this offset, compaction may remove the records that delete keys; see {@link DerivedState.purgeTo}. */
  get purgeTo (): number {
    return this.#owner.purgeTo ?? 0
  }

  get cleanTo (): number {
    return this.#owner.cleanTo ?? 0
  }

  /**
   * Encodes the state as of the log's end. If the committed offset `below` is given, encodes the state that a replica
   * needs if its log starts there.
   * @param visibleStart  the end offset of the last client-visible batch before `below`
   * @param owned  the owner's part of the snapshot
   */
  snapshot (below?: Offset, visibleStart?: Offset, owned = this.#owner.snapshot(below)): Uint8Array {
    // Include the oldest known Raft configuration regardless of `below`: it is committed, and there is no earlier one
    // to use instead.
    const entries = this.configurations.entries.filter(({ offset }, index) =>
      index === 0 || below === undefined || offset < below
    )
    const snapshot = [form, entries, owned] as const
    return encode((visibleStart === undefined ? snapshot : [...snapshot, visibleStart]) satisfies Snapshot)
  }

  /**
   * Returns the offset of the first change of Raft membership that no snapshot covers yet, or Infinity if there is
   * none. The log must be kept from that offset on.
   * @param snapshotOffset the newest snapshot covers everything before this offset
   */
  neededFrom (snapshotOffset: Offset): Offset {
    return this.configurations.entries.find(({ offset }) => offset >= Math.max(snapshotOffset, 0))?.offset ??
      Infinity as Offset
  }

  /** Returns a copy of the part of another member's snapshot that this replica keeps. */
  adopt (bytes: Uint8Array): Uint8Array {
    const owner = this.#owner
    const snapshot = decode<Snapshot | unknown[]>(bytes)
    if (owner.adopt === undefined || snapshot[0] !== form) return new Uint8Array(bytes)
    const [, entries, state] = snapshot as Snapshot
    return encode([form, entries, owner.adopt(state)] satisfies Snapshot)
  }

  restore (bytes: Uint8Array): void {
    this.isRestored = true
    const snapshot = decode<Snapshot | unknown[]>(bytes)
    if (snapshot[0] !== form) return this.#owner.restore(bytes)
    const [, entries, owner] = snapshot as Snapshot
    this.configurations.replace(entries)
    this.#owner.restore(owner)
  }
}

export function onlyMember (self: MemberId): Configuration {
  return { voters: [self], outgoing: [], learners: [] }
}
