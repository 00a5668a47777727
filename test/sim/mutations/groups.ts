/** Planted bugs in KIP-848 groups and share groups. */
import { AssignedGroup } from '../../../src/actors/coordinator/groups/assigned/assigned-group.ts'
import { AssignedGroups } from '../../../src/actors/coordinator/groups/assigned/assigned-groups.ts'
import { Reconciler } from '../../../src/actors/coordinator/groups/assigned/reconciler.ts'
import { Target } from '../../../src/actors/coordinator/groups/assigned/target.ts'
import { ClassicReconciler } from '../../../src/actors/coordinator/groups/mixed/classic-reconciler.ts'
import { HeldReplies as HeldHeartbeats } from '../../../src/actors/coordinator/groups/replies.ts'
import { ShareStates } from '../../../src/actors/coordinator/groups/share/share-states.ts'
import { ChunkReader } from '../../../src/actors/partition/share/chunk-reader.ts'
import { Locks } from '../../../src/actors/partition/share/locks.ts'
import { finished, type RecordState, undelivered, unlocked } from '../../../src/actors/partition/share/record-state.ts'
import { HeldReplies } from '../../../src/actors/partition/share/replies.ts'
import { Scan } from '../../../src/actors/partition/share/scan.ts'
import { StateStore } from '../../../src/actors/partition/share/state-store.ts'
import { Window } from '../../../src/actors/partition/share/window.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { ReadIndexQueue } from '../../../src/replication/replica/read-index-queue.ts'
import { Reads } from '../../../src/actors/partition/reading/reads.ts'
import { undoAll } from '../undo.ts'
import { type Mutation, override, overrideGetter, overrideWithin } from './mutation.ts'

const ofMembers: readonly Mutation[] = [
  {
    name: 'assign-before-revocation',
    bug: 'a member gets a partition that another has not given up',
    scenario: 'restless-members',
    inject: () => override(Reconciler.prototype, 'isFree', () => () => true)
  },
  {
    name: 'answer-heartbeat-early',
    bug: 'a heartbeat is answered before its change is committed',
    scenario: 'coordinator-loses-power',
    inject: () =>
      override(
        AssignedGroups.prototype,
        'commit',
        commit =>
          function (this: AssignedGroups, group, change, replies, out, now) {
            replies.release(out)
            commit.call(this, group, change, new HeldHeartbeats(), out, now)
          }
      )
  },
  {
    name: 'take-null-as-empty',
    bug: 'a heartbeat without a list of partitions completes a revocation',
    seed: 13,
    scenario: 'restless-members',
    inject: () =>
      override(Reconciler.prototype, 'hasRevoked', hasRevoked =>
        function (this: Reconciler, member, owned) {
          return hasRevoked.call(this, member, owned ?? [])
        })
  },
  {
    name: 'commit-with-any-epoch',
    bug: 'a commit counts with any older epoch',
    scenario: 'restless-members',
    inject: () => override(Reconciler.prototype, 'mayCommit', () => (member, epoch) => epoch <= member.epoch)
  },
  {
    name: 'demand-current-epoch',
    bug: 'a commit is refused whenever a heartbeat has overtaken it',
    scenario: 'restless-members',
    inject: () => override(Reconciler.prototype, 'mayCommit', () => (member, epoch) => epoch === member.epoch)
  },
  {
    name: 'send-assignment-once',
    bug: 'an assignment is not repeated after its response was lost',
    scenario: 'lost-assignments',
    inject: () => {
      const sent = new Set<string>()
      return override(
        Reconciler.prototype,
        'sendsAssignment',
        () => ({ memberId, epoch }) => sent.size < sent.add(`${memberId} ${epoch}`).size
      )
    }
  },
  {
    name: 'trust-lagging-topics',
    bug: "a new coordinator revokes the partitions that its broker's metadata lacks",
    scenario: 'uninformed-coordinator',
    inject: () => override(Target.prototype, 'resolve', () => known => known)
  }
]

const ofMixedGroups: readonly Mutation[] = [
  {
    name: 'upgrade-without-assignments',
    bug: 'an upgrade forgets the partitions that are assigned to the classic members',
    scenario: 'mixed-members',
    inject: () => forgetInUpgrade('assigned')
  },
  {
    name: 'upgrade-without-claims',
    bug: 'an upgrade forgets the partitions that cooperative members have yet to revoke',
    seed: 7,
    scenario: 'mixed-members',
    inject: () => forgetInUpgrade('revoking')
  },
  {
    name: 'release-claimed-partitions',
    bug: 'a sync releases the partitions that a cooperative member still reads',
    scenario: 'mixed-members',
    inject: () => override(ClassicReconciler.prototype, 'synced', () => member => ({ ...member, revoking: [] }))
  },
  {
    name: 'never-ask-to-rejoin',
    bug: 'a classic member is not told that its target has changed',
    scenario: 'mixed-members',
    inject: () => override(ClassicReconciler.prototype, 'mustRejoin', () => () => false)
  },
  {
    name: 'downgrade-unequal-epochs',
    bug: 'a group becomes classic before its members have one generation',
    scenario: 'mixed-members',
    inject: () => overrideGetter(AssignedGroup.prototype, 'canBecomeClassic', () =>
      function (this: AssignedGroup) {
        return this.roster.isAllClassic
      })
  },
  {
    name: 'commit-from-before-join',
    bug: "a classic member's commit counts with an older generation",
    scenario: 'mixed-members',
    inject: () => override(Reconciler.prototype, 'checkCommit', checkCommit =>
      function (this: Reconciler, ...all) {
        const errorCode = checkCommit.apply(this, all)
        return errorCode === ErrorCode.ILLEGAL_GENERATION ? ErrorCode.NONE : errorCode
      })
  }
]

