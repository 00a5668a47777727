/**
 * What a seed's world is like: every seed draws another shape, so that no combination stays untried.
 *
 * Clients work through 6 to 12 faults in 12 s, or 45 s in one seed of twenty. Then every partition must accept a write
 * within 15 s, and a final read is checked. One seed in ten continues with an idle week, an upgrade and a clock step.
 *
 * Groups, delayed messages, transactions, jobs, workflows and corner cases such as 1 KiB segments each appear in up to
 * a fifth of the seeds. The faults (`test/sim/faults`) are:
 *
 * - **Processes:** kill, clean stop, reboot, pause, and power loss of one or all brokers, which tears unsynced writes.
 * - **Disks:** failed syncs and I/O, stalled, slow and full disks, and a lost partition folder. During a burst of write
 *   errors, the page cache keeps showing pages that the disk lacks, until they are evicted or the machine reboots.
 * - **Clocks:** drift of up to 10% and jumps of up to an hour.
 * - **Networks:** cuts in one or both directions, latency, loss, duplicates and reordering, and a broker that is 250 ms
 *   away.
 *
 * In scripts and in half of the seeds, false alarms do not extend the links' timeout, so that short faults keep
 * deposing leaders.
 *
 * With `interval` and `os`, unsynced data is lost at most once per run, as RingMQ guarantees no more. Likewise, at most
 * one partition folder is lost, and only with three or more replicas.
 */
import type { BrokerConfig } from '../../src/config/config.ts'
import type { RandomSource } from '../../src/base/prng.ts'
import type { ArchiveShape } from './archive/archive-shape.ts'
import type { BackupsShape } from './backups/backup-shape.ts'
import type { CompactionShape } from './compaction-shape.ts'
import { dateFaults } from './faults/date-faults.ts'
import type { GroupProtocolsShape } from './groups/group-shape.ts'
import type { BurstShape } from './health/burst.ts'
import type { EndlessShape } from './health/endless-shape.ts'
import { faultKinds, type FaultKind } from './nemesis.ts'
import type { SparseShape } from './offsets-shape.ts'
import type { Weather } from './peer-network.ts'
import type { ThreadsShape } from './threads/thread-shape.ts'
import { drawWorkflows, type WorkflowsShape } from './workflow-shape.ts'
import type { World } from './world.ts'

export interface ClientShape {
  readonly idempotent: boolean
  readonly acks: number
  readonly inFlightMax: number
  readonly pauseMs: number
}

/** Consumer groups of a cluster; each has as many members. */
export interface GroupsShape {
  readonly groups: number
  readonly members: number
  /** Between two requests of a member, about: far below its session. */
  readonly pauseMs: number
  /** Members leave and join often, and never fall silent: there are many rebalances, and each is short. */
  readonly restless: boolean
}

/** A topic with delayed messages, beside the one that every cluster has. */
export interface DelaysShape {
  readonly partitions: number
  /** Whether each of them is idempotent. */
  readonly producers: readonly boolean[]
  /** Clients that ask for messages, cancel them and give them other times. */
  readonly requesters: number
  /** Between two requests of a client, about. */
  readonly pauseMs: number
  /** What it takes to read the messages of a delivery, about. */
  readonly bodiesMs: number
  /** The timing wheel names some slots twice, as it does when an entry for a slot's earlier message is still in it. */
  readonly wheelRepeats: boolean
  /** A few messages that are due at once meet the limits that otherwise take tens of thousands. */
  readonly crowded: boolean
  /** The space that a disk with pending messages keeps free. */
  readonly floorBytes: number
  /** After this many checks, a half message is in doubt. */
  readonly halfChecksMax: number
  /** Of the topic; undefined: its log is shortened only by deletions. */
  readonly retention: { readonly name: string, readonly value: string } | undefined
}

/** Clients of the job queue. */
export interface JobsShape {
  readonly putters: number
  readonly workers: number
  /** Jobs have a TTR between a second and this. */
  readonly ttrMsMax: number
  /** Between two requests of a client, about. */
  readonly pauseMs: number
  /** What it takes to read the bodies of jobs, about. */
  readonly bodiesMs: number
}

