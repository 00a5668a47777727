/**
 * The committed share states in one partition of `__consumer_offsets`. Their content is opaque here. A state's start
 * offset is kept as the group's committed offset, where offset fetches, metrics and alerts find it.
 */
import { assert, unreachable } from '../../../../base/assert.ts'
import type { TopicId } from '../../../../base/ids.ts'
import type { CommittedOffsets } from '../committed-offsets.ts'
import { noBytes } from '../member.ts'
import type { ShareEntry, ShareOpened, ShareSaved } from './entries.ts'
import type { ShareProgress, ShareSave } from './messages.ts'

export interface StoredShareState {
  /** The epoch of the only leader that may save, or 0 if none may. */
  readonly stateEpoch: number
  /** The sequence numbers of this epoch's last save and last whole save, or 0 if there has been none. */
  readonly sequence: number
  readonly wholeSequence: number
  readonly finishedCount: number
  readonly whole: Uint8Array
  readonly changes: Uint8Array
}

type SavedTopic = readonly [id: TopicId, states: ReadonlyArray<readonly [partition: number, state: StoredShareState]>]
export type SavedShareStates = readonly [
  lastEpoch: number,
  groups: ReadonlyArray<readonly [id: string, topics: readonly SavedTopic[]]>
]

const blank = { finishedCount: 0, whole: noBytes, changes: noBytes }

/**
 * Returns what a state with this much content counts against the limit. Every state is charged for some content in
 * advance, so that a small one can always be saved.
 */
export const shareStateBytes = (contentBytes: number): number => Math.max(512, 192 + contentBytes)

export const storedBytes = (state: StoredShareState | undefined): number =>
  state === undefined ? 0 : shareStateBytes(state.whole.length + state.changes.length)

export class ShareStates {
  readonly #groups = new Map<string, Map<TopicId, Map<number, StoredShareState>>>()
  #lastEpoch: number
  #bytes = 0

  constructor ([lastEpoch, groups]: SavedShareStates = [0, []]) {
    this.#lastEpoch = lastEpoch
    for (const [groupId, topics] of groups) {
      for (const [topicId, states] of topics) {
        for (const [partition, state] of states) {
          // Copy the bytes, because views would keep the whole snapshot in memory.
          this.set(groupId, topicId, partition, {
            ...state,
            whole: state.whole.slice(),
            changes: state.changes.slice()
          })
        }
      }
    }
  }

  /** The highest epoch that any state has had, including deleted states. */
  get lastEpoch (): number {
    return this.#lastEpoch
  }
  get isUnused (): boolean {
    return this.#lastEpoch === 0
  }
  get bytes (): number {
    return this.#bytes
  }

