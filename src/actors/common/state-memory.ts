/**
 * Decides whether a leader may add state that every replica must keep in memory. Followers cannot refuse, so the
 * fullest broker among the replicas decides.
 *
 * | the state is added | full | critical |
 * |---|---|---|
 * | by work that drains a backlog, or to a small table | accepted | within an allowance |
 * | to a large table that may belong to a healthy client | within an allowance | within an allowance |
 * | to any other large table | refused | refused |
 *
 * An allowance is spent only when a table exceeds the largest size that it has had during the shortage. So work that
 * replaces one entry by another never stops, and each cause of growth has its own allowance, which no other can spend.
 * Once a flood has spent one, each partition's producers and each family of names still have a small share.
 */
import type { MemberId } from '../../base/ids.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import { memoryShortageText } from '../../protocol/domain/refusal-texts.ts'
import { QuotaIndex, type QuotaKind, type QuotaSet, type StoredQuota } from '../../protocol/domain/prefix-quota.ts'
import type { Configuration } from '../../replication/raft/configuration.ts'
import type { Fullness, MemoryBudget } from '../../runtime/memory-budget.ts'

/** The allowances count entries, for one thread. */
export const stateLimits = { smallTableMax: 1000, allowance: 2000, drainingAllowance: 10_000, retriedMs: 10_000 }
/** The entries of each share, and how many families get one: in all, and among those with the same first character. */
export const shareLimits = { producers: 8, family: 64, familiesMax: 32, similarMax: 8 }

type Backlog = 'waiting messages' | 'jobs' | 'schedules'
export type StateKind = Backlog | 'producers' | 'deduplication keys' | 'transactions' | 'groups'
/** Their refusal becomes final, because endless retries would block the cancels that wait behind them. */
const backlogs: ReadonlySet<StateKind> = new Set<Backlog>(['waiting messages', 'jobs', 'schedules'])

export interface Growth {
  /** Identifies the table. Without it, each addition counts as growth. */
  readonly table?: object
  /** The group or transactional id that grows, in a table that all clients share. */
  readonly name?: string
  readonly held: number
  readonly added: number
  /** Replaces the judgement by `held` and `added`, for a table that several tubes share. */
  readonly isSmall?: boolean
  /** Whether the entries come from work that drains a backlog. */
  readonly drains?: boolean | 'perhaps'
  /** What the entries add to the quotas for a name. */
  readonly quota?: QuotaGrowth | undefined
}

export interface QuotaGrowth {
  readonly kind: QuotaKind
  /** The default is the partition's topic. */
  readonly name?: string | undefined
  readonly usedOf: (quota: StoredQuota) => number
  readonly added: number
  /** Whether the quota's allowance applies. */
  readonly drains?: boolean | undefined
}

export interface MemoryRefusal {
  readonly errorCode: ErrorCode
  readonly text: string
}

export interface Shortage {
  readonly isCritical: boolean
  /** Names the broker and the remedy. */
  readonly text: string
}

/** Admits new state to one partition, by the quotas for names and the memory of its replicas. */
export interface Admission {
  readonly topic?: string | undefined
  /** Returns the cluster's quotas for names, as the same object until they change. */
  readonly quotas?: () => QuotaIndex
  /** Returns what is free of this broker's own memory limit. */
  leftBytes?(): number
  /** Returns what the copies of one lookup may take. */
  usableBytes?(): number
  /** Whether other partitions may refuse writes, now or in a moment. */
  isShortAnywhere?(): boolean
  /** Returns undefined, at next to no cost, if all replicas have room. */
  shortage(): Shortage | undefined
  /** Checks the quota, and then the memory. Returns undefined if the entries may be added, and then counts them. */
  refusal(kind: StateKind, growth: Growth): MemoryRefusal | undefined
}
export const unlimitedMemory: Admission = { shortage: () => undefined, refusal: () => undefined }

interface Allowance {
  left: number
  readonly peaks: WeakMap<object, number>
  /** What each has used of its share. */
  readonly tables: WeakMap<object, number>
  readonly families: Map<string, number>
}

interface BrokerShortage extends Shortage {
  readonly member: MemberId
  readonly sinceMs: number
  readonly allowances: Map<string, Allowance>
}

interface Broker {
  readonly member: MemberId
  readonly name: string
  readonly fullness?: Fullness | undefined
}

export interface StateMemoryOptions {
  readonly self: Broker
  readonly memory:
    { readonly fullness: Fullness } &
    Partial<Pick<MemoryBudget, 'leftBytes' | 'usableBytes' | 'isShort'>>
  /** Returns the cluster's brokers, as the same list until it changes. */
  readonly brokers: () => readonly Broker[] | undefined
  readonly quotas?: () => QuotaSet | undefined
  readonly monotonicMs: () => number
  readonly onRefusal: () => void
}

export class StateMemory {
  readonly #options: StateMemoryOptions
  #fullness: Fullness = 'room'
  #brokers: readonly Broker[] | undefined
  /** The critical ones come first. */
  #shortages: readonly BrokerShortage[] = []
  #quotaIndex = new QuotaIndex()

  constructor (options: StateMemoryOptions) {
    this.#options = options
  }

