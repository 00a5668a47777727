/** What a replica is made of, and what it tells whoever made it. */
import type { ActorId, RaftGroupKey, MemberId } from '../base/domain/ids.ts'
import type { RandomSource } from '../base/prng.ts'
import type { Log } from '../log/log.ts'
import type { RaftLimits, RaftTiming } from '../raft/options.ts'
import type { ReplicaState } from './replica-state.ts'
import type { OnDamage } from './damage.ts'
import type { ReadEntries } from './entries.ts'
import type { AmnesiaEffects } from './amnesia.ts'

export interface ReplicaTiming extends RaftTiming {
  readonly tickMs: number
  /** A member that has not held what the leader held for this long is not in sync: `replica.lag.time.max.ms`. */
  readonly lagMsMax: number
}

export interface ReplicaOptions {
  readonly log: Log
  readonly state: ReplicaState
  readonly group: RaftGroupKey
  readonly self: MemberId
  readonly votes: ActorId
  /** The links to other brokers of this thread. */
  readonly peers: ActorId
  readonly random: RandomSource
  readonly timing: ReplicaTiming
  readonly limits: RaftLimits
  readonly readEntries: ReadEntries
  /** It stands for election. */
  readonly onElection: () => void
  readonly onDamage: OnDamage
  /** See {@link Raft}. */
  readonly amnesia?: 'maybe' | 'surely' | undefined
  /** By every member, whatever its settings: what is committed is never lost. */
  readonly alwaysSynced: boolean
  /** Who is to be in the group, as the controller means it: a member with amnesia that remembers none of them waits for their word. */
  readonly intendedMembers?: readonly MemberId[]
  readonly notes?: AmnesiaEffects
  /** There is a note of it. */
  readonly noted?: boolean
}
