/**
 * A scenario is a run whose cluster and faults are stored as data. Its seed decides only the timing, so a change of
 * the product or of the swarm cannot turn it into a different story.
 */
import type { SimClient } from '../clients/sim-client.ts'
import type { Battlefield } from '../faults/fault-kind.ts'
import { type Shape, shortSchedule } from '../swarm.ts'
import { producers } from './clients.ts'

/** The Raft group that a script is about: the metadata log, or partition 0 of a topic. */
export type Subject =
  'metadata' |
  'main' |
  'pruned' |
  'delays' |
  'transfers' |
  'compacted' |
  'conditions' |
  'sparse' |
  'output' |
  'groups' |
  'jobs' |
  'transactions'

/**
 * A broker, by its part in the subject. `first` is the leader when the script begins, `second` and `third` are its
 * followers then, and `spare` and `other spare` have no replica then. `leader` and `follower` are looked up at each
 * step, which waits until there is a leader.
 */
export type Role = 'first' | 'second' | 'third' | 'spare' | 'other spare' | 'leader' | 'follower'

/** Begins a fault, plays the steps of `meanwhile`, and ends it once it has had an effect and `forMs` have passed. */
export interface FaultStep {
  readonly fault: string
  readonly on: Role
  /** With `link-cut`, the broker that gets nothing from the other one. */
  readonly to?: Role
  /** From 0 to 1, the default. */
  readonly strength?: number
  readonly forMs?: number
  readonly meanwhile?: readonly Step[]
}

/** Has the subject moved to these brokers, and waits until they are its voters unless `waits` is false. */
export interface MoveStep {
  readonly moveTo: readonly Role[]
  readonly waits?: boolean
}

export type Step =
  FaultStep |
  MoveStep |
  /** Has the leader hand over to another voter, and waits until that one leads unless `waits` is false. */
  { readonly handTo: Role, readonly waits?: boolean } |
  { readonly waitMs: number } |
  /** Waits until the trace has had this note about a broker since the script began. */
  { readonly awaitNote: string, readonly on: Role } |
  /** Waits until the trace has this note about a broker once more. */
  { readonly awaitNext: string, readonly on: Role }

export interface Scenario {
  /** What happens, in one sentence. */
  readonly story: string
  /** How the cluster and its clients differ from {@link plainShape}. */
  readonly shape?: Partial<Shape>
  /** `main` by default. */
  readonly subject?: Subject
  /** Whether consumers with fetch sessions take part, as they do without a scenario. */
  readonly hasSessions?: boolean
  readonly script: readonly Step[]
  /** For a story that the seed draws. It is called before the brokers start, and its result after the script. */
  readonly direct?: (field: Battlefield) => (client: SimClient) => void
}

export function times (count: number, ...steps: readonly Step[]): Step[] {
  return Array.from({ length: count }, () => steps).flat()
}

/** Three brokers with one replicated partition, and no faults but those of the script. */
const plainShape: Shape = {
  ...shortSchedule,
  faultsMs: 0,
  operationsMin: 0,
  faults: [],
  faultCount: 0,
  pingMs: 250,
  ages: false,
  snapshotBytesMin: 4096,
  internalPartitions: 1,
  brokers: 3,
  apart: false,
  partitions: 1,
  replicas: 3,
  insyncMin: 1,
  flush: 'always',
  config: {
    logSegmentBytes: 2048,
    logIndexIntervalBytes: 512,
    performanceWriteCacheBytes: 1 << 20,
    performanceReadCacheBytes: 1 << 20,
    autoCreateTopics: false
  },
  clientLatencyMs: 1,
  weather: { latencyMs: 1, loses: 0, doubles: 0, delays: 0 },
  diskMs: 1,
  producers: producers(2, 150),
  consumers: 1,
  recordsMax: 3,
  valueBytesMax: 100,
  changePauseMs: Infinity,
  settingsPauseMs: Infinity,
  prunePauseMs: Infinity,
  leadersStay: false,
  deduplicated: false,
  ordered: false,
  groups: undefined,
  delays: undefined,
  jobs: undefined,
  transactions: undefined
}

export function shapeOfScenario ({ shape }: Pick<Scenario, 'shape'>): Shape {
  const whole = { ...plainShape, ...shape }
  return { ...whole, config: { ...plainShape.config, logFlush: whole.flush, ...shape?.config } }
}