  of (replica: { readonly configuration: Configuration }, topic?: string): Admission {
    const isReplica = ({ member }: BrokerShortage): boolean => {
      const { voters, outgoing, learners } = replica.configuration
      return voters.includes(member) || outgoing.includes(member) || learners.includes(member)
    }
    const shortage = (): BrokerShortage | undefined => {
      this.refresh()
      return this.#shortages.find(isReplica)
    }
    const { memory } = this.#options
    const leftBytes = (): number => memory.leftBytes ?? Infinity
    return {
      topic,
      quotas: this.#quotas,
      leftBytes,
      // With its garbage, a lookup takes three times what it needs, and a full broker has only its reserve for that.
      usableBytes: () => (memory.usableBytes ?? Infinity) / (memory.fullness === 'room' ? 1 : 3),
      shortage,
      isShortAnywhere: this.#isShortAnywhere,
      refusal: (kind, growth) => this.#quotaRefusal(topic, kind, growth) ?? this.#refusal(shortage(), kind, growth)
    }
  }

  /** The quotas stay in force while the thread's network actor restarts, or has older metadata. */
  readonly #quotas = (): QuotaIndex => {
    const set = this.#options.quotas?.()
    if (set !== undefined && set.version > this.#quotaIndex.version) this.#quotaIndex = new QuotaIndex(set)
    return this.#quotaIndex
  }

  readonly #isShortAnywhere = (): boolean => {
    this.refresh()
    return this.#shortages.length > 0 || this.#options.memory.isShort === true
  }

  /** Call it every second, so that shortages begin and end on time while no client asks. */
  refresh (): void {
    const { self, memory: { fullness }, monotonicMs } = this.#options
    const brokers = this.#options.brokers()
    if (fullness === this.#fullness && brokers === this.#brokers) return
    this.#fullness = fullness
    this.#brokers = brokers
    this.#shortages = [{ ...self, fullness }, ...brokers?.filter(({ member }) => member !== self.member) ?? []]
      .filter(({ fullness = 'room' }) => fullness !== 'room')
      .map(({ member, name, fullness }): BrokerShortage => {
        const before = this.#shortages.find(shortage => shortage.member === member)
        const isCritical = fullness === 'critical'
        if (before?.isCritical === isCritical) return before
        const sinceMs = before?.sinceMs ?? monotonicMs()
        return { member, isCritical, sinceMs, text: memoryShortageText(name), allowances: new Map() }
      })
      .sort((a, b) => Number(b.isCritical) - Number(a.isCritical))
  }

  #quotaRefusal (topic = '', kind: StateKind, { quota }: Growth): MemoryRefusal | undefined {
    const text = quota &&
      this.#quotas().refusal(quota.name ?? topic, quota.kind, quota.usedOf, quota.added, quota.drains)
    if (text === undefined) return undefined
    return { errorCode: backlogs.has(kind) ? ErrorCode.POLICY_VIOLATION : ErrorCode.NOT_ENOUGH_REPLICAS, text }
  }

  #refusal (shortage: BrokerShortage | undefined, kind: StateKind, growth: Growth): MemoryRefusal | undefined {
    if (shortage === undefined || admits(shortage, kind, growth)) return undefined
    this.#options.onRefusal()
    const isFinal = backlogs.has(kind) && growth.drains !== true &&
      this.#options.monotonicMs() - shortage.sinceMs >= stateLimits.retriedMs
    return {
      errorCode: isFinal ? ErrorCode.POLICY_VIOLATION : ErrorCode.NOT_ENOUGH_REPLICAS,
      text: `further ${kind} are refused, because ${shortage.text}`
    }
  }
}

function admits ({ isCritical, allowances }: BrokerShortage, kind: StateKind, growth: Growth): boolean {
  const { table = growth, held, added, isSmall = held + added <= stateLimits.smallTableMax, drains = false } = growth
  const cause = drains === true ? 'draining' : isSmall ? 'small' : 'large'
  if (cause !== 'large' && !isCritical) return true
  if (cause === 'large' && backlogs.has(kind) && drains === false) return false
  const key = `${cause} ${kind}`
  const allowance = allowances.get(key) ?? {
    left: cause === 'draining' ? stateLimits.drainingAllowance : stateLimits.allowance,
    peaks: new WeakMap(),
    tables: new WeakMap(),
    families: new Map()
  }
  allowances.set(key, allowance)
  const peak = allowance.peaks.get(table) ?? held
  const excess = Math.max(0, held + added - peak)
  const fits = excess <= allowance.left
  if (fits) allowance.left -= excess
  const isAdmitted = fits || (kind === 'producers' && admitsProducers(allowance.tables, table, added)) ||
    (growth.name !== undefined && admitsFamily(allowance.families, growth.name, added))
  allowance.peaks.set(table, isAdmitted ? peak + excess : peak)
  return isAdmitted
}

function admitsProducers (tables: WeakMap<object, number>, table: object, added: number): boolean {
  const used = (tables.get(table) ?? 0) + added
  tables.set(table, used)
  return used <= shareLimits.producers
}

/** A flood's names differ by a counter or a random part, so a name's family is what precedes its first number. */
function admitsFamily (families: Map<string, number>, name: string, added: number): boolean {
  const family = name.slice(0, 64).replace(/[a-f]*\d.*/is, '')
  const used = (families.get(family) ?? 0) + added
  const hasPlace = families.has(family) || (families.size < shareLimits.familiesMax &&
    [...families.keys()].filter(other => other[0] === family[0]).length < shareLimits.similarMax)
  if (!hasPlace || used > shareLimits.family) return false
  families.set(family, used)
  return true
}
