/**
 * Moves a group to its desired membership (the *target*). The leader does this one committed step at a time:
 *
 * ```
 *   voters 1 2 3                            target: 1 2 4
 *   voters 1 2 3   learning 4               4 receives the log, and counts for no quorum
 *   voters 1 2 4   outgoing 1 2 3           joint consensus: both majorities must agree
 *   voters 1 2 4                            3 is out
 * ```
 * Each step is a control batch that takes effect as soon as it is appended. A new leader continues from the
 * configuration in its log. It commits an entry of its own term before its first step; otherwise two leaders could
 * change the same configuration in different ways.
 *
 * Joint consensus stops the group if the new voters lack a majority. The leader therefore enters it only while most of
 * them are dependable and caught up, and turns back if that ends before it has left again.
 *
 * Each configuration records the version number (*generation*) of its target, and the leader ignores a target with an
 * older one. Otherwise a new leader that has not heard of the newer target could bring back removed members, which have
 * deleted their logs. For the same reason a newer target is logged even if it names the current voters: it may cancel
 * an older target that a later leader still holds.
 *
 * Source: Ongaro 2014, section 4.3; the raft-dev note on single-server changes of 2015.
 */
import type { MemberId, Offset } from '../../base/ids.ts'
import { type Configuration, isJoint, majority, membersOf, noMember } from './configuration.ts'
import type { Member } from './member.ts'
import type { Progress } from './progress.ts'

export interface Target {
  readonly voters: readonly MemberId[]
  readonly learners: readonly MemberId[]
  /**
   * The version number of this desired membership, which grows with each change. Without one, the request lapses when
   * the current leader steps down.
   */
  readonly generation?: number
  /** True if the group has already reached this membership. `generation` then need not be written to the log. */
  readonly settled?: boolean
}

interface Leadership {
  readonly termStart: Offset
  readonly transferee: MemberId
  readonly hasCommitted: boolean
  readonly progress: ReadonlyMap<MemberId, Progress>
  configured(): void
  replicate(): void
  stepAside(): void
}

export class Membership {
  readonly #raft: Member
  readonly #leader: Leadership
  #target: Target | undefined
  /** Caches the configuration that matches the desired membership, to avoid comparing them at each commit. */
  #reached: Configuration | undefined

  constructor (raft: Member, leader: Leadership) {
    this.#raft = raft
    this.#leader = leader
  }

