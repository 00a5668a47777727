/** Tracks a consumer's progress in the partitions of one generation, and commits it to the group. */
import { RingMQError } from '../errors/error.ts'
import type { RunSignals } from '../runs.ts'
import type { AssignedPartition } from './assignment.ts'
import { FinishedOffsets, partitionName } from './finished-offsets.ts'
import type { GroupMember } from './group-member.ts'
import type { Generation } from './membership/generation.ts'
import { outlastOutage } from './failure-policy.ts'
import type { NextOffset } from './consumed-message.ts'

export interface AssignmentOffsetsOptions {
  /** Whether offsets are committed automatically. If false, the program commits them. */
  readonly commits: boolean
  readonly onError: (error: unknown) => void
}

export interface PendingCommits {
  /** Whether a pending offset would overwrite one of these. They must then be committed through {@link replace}. */
  overlaps(offsets: readonly NextOffset[]): boolean
  /** Commits the program's own offsets in place of the pending ones. */
  replace(offsets: readonly NextOffset[]): Promise<void>
}

/** An automatic commit that the coordinator has not confirmed yet. */
interface Unconfirmed {
  /** What its next attempt sends. */
  offsets: readonly NextOffset[]
  attempt?: Promise<void>
}

/**
 * A return after a lost tail, with manual commits. The program may commit in a transaction, which only the group's
 * offset shows. That offset is progress unless it is the `outdated` one, or lies beyond what has been delivered since.
 */
interface Restart {
  readonly outdated: number | undefined
  deliveredEnd: number
}

export class AssignmentOffsets {
  /** Until this signal is aborted, commits are retried through an outage, so that finished work is not repeated. */
  readonly giveUp: AbortSignal
  readonly finished = new FinishedOffsets()
  /** The background commits of the latest pass, with which the program's own commits must stay in order. */
  background: PendingCommits | undefined
  /** Tells the latest pass of the program's own commits, which replace the progress that it has gathered. */
  onOwnCommit: ((offsets: readonly NextOffset[]) => void) | undefined
  /** Set if messages finish out of order. It returns how far a program's commit may go, if the pass knows that. */
  limitOf: ((next: NextOffset) => number | undefined) | undefined
  /** The program's commits that an unfinished message has held back, and how far each has got. */
  readonly #heldBack = new Map<string, { readonly wanted: number, readonly reached: number }>()
  readonly #unconfirmed = new Set<Unconfirmed>()
  /** With manual commits, the offsets at which partitions resume after a `pause` or `seek`. */
  readonly #positions = new Map<string, NextOffset>()
  /**
   * With manual commits, the target of each partition's latest seek, kept until the partition's next commit. After a
   * failure the partition restarts at this offset instead of the committed one.
   */
  readonly #seeks = new Map<string, NextOffset>()
  /** The seeks that the consumer has made by itself. */
  readonly #restarts = new WeakMap<NextOffset, Restart>()
  readonly #member: Pick<GroupMember, 'commit' | 'offsets'>
  readonly #generation: Generation
  readonly #options: AssignmentOffsetsOptions
  readonly #expired: AbortSignal
  readonly #starts = new Map<string, NextOffset | undefined>()

  constructor (
    member: Pick<GroupMember, 'commit' | 'offsets'>,
    generation: Generation,
    options: AssignmentOffsetsOptions,
    { stop, expired }: Pick<RunSignals, 'stop' | 'expired'>
  ) {
    this.#member = member
    this.#generation = generation
    this.#options = options
    this.giveUp = AbortSignal.any([generation.lost, stop])
    this.#expired = expired
  }