/** A topic that transactional producers write to, and others beside them. */
export interface TransactionsShape {
  readonly partitions: number
  /** Each of them has one instance after the other. */
  readonly ids: number
  readonly plainProducers: number
  /** Between two requests of a client, about. */
  readonly pauseMs: number
  readonly batchesMax: number
  /** More ids, which copy what others have committed, as members of a group. */
  readonly copiers: number
  /** The copiers' group is restless, as in {@link GroupsShape}, and they hesitate before they commit. */
  readonly restless: boolean
  /** The highest epoch that a producer gets before it needs a new id. */
  readonly epochMax: number
  /** How many questions a coordinator may have open to those who need markers. */
  readonly requestsMax: number
  /** Longest time that a transaction may be open. */
  readonly timeoutMs: number
  /** Between two changes of instances, about. */
  readonly changePauseMs: number
  /** The longest time until a vanished instance is replaced, as a multiple of the timeout. */
  readonly absenceMax: number
  /** The share of requests to the coordinator that are held up in the network, and repeated over a new connection. */
  readonly lateShare: number
}

/** How long a run lasts. */
export interface Schedule {
  /** How long faults happen, and how long there are none before the end. */
  readonly faultsMs: number
  readonly healMs: number
  /** The longest time that one fault lasts. */
  readonly faultMsMax: number
  /** Clients go on after the faults until they have sent this many requests. */
  readonly operationsMin: number
}

export interface Shape extends Schedule {
  /** After the last reader, the cluster lives through an idle week: see `idle-week.ts`. */
  readonly ages: boolean
  /** The least growth of a coordinator's log between two snapshots. */
  readonly snapshotBytesMin: number
  /** Whether retention and relocation act within a second or two, and without the cost of many tiny files. */
  readonly isBrief?: boolean
  /** The interval of liveness pings between brokers. */
  readonly pingMs: number
  /** The number of partitions of the internal topics for groups and for transactions. */
  readonly internalPartitions: number
  readonly brokers: number
  /** The number of brokers that start and found the cluster; all by default. */
  readonly founders?: number
  /** Every broker is a cluster of its own. */
  readonly apart: boolean
  readonly partitions: number
  readonly replicas: number
  readonly flush: BrokerConfig['logFlush']
  readonly config: Partial<BrokerConfig>
  readonly insyncMin: number
  /** The topic of all clusters leaves out messages that come again. */
  readonly deduplicated: boolean
  /** Clients ask where message groups go. */
  readonly ordered: boolean
  readonly clientLatencyMs: number
  readonly weather: Weather
  readonly diskMs: number
  readonly faults: readonly FaultKind[]
  readonly faultCount: number
  readonly producers: readonly ClientShape[]
  readonly consumers: number
  readonly recordsMax: number
  readonly valueBytesMax: number
  /** Between two changes of the cluster, about; Infinity: there are none. */
  readonly changePauseMs: number
  /** Between two changes of settings alone: their records make the metadata log long. */
  readonly settingsPauseMs: number
  /** Between two requests of who writes to a topic and deletes from it, about; Infinity: there is nobody. */
  readonly prunePauseMs: number
  /** A leader that reaches a majority has no reason to go. */
  readonly leadersStay: boolean
  /** Undefined: there are none, nor the topic that they live in. */
  readonly groups: GroupsShape | undefined
  /** Undefined: no message is delayed. */
  readonly delays: DelaysShape | undefined
  /** Undefined: there are no jobs. */
  readonly jobs: JobsShape | undefined
  /** Undefined: there are no transactions. */
  readonly transactions: TransactionsShape | undefined
  /** Left out if no topic is compacted. */
  readonly compaction?: CompactionShape
  /** How often a bit flips in a closed segment. Left out if none does. */
  readonly flips?: number
  /** Left out if there are no schedules, conditions and flows. */
  readonly workflows?: WorkflowsShape | undefined
  /** Left out if there is no topic for the offsets that clients see. */
  readonly sparse?: SparseShape
  /** Left out if no backups are made. */
  readonly backups?: BackupsShape
  /** KIP-848 groups and share groups. Their clients replace all others. */
  readonly groupProtocols?: GroupProtocolsShape
  /** Left out if no topic is tiered. It needs `groupProtocols`, some of whose clients it uses. */
  readonly archive?: ArchiveShape
  /** Left out if all faults end. */
  readonly endless?: EndlessShape
  /** Left out if messages cost no time. Its client replaces all others. */
  readonly burst?: BurstShape
  /** Left out if each broker has one thread. */
  readonly threads?: ThreadsShape
}