  /** Whether the current configuration is committed and no further step is needed. */
  get settled (): boolean {
    const { configurations, highWatermark } = this.#raft
    const { current } = configurations
    return configurations.isCommitted(highWatermark) && (current === this.#reached || this.#next(current) === undefined)
  }

  setTarget (target: Target): void {
    this.#target = target
    this.#reached = undefined
    if (this.settled) return
    this.#raft.wake()
    this.converge()
  }

  /** Takes the next step towards the desired membership, if possible. Called at each commit and each heartbeat. */
  converge (): void {
    const raft = this.#raft
    const { configurations, log, io, self } = raft
    const present = configurations.current
    if (present === this.#reached) return
    if (isJoint(present) && this.#isInVain(present) && this.turnBack()) return
    if (!configurations.isCommitted(raft.highWatermark) || !log.writable || this.#leader.transferee !== noMember) return
    if (!isJoint(present) && !present.voters.includes(self)) return this.#leader.stepAside()
    const next = this.#next(present)
    if (next === undefined) this.#reached = present
    if (next === undefined || !this.#isReady(present, next)) return
    if (this.#leader.hasCommitted) {
      if (!next.voters.includes(self) && io.mayLeave?.() === false) return
      this.#append(next)
    } else if (log.endOffset === this.#leader.termStart) {
      io.appendLeaderChange()
      this.#leader.replicate()
    }
  }

  /**
   * Returns from joint consensus to the outgoing voters, even if the joint configuration is not committed.
   *
   * That is safe once this leader has committed in its term: no earlier leader's step to the new voters alone can then
   * survive, and this leader has taken none. Every member that can still be elected needs a majority of the outgoing
   * voters, whether its log ends before, with or after the joint configuration.
   * @returns whether the leader has turned back
   */
  turnBack (): boolean {
    const { configurations: { current }, log } = this.#raft
    const { hasCommitted, transferee } = this.#leader
    if (!isJoint(current) || !hasCommitted || !log.writable || transferee !== noMember) return false
    const learners = [...current.voters, ...current.learners].filter(member => !current.outgoing.includes(member))
    this.#append(from(current, { voters: current.outgoing, outgoing: [], learners }))
    return true
  }

  #append (next: Configuration): void {
    this.#raft.configurations.append(this.#raft.io.appendConfiguration(next), next)
    this.#leader.configured()
  }

  /** Whether the new voters have lost their majority, or are no longer wanted while the group waits for them. */
  #isInVain (joint: Configuration): boolean {
    const { configurations, highWatermark } = this.#raft
    const target = this.#target
    const isObsolete = target !== undefined && !isOlder(target, joint) && !same(target.voters, joint.voters)
    return (isObsolete && !configurations.isCommitted(highWatermark)) ||
      !this.#hasMajority(joint, ({ syncStatus }) => syncStatus.isDependable)
  }

  /**
   * Returns the next configuration on the way from `present` to the desired membership; undefined if no step is needed.
   */
  #next (present: Configuration): Configuration | undefined {
    const { voters, learners } = present
    if (isJoint(present)) return from(present, { voters, outgoing: [], learners })
    const target = this.#target
    if (target === undefined || isOlder(target, present)) return undefined
    const learning = [...new Set([...target.voters, ...target.learners])].filter(member => !voters.includes(member))
    if (!same(learning, learners)) return from(target, { voters, outgoing: [], learners: learning })
    if (same(target.voters, voters)) return isFollowed(target, present) ? undefined : from(target, present)
    return from(target, {
      voters: target.voters,
      outgoing: voters,
      learners: target.learners.filter(member => !target.voters.includes(member))
    })
  }

  /**
   * Whether the voters of `next` are ready: each new one, and a majority of all. A voter must be caught up, or commits
   * could stall. To be able to vote, it must also have recovered any lost log entries and saved the configuration that
   * added it to the group.
   */
  #isReady (present: Configuration, next: Configuration): boolean {
    if (!isJoint(next)) return true
    const isReady = ({ whole, match, syncStatus }: Progress): boolean =>
      whole && match > this.#raft.configurations.offset && syncStatus.isCaughtUp
    return next.voters.every(member =>
      present.voters.includes(member) || isReady(this.#leader.progress.get(member)!)
    ) &&
      this.#hasMajority(next, progress => isReady(progress) && progress.syncStatus.isDependable)
  }

  #hasMajority ({ voters }: Configuration, counts: (follower: Progress) => boolean): boolean {
    return majority(voters, member => member === this.#raft.self || counts(this.#leader.progress.get(member)!))
  }
}

/** Returns `configuration` with the membership version (`generation`) of the first argument, if that has one. */
function from ({ generation }: { readonly generation?: number }, configuration: Configuration): Configuration {
  return generation === undefined ? configuration : { ...configuration, generation }
}

/**
 * Whether the leader can skip writing the desired membership's version (`generation`) to the log. True if the current
 * configuration is at least as new, or if the membership is marked as reached. Versions start at 0.
 */
export function isFollowed ({ generation = 0, settled = false }: Target, present: Configuration): boolean {
  return settled || generation <= (present.generation ?? 0)
}

/** Whether `present` has exactly the target's voters and learners, and needs no newer generation. */
export function isReached (target: Target, present: Configuration): boolean {
  const wanted = [...new Set([...target.voters, ...target.learners])]
  return isFollowed(target, present) && same(membersOf(present), wanted) && same(present.voters, target.voters)
}

function isOlder ({ generation }: Target, present: Configuration): boolean {
  return generation !== undefined && present.generation !== undefined && generation < present.generation
}

function same (left: readonly MemberId[], right: readonly MemberId[]): boolean {
  return left.length === right.length && left.every(member => right.includes(member))
}