  /** With manual commits, how far the consumer has got in each partition, whether or not that was committed. */
  get uncommitted (): NextOffset[] {
    return [...this.#positions.values()]
  }

  /**
   * Returns the offset at which each partition resumes, keyed by `TOPIC/PARTITION`. Partitions that the group has never
   * read are left out.
   */
  async load (partitions: readonly AssignedPartition[]): Promise<Map<string, NextOffset>> {
    const committed = await this.#member.offsets(this.#generation, partitions)
    for (const next of committed) this.#forgetRestartBefore(next)
    return new Map([...committed, ...this.uncommitted].map(next => [partitionName(next), next]))
  }

  #forgetRestartBefore (committed: NextOffset): void {
    const name = partitionName(committed)
    const seek = this.#seeks.get(name)
    const restart = seek && this.#restarts.get(seek)
    if (restart === undefined || committed.offset === restart.outdated || committed.offset > restart.deliveredEnd) {
      return
    }
    this.#seeks.delete(name)
    if (this.#positions.get(name) === seek) this.#positions.delete(name)
  }

  /** Notes how far a pass has delivered a partition. */
  noteDelivered (partition: AssignedPartition, end: number): void {
    const seek = this.#seeks.get(partitionName(partition))
    const restart = seek && this.#restarts.get(seek)
    if (restart !== undefined) restart.deliveredEnd = Math.max(restart.deliveredEnd, end)
  }

  /** Notes that a partition is read from a result of {@link load}. */
  start (partition: AssignedPartition, next: NextOffset | undefined): void {
    this.#starts.set(partitionName(partition), next)
    this.finished.forget(partition)
    if (next !== undefined) this.finished.restore(next)
  }

  startOf (partition: AssignedPartition): NextOffset | undefined {
    return this.#starts.get(partitionName(partition))
  }

  /** Forgets partitions that are given up. If they return, another member may have advanced them. */
  forget (partitions: readonly AssignedPartition[]): void {
    for (const partition of partitions) {
      this.finished.forget(partition)
      this.#generation.leaderEpochs.forget(partition)
      for (const map of [this.#starts, this.#positions, this.#seeks, this.#heldBack]) {
        map.delete(partitionName(partition))
      }
    }
  }

  /** Records that all messages before these offsets are done. */
  async advance (offsets: readonly NextOffset[]): Promise<void> {
    await this.#moveTo(offsets.map(next => this.finished.listedIn(next)))
    if (this.#heldBack.size === 0) return
    const due = offsets.flatMap(next => {
      const held = this.#heldBack.get(partitionName(next))
      return held !== undefined && next.offset > held.reached ? this.#limited(next, held.wanted, next.offset) : []
    })
    if (due.length > 0) await outlastOutage(async () => await this.commit(due), this.#options.onError, this.giveUp)
  }

  /** Moves partitions to these offsets. Every message from there on is delivered, even if it was finished before. */
  async seek (offsets: readonly NextOffset[]): Promise<void> {
    for (const next of offsets) this.#heldBack.delete(partitionName(next))
    if (!this.#options.commits) { for (const next of offsets) this.#seeks.set(partitionName(next), next) }
    await this.#moveTo(offsets)
  }

  /** Moves partitions back after they have lost their tails. Pending commits of earlier work must not undo that. */
  async restart (offsets: readonly NextOffset[]): Promise<void> {
    const { commits, onError } = this.#options
    if (commits) return await outlastOutage(async () => await this.commit(offsets), onError, this.giveUp)
    await this.seek(offsets)
    // The lookup must not wait for the program's own open transaction. If it fails, messages may be repeated.
    const committed = await this.#member.offsets(this.#generation, offsets, false).catch(() => undefined)
    if (committed === undefined) return
    const outdated = new Map(committed.map(next => [partitionName(next), next.offset]))
    for (const next of offsets) {
      this.#restarts.set(next, { outdated: outdated.get(partitionName(next)), deliveredEnd: next.offset })
    }
  }

  /** Commits at the program's request, but neither past an unfinished message nor for a handler that was cut off. */
  async commitForProgram (offsets: readonly NextOffset[]): Promise<void> {
    if (this.#expired.aborted) throw new RingMQError('CLOSED', 'nothing was committed, because close has timed out')
    await this.commit(offsets.map(next => {
      if (this.limitOf === undefined) return next
      const name = partitionName(next)
      const wanted = Math.max(next.offset, this.#heldBack.get(name)?.wanted ?? 0)
      return this.#limited(next, wanted, this.limitOf(next) ?? this.#positions.get(name)?.offset ?? wanted)
    }))
  }

  /** Returns the offset to commit now, and notes the rest for {@link advance}, unless commits are automatic anyway. */
  #limited ({ topic, partition }: AssignedPartition, wanted: number, limit: number): NextOffset {
    const next = { topic, partition, offset: Math.min(wanted, limit) }
    if (wanted > limit && !this.#options.commits) this.#heldBack.set(partitionName(next), { wanted, reached: limit })
    else this.#heldBack.delete(partitionName(next))
    return next
  }

  /** Commits offsets in place of the automatic commits of earlier work. */
  async commit (offsets: readonly NextOffset[]): Promise<void> {
    if (this.background?.overlaps(offsets) === true) return await this.background.replace(offsets)
    if (this.#options.commits) { for (const attempt of this.#supersede(offsets)) await attempt.catch(() => {}) }
    const replaced = offsets.flatMap(next => this.#seeks.get(partitionName(next)) ?? [])
    await this.#member.commit(this.#generation, offsets)
    // Forget only the seeks from before this commit. A seek made during the request is newer, so it still applies.
    for (const [name, seek] of this.#seeks) if (replaced.includes(seek)) this.#seeks.delete(name)
  }

  /** Puts these offsets into the automatic commits of earlier work, and returns the attempts that must end first. */
  #supersede (offsets: readonly NextOffset[]): Array<Promise<void>> {
    this.onOwnCommit?.(offsets)
    const own = new Map(offsets.map(next => [partitionName(next), next]))
    const earlier = [...this.#unconfirmed].filter(one => one.offsets.some(next => own.has(partitionName(next))))
    for (const one of earlier) one.offsets = one.offsets.map(next => own.get(partitionName(next)) ?? next)
    return earlier.map(({ attempt }) => attempt!)
  }

  async #moveTo (offsets: readonly NextOffset[]): Promise<void> {
    const { commits, onError } = this.#options
    if (!commits) { for (const next of offsets) this.#positions.set(partitionName(next), next) }
    else if (offsets.length > 0) {
      const one: Unconfirmed = { offsets }
      const attempt = (): Promise<void> => (one.attempt = this.#member.commit(this.#generation, one.offsets))
      this.#unconfirmed.add(one)
      await outlastOutage(attempt, onError, this.giveUp).finally(() => this.#unconfirmed.delete(one))
    }
  }

  /** Rewinds after a failure, so that all messages since the last commit or seek are redelivered. */
  rewind (): void {
    this.#positions.clear()
    this.#heldBack.clear()
    for (const [name, seek] of this.#seeks) this.#positions.set(name, seek)
  }
}