/** Only an upgrade adds a member whose two epochs are equal. */
function forgetInUpgrade (field: 'assigned' | 'revoking'): () => void {
  return override(AssignedGroup.prototype, 'follow', follow =>
    function (this: AssignedGroup, change, now) {
      const { after } = change
      if (after?.classic !== undefined && after.epoch === after.previousEpoch && this.roster.members.size === 0) {
        Object.assign(after, { [field]: [] })
      }
      follow.call(this, change, now)
    })
}

const ofShares: readonly Mutation[] = [
  {
    name: 'take-stale-plan-as-gap',
    bug: 'a read that compaction has outdated counts as proof that its offsets have no records',
    scenario: 'compaction-during-share-read',
    inject: () => override(ChunkReader.prototype, 'receive', receive =>
      function (this: ChunkReader, found, out, now) {
        return receive.call(this, { ...found, batches: found.batches ?? new Uint8Array(0) }, out, now)
      })
  },
  {
    name: 'choose-latest-again',
    bug: "a group's first position is not saved",
    scenario: 'restart-at-latest',
    inject: () => override(StateStore.prototype, 'takeWindow', takeWindow =>
      function (this: StateStore, ...all) {
        const window = takeWindow.apply(this, all)
        return window && Object.assign(window, { isUnsaved: false })
      })
  },
  {
    name: 'keep-lost-progress',
    bug: 'a leader keeps progress beyond the end of what its log has kept',
    scenario: 'accepted-records-lost',
    inject: () => override(StateStore.prototype, 'survivingEnd', () => () => Infinity)
  },
  {
    name: 'ignore-state-epoch',
    bug: 'the coordinator takes the saves of a deposed leader',
    scenario: 'deposed-share-leader',
    inject: () => override(ShareStates.prototype, 'isCurrent', () => () => true)
  },
  {
    name: 'ignore-save-sequence',
    bug: 'a late save replaces a newer one',
    scenario: 'shared-transactions',
    inject: () => override(ShareStates.prototype, 'isNewer', () => () => true)
  },
  {
    name: 'open-unconfirmed',
    bug: 'a deposed leader uses the state that it has opened',
    scenario: 'deposed-share-leader',
    inject: () =>
      overrideWithin(
        StateStore.prototype,
        'takeWindow',
        () => override(ReadIndexQueue.prototype, 'hasReady', () => () => true)
      )
  },
  {
    name: 'scan-beyond-stable-offset',
    bug: 'a share group with read_committed reads open transactions',
    scenario: 'shared-transactions',
    inject: () =>
      overrideWithin(
        ChunkReader.prototype,
        'readableEnd',
        () =>
          overrideGetter(Reads.prototype, 'visibleLastStableOffset', () =>
            function (this: Reads) {
              return this.visibleEnd
            })
      )
  },
  {
    name: 'drop-inherited-locks',
    bug: "a new leader ignores its predecessor's locks",
    scenario: 'renewal-before-leader-change',
    inject: () => override(StateStore.prototype, 'inherit', () => unlocked)
  },
  {
    name: 'leave-renewal-unsaved',
    bug: 'a renewal is confirmed without a save',
    scenario: 'renewal-before-leader-change',
    inject: () =>
      overrideWithin(
        Locks.prototype,
        'acknowledge',
        () => override(Window.prototype, 'set', set =>
          function (this: Window, slot, state) {
            const { isUnsaved } = this
            set.call(this, slot, state)
            if (state.memberId !== null) this.isUnsaved = isUnsaved
          })
      )
  },
  {
    name: 'ignore-missing-lock',
    bug: 'a new leader scans past a locked record that its log lacks',
    scenario: 'locked-record-compacted',
    inject: () => override(Scan.prototype, 'stopsAtMissingLock', () => () => false)
  },
  {
    name: 'leave-skips-unsaved',
    bug: 'a save does not say which offsets the scan has skipped',
    scenario: 'uncompacted-share-leader',
    inject: leaveSkipsUnsaved
  },
  {
    name: 'deliver-before-save',
    bug: 'records are sent before their locks are saved',
    scenario: 'deposed-ordered-leader',
    inject: () => override(HeldReplies.prototype, 'add', add =>
      function (this: HeldReplies, held) {
        add.call(this, held.request.kind === 'share-acquire' ? { ...held, sequence: 0 } : held)
      })
  }
]

/** Saves a copy of the window in which the skipped offsets are undelivered. */
function leaveSkipsUnsaved (): () => void {
  const skipped = new Map<number, RecordState>()
  return undoAll(
    override(Window.prototype, 'skipTo', skipTo =>
      function (this: Window, end) {
        for (let offset = this.end; offset < end; offset++) skipped.set(offset, undelivered)
        skipTo.call(this, end)
      }),
    override(StateStore.prototype, 'buildSave', buildSave =>
      function (this: StateStore, window, now) {
        const records = new Map(skipped)
        for (let slot = window.firstSlot; slot < window.slotEnd; slot++) {
          records.set(window.offsetAt(slot), window.stateAt(slot))
        }
        const unfinished = [...records].filter(([, state]) => state !== finished).sort(([a], [b]) => a - b)
        window.isUnsaved = false
        return { ...buildSave.call(this, new Window(window.end, new Map(unfinished)), now), startOffset: window.start }
      })
  )
}

export const groups: readonly Mutation[] = [...ofMembers, ...ofMixedGroups, ...ofShares]
