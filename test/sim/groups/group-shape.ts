/**
 * With `--groups`, one or three brokers serve a consumer group, a share group or both, through four to six faults in 5
 * to 8 s. The faults hit the coordinator and the partition's leader. One kind loses only Raft messages, so that a
 * deposed leader still reaches the coordinator.
 *
 * Members join, leave, die and lose responses, and their requests arrive late. Those of the consumer group revoke
 * slowly, commit with old epochs, and change to the classic protocol and back. Half of those groups are mixed, with
 * eager and cooperative classic members. Share consumers fail, renew or outlast their locks, and acknowledge with their
 * next fetch or on a second connection. Seeds add compaction, transactions, delayed messages, DeleteRecords, retention,
 * a new partition, a reset, changes of order, an operator's skips, or a power loss that takes accepted records.
 *
 * Most seeds send bursts of one key into a window of 6 to 24 slots, so that keys are parked. Up to three *broken* keys
 * keep failing after the faults, until all other keys are finished. The soak counts what happened to parked keys, and a
 * third of the seeds of `--backups` restore a group that parks one.
 *
 * The files in `test/sim/groups` judge only what the clients send and receive, and compare it with the committed log.
 *
 * A consumer *holds* a record until it acknowledges it, or until its lock, counted from its request, may have ended. An
 * acknowledgement names no attempt, so a consumer does not hold a redelivered record while its earlier acknowledgement
 * may still arrive. In an ordered group, that excuse applies only after a new session, a second acknowledgement or two
 * lock times.
 *
 * `drills.ts` scripts the sequences that chance seldom produces, such as the compaction of a locked record. The shape
 * has one topic, and no compression, ACLs, quotas or offsets in transactions.
 */
import type { shareLimits } from '../../../src/actors/partition/share/limits.ts'
import { faultKindOf } from '../nemesis.ts'
import { shapeOfScenario } from '../scenarios/scenario.ts'
import type { Shape } from '../swarm.ts'
import type { World } from '../world.ts'
import type { ShareTeam } from './share-team.ts'
import { sessionMs, type Stage } from './stage.ts'

/** What an operator does to a share group, after stopping its consumers. `power-loss` loses unsynced messages. */
export type Intervention = 'reset' | 'delete-offsets' | 'change-order' | 'power-loss'

export interface ShareShape {
  readonly consumers: number
  /** Whether each consumer works on only one record of a leader at a time. */
  readonly isSerial?: boolean
  readonly isOrdered: boolean
  readonly inheritsLocks: boolean
  readonly start: 'earliest' | 'latest'
  readonly isolation: 'read_committed' | 'read_uncommitted'
  readonly lockMs: number
  readonly locksMax: number
  /** 0 means no limit. */
  readonly deliveriesMax: number
  readonly limits: Partial<typeof shareLimits>
  /** The time between the plan of a read from a file and the read. */
  readonly readMs: number
  /** The share of the saves that are followed by a copy of an earlier one. */
  readonly repeatedShare: number
  /** The shares of the deliveries whose work fails, and whose work takes about as long as a lock. */
  readonly failingShare: number
  readonly slowShare: number
  /** The number of keys whose work fails until all other keys are finished, and how long it takes to fail. */
  readonly brokenKeys: number
  readonly brokenMs: number
  readonly intervention?: Intervention | undefined
  /** Whether an operator skips records. A run with an intervention has no skips, because a late one could outlive it. */
  readonly hasSkips?: boolean
  /** A scenario's own sequence of requests and faults. The usual consumers start after it, and finish the rest. */
  readonly drill?: (stage: Stage, team: ShareTeam) => Promise<void>
}

export interface MembersShape {
  readonly count: number
  readonly assignor: 'uniform' | 'range'
  /** The mean time that a member needs to give up partitions. */
  readonly revokeMs: number
  /** Whether the group changes to a classic assignor that cannot mix, and back. */
  readonly changesProtocol: boolean
  /** The share of the members that use the classic protocol beside the others. It excludes `changesProtocol`. */
  readonly classicShare?: number
  /** Whether the settled group gets a new coordinator, whose metadata lacks the newest partition. */
  readonly changesCoordinator: boolean
}

/** All pauses are means, and Infinity leaves that client out. */
export interface GroupProtocolsShape {
  readonly share?: ShareShape | undefined
  readonly members?: MembersShape | undefined
  readonly isCompacted: boolean
  readonly keys: number
  /** The share of the batches that are a burst of one key. */
  readonly burstShare: number
  /** -1 keeps all records. */
  readonly retentionMs: number
  readonly writePauseMs: number
  readonly transactionPauseMs: number
  readonly deletePauseMs: number
  readonly delayedShare: number
  readonly addsPartition: boolean
  /** The mean time until a consumer leaves or dies, and another replaces it. */
  readonly lifeMs: number
  /** The share of the responses that consumers lose. */
  readonly lostShare: number
}

export const groupConfig = { raftHeartbeatRtt: 4, groupSessionMsMin: sessionMs }

/** The load without any clients, and the share group without any mishaps, from which others are derived. */
export const plainLoad: GroupProtocolsShape = {
  keys: 3,
  burstShare: 0,
  retentionMs: -1,
  isCompacted: false,
  writePauseMs: Infinity,
  transactionPauseMs: Infinity,
  deletePauseMs: Infinity,
  delayedShare: 0,
  addsPartition: false,
  lifeMs: 3000,
  lostShare: 0
}
export const plainShare: ShareShape = {
  consumers: 2,
  isOrdered: true,
  inheritsLocks: false,
  start: 'earliest',
  isolation: 'read_committed',
  lockMs: 3000,
  locksMax: 2000,
  deliveriesMax: 0,
  limits: {},
  readMs: 0,
  repeatedShare: 0,
  failingShare: 0,
  slowShare: 0,
  brokenKeys: 0,
  brokenMs: 10
}