  /** Lists each group with the bytes of its states. */
  sizes (): Iterable<readonly [groupId: string, bytes: number]> {
    return this.#groups.entries().map(([groupId, topics]) => {
      const states = topics.values().flatMap(states => states.values())
      return [groupId, states.reduce((sum, state) => sum + storedBytes(state), 0)]
    })
  }

  topics (): Set<TopicId> {
    return new Set(this.#groups.values().flatMap(topics => topics.keys()))
  }

  get (groupId: string, topicId: TopicId, partition: number): StoredShareState | undefined {
    return this.#groups.get(groupId)?.get(topicId)?.get(partition)
  }

  /** Returns a group's committed offsets, each with the number of finished offsets above it. */
  progress (groupId: string, committed: CommittedOffsets): ShareProgress[] {
    return committed.list().map(({ id, offsets }) => ({
      id,
      offsets: offsets.map(([index, start]) => [index, start, this.get(groupId, id, index)?.finishedCount ?? 0])
    }))
  }

  /** @param offsets  the committed offsets of the entry's group */
  apply (entry: ShareEntry, offsets: CommittedOffsets): void {
    switch (entry.kind) {
      case 'share-opened':
        this.#open(entry)
        break
      case 'share-saved':
        this.#store(entry, offsets)
        break
      case 'share-reset':
        for (const [topicId, starts] of entry.topics) {
          for (const [partition] of starts) this.delete(entry.id, topicId, partition)
          offsets.commit(topicId, starts.map(([partition, offset]) => [partition, offset, -1, '']), entry.at)
        }
        break
      case 'share-gone':
        for (const topicId of entry.topicIds) {
          this.#deleteAll(entry.id, topicId)
          offsets.deleteTopic(topicId)
        }
        break
      default:
        unreachable(entry)
    }
  }

  /** Whether a leader with this epoch still owns the state. A deposed leader would bring accepted records back. */
  isCurrent (state: StoredShareState, stateEpoch: number): boolean {
    return state.stateEpoch === stateEpoch
  }

  /** Whether a save is newer than the stored state. A delayed save would undo those that have overtaken it. */
  isNewer (state: StoredShareState, save: ShareSave): boolean {
    return save.sequence > state.sequence
  }

  /** Whether a save is a whole state, or builds on the stored one. Changes mean nothing on top of another. */
  hasBase (state: StoredShareState, save: ShareSave): boolean {
    return save.wholeSequence === save.sequence || save.wholeSequence === state.wholeSequence
  }

  /** Makes the leaders of all the group's partitions open their states again. */
  fence (groupId: string): void {
    for (const states of this.#groups.get(groupId)?.values() ?? []) {
      for (const [partition, state] of states) states.set(partition, { ...state, stateEpoch: 0 })
    }
  }

  set (groupId: string, topicId: TopicId, partition: number, state: StoredShareState): void {
    let topics = this.#groups.get(groupId)
    if (topics === undefined) this.#groups.set(groupId, topics = new Map())
    let states = topics.get(topicId)
    if (states === undefined) topics.set(topicId, states = new Map())
    this.#bytes += storedBytes(state) - storedBytes(states.get(partition))
    states.set(partition, state)
  }

  delete (groupId: string, topicId: TopicId, partition: number): void {
    const topics = this.#groups.get(groupId)
    const states = topics?.get(topicId)
    if (topics === undefined || states === undefined) return
    this.#bytes -= storedBytes(states.get(partition))
    states.delete(partition)
    if (states.size === 0) topics.delete(topicId)
    if (topics.size === 0) this.#groups.delete(groupId)
  }

  deleteGroup (groupId: string): void {
    for (const topicId of this.#groups.get(groupId)?.keys() ?? []) this.#deleteAll(groupId, topicId)
  }

  deleteTopic (topicId: TopicId): void {
    for (const groupId of this.#groups.keys()) this.#deleteAll(groupId, topicId)
  }

  save (): SavedShareStates {
    return [
      this.#lastEpoch,
      Array.from(
        this.#groups,
        ([id, topics]) => [id, Array.from(topics, ([topicId, states]) => [topicId, [...states]])]
      )
    ]
  }

  checkInvariants (groups: ReadonlyMap<string, unknown>): void {
    let bytes = 0
    for (const [groupId, topics] of this.#groups) {
      assert(groups.has(groupId) && topics.size > 0, 'share states go with their group')
      for (const states of topics.values()) {
        assert(states.size > 0, 'a topic without share states is forgotten')
        for (const state of states.values()) {
          assert(state.stateEpoch <= this.#lastEpoch, 'no share state is newer than the last epoch')
          assert(state.wholeSequence <= state.sequence, 'changes build on an earlier whole state')
          bytes += storedBytes(state)
        }
      }
    }
    assert(bytes === this.#bytes, 'the size of the share states matches their content')
  }

  #open ({ id, topicId, partition, stateEpoch }: ShareOpened): void {
    const { finishedCount, whole, changes } = this.get(id, topicId, partition) ?? blank
    this.#lastEpoch = stateEpoch
    this.set(id, topicId, partition, { stateEpoch, sequence: 0, wholeSequence: 0, finishedCount, whole, changes })
  }

  #store (save: ShareSaved, offsets: CommittedOffsets): void {
    const { id, topicId, partition, stateEpoch, sequence, wholeSequence, finishedCount, bytes } = save
    const state = this.get(id, topicId, partition)
    if (state === undefined || !this.isCurrent(state, stateEpoch)) return
    if (!this.isNewer(state, save) || !this.hasBase(state, save)) return
    const isWhole = sequence === wholeSequence
    const whole = isWhole ? bytes : state.whole
    const changes = isWhole ? noBytes : bytes
    this.set(id, topicId, partition, { stateEpoch, sequence, wholeSequence, finishedCount, whole, changes })
    offsets.commit(topicId, [[partition, save.startOffset, -1, '']], save.at)
  }

  #deleteAll (groupId: string, topicId: TopicId): void {
    for (const partition of this.#groups.get(groupId)?.get(topicId)?.keys() ?? []) {
      this.delete(groupId, topicId, partition)
    }
  }
}