type Features = Pick<Shape, 'deduplicated' | 'ordered' | 'groups' | 'delays' | 'jobs' | 'transactions'>
type BasicShape = Omit<Shape, keyof Features | 'internalPartitions' | 'ages'>

/** Faults follow each other closely, and most events are work instead of heartbeats. */
export const shortSchedule: Schedule = { faultsMs: 12_000, healMs: 1000, faultMsMax: 5000, operationsMin: 200 }
/** Long enough for sessions, patience and other slow timeouts to expire during the faults. */
const longSchedule: Schedule = { faultsMs: 45_000, healMs: 15_000, faultMsMax: 15_000, operationsMin: 500 }

/** The share of seeds on the long schedule. */
const longShare = 0.05
/** The share of seeds with all 16 partitions of the internal topics, which are most of the work of such a run. */
const allPartitionsShare = 0.03
/** The share of seeds that end with an idle week. */
const agesShare = 0.1
/** Of all seeds, those with brokers that know nothing of each other. */
const apartShare = 0.1
/** Of all others, those that {@link lookIntoCorners}. */
const cornersShare = 0.2
/** Of all seeds, those with consumer groups. */
const groupsShare = 0.2
/** Of all seeds, those with delayed messages. */
const delaysShare = 0.2
/** Of all seeds, those with jobs. */
const jobsShare = 0.15
/** Of all seeds, those with schedules, conditions and flows. */
const workflowsShare = 0.2
/** Of all seeds, those with transactions. */
const transactionsShare = 0.2
/** Of all seeds, those in which the topic leaves out messages that come again. */
const deduplicatedShare = 0.15
/** Of those, the ones with message groups. */
const orderedShare = 0.7

export function shapeOf (world: World): Shape {
  const deduplicated = world.random('deduplicated').next() < deduplicatedShare
  const features = {
    deduplicated,
    ordered: deduplicated && world.random('ordered').next() < orderedShare,
    groups: drawGroups(world.random('groups')),
    delays: drawDelays(world.random('delays')),
    jobs: drawJobs(world.random('jobs')),
    transactions: drawTransactions(world.random('transaction'))
  }
  const schedule = world.random('schedule').next() < longShare ? longSchedule : shortSchedule
  const shape = {
    ...lookIntoCorners(drawShape(world.random('shape'), schedule), world.random('corners')),
    ...features,
    ages: world.random('ages').next() < agesShare,
    internalPartitions: world.random('internal-partitions').next() < allPartitionsShare ? 16 : 2
  }
  return withWorkflows(shape, world.random('workflows'))
}

/** Their invariants follow one job queue, so there is one cluster. Their schedules leave it no idle week. */
function withWorkflows (shape: Shape, random: RandomSource): Shape {
  if (random.next() >= workflowsShare) return shape
  return {
    ...shape,
    workflows: drawWorkflows(random, 200 + 400 * random.next()),
    ages: false,
    brokers: shape.apart ? 1 : shape.brokers,
    faults: [...shape.faults, ...dateFaults.filter(() => random.next() < 0.3)]
  }
}

/** From a chance of its own: what a seed without groups does, it did before there were any. */
function drawGroups (random: RandomSource): GroupsShape | undefined {
  if (random.next() >= groupsShare) return undefined
  return {
    groups: 1 + Math.floor(random.next() * 3),
    members: 2 + Math.floor(random.next() * 2),
    pauseMs: 150 + 500 * random.next(),
    restless: random.next() < 0.5
  }
}

