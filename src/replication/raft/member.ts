/** The state and actions of a member that its roles share. {@link Raft} implements and documents them. */
import type { MemberId, Offset, Term } from '../../base/ids.ts'
import type { InSyncSet } from './in-sync.ts'
import type { RaftMessage } from './messages.ts'
import type { RaftOptions } from './options.ts'

export type Role = 'follower' | 'pre-candidate' | 'candidate' | 'leader'

export interface Member extends Pick<RaftOptions, 'self' | 'log' | 'io' | 'configurations' | 'timing' | 'limits'> {
  readonly role: Role
  readonly term: Term
  readonly leader: MemberId
  /** The current {@link Leader} object, if any. A `Leader` that no longer finds itself here has stepped down. */
  readonly leading: object | undefined
  readonly highWatermark: Offset
  readonly isOnlyVoter: boolean
  readonly hasLogLoss: boolean
  readonly quiescent: boolean
  readonly inSync: InSyncSet
  send(message: RaftMessage): void
  becomeFollower(term: Term, leader: MemberId): void
  campaign(sealedEnd?: Offset): void
  wake(): void
  sleep(): void
  advanceHighWatermark(end: Offset): void
  caughtUp(): void
  isDown(member: MemberId): boolean
}