type Picker = <const T>(...items: readonly T[]) => T

export function groupShapeOf (world: World, mayBeAlone = true): Shape {
  const random = world.random('group-shape')
  const pick: Picker = (...items) => items[Math.floor(random.next() * items.length)]!
  const apart = pick(mayBeAlone, false, false)
  const kind = pick('share', 'share', 'share', 'share', 'share', 'members', 'members', 'both')
  const losesWrites = apart && kind === 'share' && pick(true, false, false, false)
  const feature = kind === 'members' || losesWrites
    ? 'none'
    : pick('none', 'compaction', 'compaction', 'transactions', 'delays', 'deletions', 'retention')
  const faults = [
    losesWrites ? 'kill' : pick('crash', 'crash', 'kill', 'stop', apart ? 'crash' : 'blackout'),
    apart ? pick('pause', 'clients-cut-off') : pick('isolated', 'isolated', 'mute', 'deaf', 'link-cut', 'pause'),
    losesWrites ? 'slow-disk' : pick('failed-sync', 'failed-io', 'full-disk', 'slow-disk', 'stalled-disk'),
    pick('clock-drift', 'clock-jump', 'clients-cut-off', apart ? 'stop' : 'bad-network'),
    ...apart ? [] : pick([], ['lost-raft-messages']),
    ...feature === 'compaction' ? ['late-cleaner'] : []
  ]
  // A window renumbers its slots only after 64 records.
  const isBulky = apart && pick(true, false, false, false)
  const hasTransactions = feature === 'transactions' || (feature !== 'none' && pick(true, false, false, false))
  const hasBursts = pick(true, true, false)
  return shapeOfScenario({
    shape: {
      apart,
      brokers: apart ? 1 : 3,
      replicas: apart ? 1 : kind === 'members' ? 1 : pick(1, 3, 3, 3),
      partitions: kind === 'share' ? pick(1, 1, 2) : kind === 'both' ? 2 : pick(2, 3, 5),
      flush: losesWrites ? 'os' : 'always',
      isBrief: true,
      faultsMs: kind === 'members' ? 8000 : 5000,
      faultMsMax: apart ? 1000 : 3500,
      faults: faults.map(faultKindOf),
      faultCount: faults.length,
      snapshotBytesMin: pick(2048, 256 << 10),
      config: {
        ...groupConfig,
        logSegmentBytes: losesWrites ? 1 << 20 : pick(4096, 32_768),
        raftCheckQuorum: pick(true, true, false)
      },
      diskMs: pick(0.1, 1),
      recordsMax: isBulky ? 16 : pick(1, 3, 6),
      changePauseMs: apart ? Infinity : pick(Infinity, 1200),
      groupProtocols: {
        share: kind === 'members' ? undefined : drawShare(pick, losesWrites, hasBursts),
        members: kind === 'share' ? undefined : drawMembers(pick),
        isCompacted: feature === 'compaction',
        keys: isBulky ? 20 : pick(1, 3, 3, 10),
        burstShare: hasBursts ? 0.4 : 0,
        retentionMs: feature === 'retention' ? pick(1000, 3000) : -1,
        writePauseMs: kind === 'members' ? Infinity : pick(200, 400),
        transactionPauseMs: hasTransactions ? 500 : Infinity,
        deletePauseMs: feature === 'deletions' ? 1000 : Infinity,
        delayedShare: feature === 'delays' ? 0.5 : 0,
        addsPartition: pick(true, false, false, false),
        lifeMs: pick(2000, 6000),
        lostShare: pick(0, 0.03, 0.1)
      }
    }
  })
}

function drawShare (pick: Picker, losesWrites: boolean, hasBursts: boolean): ShareShape {
  return {
    consumers: pick(2, 2, 3),
    isOrdered: pick(true, true, hasBursts, hasBursts, false),
    inheritsLocks: pick(true, false),
    start: losesWrites ? 'earliest' : pick('earliest', 'earliest', 'latest'),
    isolation: pick('read_committed', 'read_committed', 'read_uncommitted'),
    lockMs: pick(1000, 1000, 2500),
    deliveriesMax: pick(0, 0, 0, 0, 3),
    locksMax: pick(2, 2000, 2000),
    limits: {
      ...hasBursts ? { windowMax: pick(6, 6, 10, 24), parkAfterMs: pick(0, 0, 500) } : pick({}, {}, { windowMax: 6 }),
      ...pick({}, {}, { parkedKeysMax: 3, passedBytesPerSecond: 100_000 }),
      ...pick({}, { scanBytes: 200, rereadBytes: 100, readsMax: 2 }),
      ...pick({}, {}, { cacheBytesMax: 4000 }),
      ...pick({}, {}, { idleMs: 500 })
    },
    readMs: pick(0, 0, 50),
    repeatedShare: pick(0, 0.1),
    failingShare: pick(0, 0.1, 0.3),
    slowShare: pick(0, 0.1, 0.3),
    brokenKeys: pick(0, 1, 1, 3),
    brokenMs: pick(10, 200),
    hasSkips: pick(true, false),
    intervention: losesWrites
      ? 'power-loss'
      : pick(undefined, pick('reset', 'reset', 'delete-offsets', 'change-order', 'change-order'))
  }
}

function drawMembers (pick: Picker): MembersShape {
  const classicShare = pick(0, 0, 0.5, 0.75)
  return {
    classicShare,
    count: pick(2, 3, 4),
    assignor: pick('uniform', 'uniform', 'range'),
    revokeMs: pick(10, 300, 1000),
    changesProtocol: pick(classicShare === 0, false),
    changesCoordinator: pick(true, false, false)
  }
}