const retentions = [
  undefined,
  undefined,
  { name: 'retention.bytes', value: '8192' },
  { name: 'retention.ms', value: '4000' }
]

/** From a chance of its own too. */
function drawDelays (random: RandomSource): DelaysShape | undefined {
  if (random.next() >= delaysShare) return undefined
  const partitions = 1 + Math.floor(random.next() * 2)
  return {
    partitions,
    producers: Array.from({ length: partitions + Math.floor(random.next() * 2) }, () => random.next() < 0.75),
    requesters: 1 + Math.floor(random.next() * 2),
    pauseMs: 200 + 600 * random.next(),
    bodiesMs: [0, 30, 300][Math.floor(random.next() * 3)]!,
    wheelRepeats: random.next() < 0.5,
    crowded: random.next() < 0.5,
    floorBytes: random.next() < 0.7 ? 2048 : 256 << 10,
    halfChecksMax: random.next() < 0.5 ? 1 : 15,
    retention: retentions[Math.floor(random.next() * retentions.length)]
  }
}

/** And from another one. */
function drawJobs (random: RandomSource): JobsShape | undefined {
  if (random.next() >= jobsShare) return undefined
  return {
    putters: 1 + Math.floor(random.next() * 2),
    workers: 2 + Math.floor(random.next() * 3),
    ttrMsMax: random.next() < 0.5 ? 2000 : 9000,
    pauseMs: 100 + 500 * random.next(),
    bodiesMs: [0, 30, 300][Math.floor(random.next() * 3)]!
  }
}

function drawTransactions (random: RandomSource): TransactionsShape | undefined {
  if (random.next() >= transactionsShare) return undefined
  return {
    partitions: 1 + Math.floor(random.next() * 3),
    ids: 1 + Math.floor(random.next() * 3),
    plainProducers: Math.floor(random.next() * 2),
    pauseMs: 100 + 400 * random.next(),
    batchesMax: 1 + Math.floor(random.next() * 5),
    timeoutMs: 2000 + Math.floor(8000 * random.next()),
    changePauseMs: 3000 + 7000 * random.next(),
    epochMax: [1, 3, 32_766][Math.floor(random.next() * 3)]!,
    requestsMax: [4, 1000][Math.floor(random.next() * 2)]!,
    copiers: [0, 0, 1, 2, 3][Math.floor(random.next() * 5)]!,
    restless: random.next() < 0.5,
    absenceMax: random.next() < 0.7 ? 1.5 : 3,
    lateShare: random.next() < 0.5 ? 0 : 0.2
  }
}

