/** KIP-848 groups and share groups. */
import * as drills from '../groups/drills.ts'
import {
  groupConfig,
  type GroupProtocolsShape,
  type MembersShape,
  plainLoad,
  plainShare,
  type ShareShape
} from '../groups/group-shape.ts'
import type { Shape } from '../swarm.ts'
import { alone } from './clients.ts'
import { type Scenario, times } from './scenario.ts'

type Setting = Omit<Scenario, 'story'>
type Load = Partial<GroupProtocolsShape>

function setting (load: Load, more: Partial<Shape>): Setting {
  const groupProtocols: GroupProtocolsShape = { ...plainLoad, ...load }
  const config = { ...groupConfig, logSegmentBytes: 1 << 20, raftCheckQuorum: false }
  return { subject: 'groups', script: [], shape: { isBrief: true, config, ...more, groupProtocols } }
}

function members (changes: Partial<MembersShape>, load: Load, more: Partial<Shape>): Setting {
  const usual = {
    count: 3,
    assignor: 'uniform',
    revokeMs: 800,
    changesProtocol: false,
    changesCoordinator: false
  } as const
  return setting({ ...load, members: { ...usual, ...changes } }, { partitions: 4, replicas: 1, ...more })
}

function shared (changes: Partial<ShareShape>, load: Load = {}, more: Partial<Shape> = {}): Setting {
  const share: ShareShape = { ...plainShare, ...changes }
  return setting({ ...load, share }, more)
}

/** Outlasts the drain before a planned change of leader. */
const longLockMs = 12_000
const limits = { windowMax: 6, parkAfterMs: 0, scanBytes: 200, cacheBytesMax: 2000 }
const bursts = { writePauseMs: 150, burstShare: 0.5 }

