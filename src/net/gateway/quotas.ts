/** Enforces client quotas on one thread. The threads exchange their spending, so that a quota holds per broker. */
import type { Clock } from '../../base/clock.ts'
import type { ActorId } from '../../base/ids.ts'
import type { Message } from '../../base/effect.ts'
import { type MetricRow, metrics, quotaNames } from '../../base/metrics/metrics.ts'
import type { TimerId } from '../../runtime/actor.ts'
import { type Caller, hostOf } from '../../security/caller.ts'
import { ConnectionCounts, type Counts } from '../../security/connection-counts.ts'
import type { QuotaName } from '../../security/quota.ts'
import { QuotaBuckets, type Spending } from '../../security/quota-buckets.ts'
import { addressLimits, type Limit } from '../../security/quota-limits.ts'
import type { SecurityCache } from './security-cache.ts'
import { Throttle, type ThrottleHost } from './throttle.ts'

/** Sent to the other network actors. A lost report only lets its spending go unnoticed there. */
export interface QuotaReport extends Message {
  readonly kind: 'quota-report'
  readonly from: ActorId
  readonly spent: readonly Spending[]
  readonly connections: Counts
  /** Whether `connections` has all counts of the sender instead of the changed ones. */
  readonly isComplete: boolean
}

/** The part of the gateway that quotas use. */
export interface QuotaGateway {
  readonly self: ActorId
  tell<M extends Message>(target: ActorId, message: NoInfer<M>): void
  onTimer(delayMs: number, waiter: { timeUp(): void }): TimerId
  cancelTimer(timer: TimerId): void
}

export interface QuotasParts {
  readonly gateway: QuotaGateway
  readonly security: Pick<SecurityCache, 'tables' | 'onChange'>
  /** The network actors of all threads. */
  readonly edges: readonly ActorId[]
  readonly clock: Pick<Clock, 'monotonicMs'>
  readonly metrics: MetricRow
}

const reportMs = 100

const addressKey = (host: string): string => `ip ${host}`

export class Quotas implements ThrottleHost {
  readonly #parts: QuotasParts
  readonly #buckets = new QuotaBuckets()
  readonly #connections = new ConnectionCounts()
  #isReportDue = false
  /** Whether any entity has `ringmq.connections`. Otherwise no counts are reported. */
  #limitsConnections = false
  revision = 0

  constructor (parts: QuotasParts) {
    this.#parts = parts
    parts.security.onChange(({ quotas }) => {
      if (quotas) this.#changed()
    })
  }

  get stored (): ThrottleHost['stored'] {
    return this.#parts.security.tables.quotas
  }

  /**
   * Admits a new connection by the quotas of its address.
   * @param resume  called when a throttle that {@link Throttle.admits} has reported ends
   * @returns the connection's throttle, which must be closed with it, or the reason to reject the connection
   */
  open (remote: string, resume: () => void): Throttle | string {
    const host = hostOf(remote)
    const limits = addressLimits(this.stored, host)
    const rate = limits.get('connection_creation_rate')
    if (rate !== undefined && this.charge(rate, 0) > 0) {
      this.countThrottle(rate.name)
      return `the quota connection_creation_rate of the address is exceeded: ${rate.value} per second`
    }
    const key = addressKey(host)
    const rejection = this.addConnection(key, limits.get('ringmq.connections'))
    if (rejection !== undefined) return rejection
    if (rate !== undefined) this.charge(rate, 1)
    return new Throttle(this, key, resume)
  }

  /** As {@link open}, for a connection that another thread has admitted. No limit applies to it a second time. */
  reopen ({ host, principal }: Caller, throttleMs: number, resume: () => void): Throttle {
    this.addConnection(addressKey(host), undefined)
    const throttle = new Throttle(this, addressKey(host), resume)
    throttle.restore(principal, throttleMs)
    return throttle
  }

  receive ({ from, spent, connections, isComplete }: QuotaReport): void {
    const nowMs = this.nowMs()
    this.#buckets.subtract(spent, nowMs)
    this.#connections.learn(from, connections, isComplete, nowMs)
  }

  /** Must be called every few seconds. */
  sweep (): void {
    this.#buckets.sweep(this.nowMs())
    this.#connections.sweep(this.nowMs())
    this.#reportConnections()
  }

  // ---- what throttles use (ThrottleHost)

  nowMs (): number {
    return this.#parts.clock.monotonicMs()
  }

  later (delayMs: number, timeUp: () => void): () => void {
    const { gateway } = this.#parts
    const timer = gateway.onTimer(delayMs, { timeUp })
    return () => gateway.cancelTimer(timer)
  }

  charge (limit: Limit, amount: number): number {
    if (amount > 0 && !this.#isReportDue) {
      this.#isReportDue = true
      this.later(reportMs, () => {
        this.#isReportDue = false
        this.#report({ spent: this.#buckets.report() })
      })
    }
    return this.#buckets.charge(limit, amount, this.nowMs())
  }

  countThrottle (name: QuotaName): void {
    this.#parts.metrics.add(metrics.quotaThrottles, 1, quotaNames.indexOf(name))
  }

  addConnection (key: string, limit: Limit | undefined): string | undefined {
    if (limit !== undefined && this.#connections.total(key) >= limit.value) {
      this.countThrottle(limit.name)
      return `the quota ringmq.connections is reached: ${limit.value} on this broker`
    }
    this.#count(key, 1)
    return undefined
  }

  removeConnection (key: string): void {
    this.#count(key, -1)
  }

  /** A count is reported at once, because a connection that was admitted in error would stay. */
  #count (key: string, change: 1 | -1): void {
    const count = this.#connections.change(key, change)
    if (this.#limitsConnections) this.#report({ connections: [[key, count]] })
  }

  #changed (): void {
    this.revision++
    const before = this.#limitsConnections
    this.#limitsConnections = this.stored.values().some(({ values }) => 'ringmq.connections' in values)
    if (!before) this.#reportConnections()
  }

  #reportConnections (): void {
    if (this.#limitsConnections) this.#report({ connections: this.#connections.own, isComplete: true })
  }

  #report ({ spent = [], connections = [], isComplete = false }: Partial<QuotaReport>): void {
    const { gateway, edges } = this.#parts
    const report: QuotaReport = { kind: 'quota-report', from: gateway.self, spent, connections, isComplete }
    for (const edge of edges) if (edge !== gateway.self) gateway.tell<QuotaReport>(edge, report)
  }
}
