/**
 * The metadata as they are committed, on every broker alike, and with them what this broker alone knows: which partitions it may have files of.
 */
import type { Founder } from '../../../base/address.ts'
import type { TopicId } from '../../../base/domain/ids.ts'
import type { StateMachine } from '../../../replica/log-entries.ts'
import type { MetadataRecord } from './record.ts'
import { packState, unpackState, type Held, type PackedState } from './snapshot.ts'
import { MetadataState, type Change, type TopicState } from './state.ts'

/** Whoever acts on what changes, as it does. */
export interface MetadataObserver {
  applied(record: MetadataRecord, change: Change): void
  /** Another broker's snapshot stands for what the log here never had. @param before  the topics as they were */
  replaced(before: ReadonlyMap<TopicId, TopicState>): void
}

export class Metadata implements StateMachine<MetadataRecord> {
  readonly form = 'metadata-1'
  readonly state: MetadataState
  /** None while the log is opened: what it says then is no news. */
  observer: MetadataObserver | undefined
  /** Partitions whose files may be on this broker. Until its owner knows better: what the snapshot said. */
  held: () => Held = () => this.#held
  #held: Held = []

  /** @param founders  see {@link MetadataState} */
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

  /** Another broker's says nothing of the files here. */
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