export const groups = {
  'restless-members': {
    story: 'members of a KIP-848 group come and go, revoke slowly, lose responses, and change the protocol',
    ...members({ changesProtocol: true }, { lostShare: 0.15 }, alone),
    script: [{ waitMs: 25_000 }]
  },
  'mixed-members': {
    story: 'members of both protocols come and go and lose responses, so that their group changes its type often',
    ...members({ classicShare: 0.75 }, { lostShare: 0.1, lifeMs: 4500 }, { ...alone, partitions: 6 }),
    script: [{ waitMs: 40_000 }]
  },
  'lost-assignments': {
    story: 'the members of a KIP-848 group lose half of their responses',
    ...members({ revokeMs: 10 }, { lostShare: 0.5, lifeMs: 20_000 }, alone),
    script: [{ waitMs: 1000 }]
  },
  'coordinator-loses-power': {
    story: 'the coordinator of a KIP-848 group loses its power again and again while its disk is slow',
    ...members({ revokeMs: 10 }, { lifeMs: 1500 }, alone),
    script: times(
      8,
      { waitMs: 700 },
      { fault: 'stalled-disk', on: 'first', forMs: 300 },
      { fault: 'crash', on: 'first' }
    )
  },
  'uninformed-coordinator': {
    story: 'a settled group moves to a coordinator that does not know the newest partition',
    ...members({ changesCoordinator: true }, {}, { partitions: 2 })
  },
  'shared-transactions': {
    story: 'a share group reads transactions, while its coordinator gets old saves again',
    ...shared({ isOrdered: false, repeatedShare: 0.5 }, { writePauseMs: 100, transactionPauseMs: 200 }, alone),
    script: [{ waitMs: 1000 }]
  },
  'renewal-before-leader-change': {
    story: 'a slow consumer renews its lock just before the leader changes',
    ...shared({ drill: drills.renewBeforeLeaderChange, lockMs: longLockMs })
  },
  'deposed-share-leader': {
    story: 'a consumer fetches from a deposed leader that still reaches the coordinator',
    ...shared({ drill: drills.fetchFromDeposedLeader, isOrdered: false })
  },
  'deposed-ordered-leader': {
    story: 'a deposed leader still has a key that its successor has finished',
    ...shared({ drill: drills.fetchFromDeposedLeader })
  },
  'locked-record-compacted': {
    story: 'compaction removes a locked record from the log of the next leader',
    ...shared({ drill: drills.compactLockedRecord, lockMs: longLockMs }, { isCompacted: true })
  },
  'uncompacted-share-leader': {
    story: 'the next leader still has a record that its predecessor has skipped as compacted',
    ...shared({ drill: drills.electUncompactedReplica }, { isCompacted: true })
  },
  'compaction-during-share-read': {
    story: 'compaction replaces a segment that a share group is about to read',
    ...shared({ drill: drills.compactDuringRead, readMs: 2000 }, { isCompacted: true }, alone)
  },
  'restart-at-latest': {
    story: 'a broker restarts between the first fetch of a group at `latest` and its first record',
    ...shared({ drill: drills.restartBeforeFirstRecord, start: 'latest', lockMs: 1000 }, {}, alone)
  },
  'parked-keys': {
    story: 'a broker restarts while a broken key and bursts of healthy keys are parked',
    ...shared({ limits, brokenKeys: 1, lockMs: 1000, readMs: 50 }, bursts, alone),
    script: [{ waitMs: 1500 }, { fault: 'kill', on: 'first' }, { waitMs: 500 }]
  },
  'slow-refills': {
    story: 'parked keys run out of slots while the second scan waits for the disk',
    ...shared({ limits: { ...limits, passedBytesPerSecond: 10_000 }, lockMs: 1000, readMs: 200 }, bursts, alone),
    script: [{ waitMs: 1500 }, { fault: 'kill', on: 'first' }]
  },
  'crowded-share-cache': {
    story: 'the batches of retries and of a healthy backlog evict each other, so that each fetch takes all its reads',
    ...shared(
      { drill: drills.crowdCache, limits: { cacheBytesMax: 2000 }, consumers: 1, brokenKeys: 3, readMs: 70 },
      {},
      { ...alone, config: { ...groupConfig, logSegmentBytes: 1024 } }
    ),
    script: [{ waitMs: 3000 }]
  },
  'parked-keys-deleted': {
    story: 'retention removes the oldest records of a parked key',
    ...shared({ limits, brokenKeys: 1, lockMs: 1000 }, { ...bursts, retentionMs: 2000 }, alone),
    script: [{ waitMs: 4000 }]
  },
  'growing-parked-range': {
    story: 'a broker restarts just after the scan has passed another record of a parked key',
    ...shared({ limits, drill: drills.restartWhileRangeGrows }, {}, alone)
  },
  'slow-failures': {
    story: 'so many keys fail slowly that a retry is due whenever the only consumer is free',
    ...shared(
      { consumers: 1, isSerial: true, brokenKeys: 8, brokenMs: 300, failingShare: 0.5 },
      { keys: 12, writePauseMs: 60, lifeMs: Infinity },
      alone
    ),
    script: [{ waitMs: 6000 }]
  },
  'skipped-records': {
    story: 'an operator skips records of a broken key, most of which are parked',
    ...shared({ limits, brokenKeys: 1, hasSkips: true }, bursts, alone),
    script: [{ waitMs: 4000 }]
  },
  'late-acceptance': {
    story: 'a lock expires and the leader changes, and then the consumer fetches again and accepts the record',
    ...shared({ drill: drills.acceptAfterExpiry })
  },
  'buffered-response': {
    story: 'a consumer fetches ahead and needs a lock time for each response, while the leader changes',
    ...shared({ drill: drills.fetchAhead })
  },
  'busy-handover': {
    story: 'leadership moves away and back while consumers acknowledge only where they have fetched',
    ...shared({ drill: drills.handOverDuringWork })
  },
  'busy-restarts': {
    story: 'leaders stop gracefully and start again while consumers acknowledge only where they have fetched',
    ...shared({ drill: drills.restartDuringWork, lockMs: longLockMs })
  },
  'accepted-records-lost': {
    story: 'a power loss takes accepted records, and others get their offsets',
    ...shared({ drill: drills.loseAcceptedRecords, isOrdered: false }, {}, { ...alone, flush: 'os' })
  }
} as const satisfies Record<string, Scenario>
