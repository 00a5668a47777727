/**
 * The state machine of the metadata log. It holds the committed metadata, which is the same on every broker, and one
 * piece of local state: the partitions that may have files on this broker.
 */
import type { Founder } from '../../../base/address.ts'
import type { TopicId } from '../../../base/ids.ts'
import type { StateMachine } from '../../../replication/replica/log-entries.ts'
import type { MetadataRecord } from './record.ts'
import { packState, unpackState, type Held, type PackedState } from './snapshot.ts'
import { MetadataState, type Change, type TopicState } from './state.ts'

/** Is notified of each change as it is applied. */
export interface MetadataObserver {
  applied(record: MetadataRecord, change: Change): void
  /**
   * Called when this broker has missed log entries and has loaded another broker's snapshot instead.
   * @param before  the topics before the snapshot
   */
  replaced(before: ReadonlyMap<TopicId, TopicState>): void
}

export class Metadata implements StateMachine<MetadataRecord> {
  readonly form = 'metadata-1'
  readonly state: MetadataState
  /** Notified of each applied change. Undefined while the log is being opened, which only replays old records. */
  observer: MetadataObserver | undefined
  /**
   * Returns the partitions that may have files on this broker. The default returns the list from the last snapshot.
   * Once the controller has started, it installs a function that returns the current list.
   */
  held: () => Held = () => this.#held
  #held: Held = []

  /** @param founders The initial voters of the metadata Raft group; see {@link MetadataState}. */
  constructor (founders: readonly Founder[]) {
    this.state = new MetadataState(founders)
  }

  apply (record: MetadataRecord): void {
    const change = this.state.apply(record)
    this.observer?.applied(record, change)
  }

  snapshot (): PackedState {
    return packState(this.state.tables(), this.held())
  }

  /**
   * Adapts a snapshot received from another broker. Its list of partitions with local files describes that broker, so
   * this broker's own list replaces it.
   */
  adopt ([topics, rest]: PackedState): PackedState {
    return [topics, rest, this.held()]
  }

  restore (packed: PackedState): void {
    const before = new Map(this.state.topics)
    const { tables, held } = unpackState(packed)
    this.#held = held
    this.state.load(tables)
    this.observer?.replaced(before)
  }
}