function drawShape (random: RandomSource, schedule: Schedule): BasicShape {
  const below = (end: number): number => Math.floor(random.next() * end)
  const between = (from: number, to: number): number => from + below(to - from + 1)
  const pick = <T>(items: readonly T[]): T => items[below(items.length)]!
  const apart = random.next() < apartShare
  const brokers = pick([3, 3, 3, 4, 5])
  const replicas = apart ? 1 : Math.min(brokers, pick([1, 2, 3, 3, 3, 3, 5]))
  const flush = pick(['always', 'always', 'always', 'os', 'interval'] as const)
  const producerCount = between(2, 4)
  const consumers = between(2, 3)
  const { faultsMs, healMs, operationsMin } = schedule
  const pauseMs = (faultsMs + healMs) * (producerCount + consumers) / (1.3 * operationsMin)
  const kinds = drawFaults(random, { apart, replicas, flush })
  const changePauseMs = pick([Infinity, 1000, 3000])
  const checkQuorum = random.next() < 0.9
  const clear = random.next() < 0.7
  const shape = {
    ...schedule,
    snapshotBytesMin: pick([512, 4096, 256 << 10]),
    pingMs: pick([100, 200, 250, 250]),
    brokers,
    apart,
    partitions: between(1, 4),
    replicas,
    flush,
    config: {
      logFlush: flush,
      logSegmentBytes: pick([2048, 8192, 32_768]),
      logIndexIntervalBytes: pick([64, 512, 4096]),
      logFlushIntervalMs: pick([50, 1000]),
      performanceWriteCacheBytes: 1 << 20,
      performanceReadCacheBytes: 1 << 20,
      autoCreateTopics: false,
      raftRttMs: random.next() < 0.1 ? 20 : 50,
      raftHeartbeatRtt: pick([2, 2, 4]),
      raftCheckQuorum: checkQuorum,
      enableFollowerRead: random.next() < 0.5,
      performanceMaxBatchBytes: pick([1024, 4096, 1 << 20])
    },
    insyncMin: random.next() < 0.5 ? 1 : between(1, replicas),
    clientLatencyMs: pick([0.1, 1, 10]),
    weather: clear
      ? { latencyMs: pick([0.1, 1, 5]), loses: 0, doubles: 0, delays: 0 }
      : {
        latencyMs: pick([0.1, 1, 5]),
        loses: 0.02 * random.next(),
        doubles: 0.02 * random.next(),
        delays: 0.05 * random.next()
      },
    diskMs: pick([0.02, 0.1, 1]),
    faults: kinds,
    faultCount: between(6, 12),
    producers: Array.from({ length: producerCount }, () => {
      const idempotent = random.next() < 0.7
      return {
        idempotent,
        acks: idempotent || random.next() < 0.8 ? -1 : pick([0, 1]),
        inFlightMax: idempotent ? between(1, 5) : 1,
        pauseMs
      }
    }),
    consumers,
    recordsMax: pick([1, 3, 6]),
    valueBytesMax: pick([10, 100, 400]),
    changePauseMs,
    leadersStay: !apart && changePauseMs === Infinity && checkQuorum && clear &&
      !kinds.some(({ everywhere }) => everywhere === true)
  }
  return {
    ...shape,
    config: { ...shape.config, raftControllerSnapshotFreq: pick([3, 20, 1000]), raftCompactionOverhead: pick([0, 10]) },
    settingsPauseMs: pick([Infinity, Infinity, Infinity, 20]),
    prunePauseMs: Infinity
  }
}

/**
 * Some seeds have what a run seldom comes to by itself: cuts at the borders of segments, logs that do not begin at 0, a
 * loss of power soon after syncs have failed. Drawn from a chance of its own, so that all other seeds stay what they
 * are.
 */
function lookIntoCorners (shape: BasicShape, random: RandomSource): BasicShape {
  if (shape.apart || random.next() >= cornersShare) return shape
  // One of three may lose its log, if nobody moves away from the other two meanwhile.
  const mayLoseLog = shape.replicas >= 3 && shape.changePauseMs === Infinity
  const kinds = shape.flush === 'always'
    ? faultKinds.filter(({ corner, once }) => corner === true && (once !== true || mayLoseLog))
    : []
  const config = { ...shape.config, logSegmentBytes: 1024 }
  return { ...shape, config, prunePauseMs: 300, faults: [...kinds, ...shape.faults] }
}

/** Each seed leaves some kinds out: what always happens together hides what comes of the one alone. */
function drawFaults (
  random: RandomSource,
  { apart, replicas, flush }: { apart: boolean, replicas: number, flush: string }
): FaultKind[] {
  const possible = faultKinds.filter(kind => {
    if (kind.corner === true) return false
    if (apart && kind.multi === true) return false
    // What is promised without a sync before each answer: the loss of what one broker of three did not sync.
    return flush === 'always' || kind.losesUnsynced !== true || (kind.losesAllUnsynced !== true && replicas >= 3)
  })
  const count = 3 + Math.floor(random.next() * 4)
  const shuffled = possible.map(kind => ({ kind, at: random.next() })).sort((a, b) => a.at - b.at).map(({ kind }) =>
    kind
  )
  // The second loss would be left out where only one is allowed: of three kinds there must be three left.
  const losing = shuffled.filter(({ losesUnsynced }) => losesUnsynced === true).slice(flush === 'always' ? Infinity : 1)
  return shuffled.filter(kind => !losing.includes(kind)).slice(0, count)
}
