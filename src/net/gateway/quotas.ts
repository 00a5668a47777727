/** Enforces client quotas on one thread. Threads report their usage to each other, so a quota applies per broker. */
import type { Clock } from '../../base/clock.ts'
import type { ActorId } from '../../base/ids.ts'
import type { Message } from '../../base/effect.ts'
import { type ThreadCounters, metrics, quotaNames } from '../../runtime/metrics/metrics.ts'
import type { TimerId } from '../../runtime/actor.ts'
import { anonymousPrincipal, type Caller, hostOf } from '../../security/caller.ts'
import type { ConnectionCounts } from '../../runtime/threads/connection-counts.ts'
import type { QuotaName } from '../../security/quota.ts'
import { QuotaBuckets, type Spending } from '../../security/quota-buckets.ts'
import { addressLimits, type Limit } from '../../security/quota-limits.ts'
import type { SecurityCache } from './security-cache.ts'
import { Throttle, type ThrottleHost } from './throttle.ts'

/** Tells the other threads how much of each quota this thread has used. If it is lost, they merely undercount. */
export interface QuotaReport extends Message {
  readonly kind: 'quota-report'
  readonly spent: readonly Spending[]
}

export interface QuotaGateway {
  readonly self: ActorId
  tell<M extends Message>(target: ActorId, message: NoInfer<M>): void
  onTimer(delayMs: number, waiter: { timeUp(): void }): TimerId
  cancelTimer(timer: TimerId): void
}

export interface QuotasDependencies {
  readonly gateway: QuotaGateway
  readonly security: Pick<SecurityCache, 'tables' | 'onChange'>
  /** The network actors of all threads. */
  readonly gateways: readonly ActorId[]
  readonly connections: ConnectionCounts
  readonly clock: Pick<Clock, 'monotonicMs'>
  readonly metrics: ThreadCounters
}

const reportMs = 100

const addressKey = (host: string): string => `ip ${host}`

export class Quotas implements ThrottleHost {
  readonly #dependencies: QuotasDependencies
  readonly #buckets = new QuotaBuckets()
  #isReportDue = false
  revision = 0

  constructor (dependencies: QuotasDependencies) {
    this.#dependencies = dependencies
    dependencies.security.onChange(({ quotas }) => {
      if (quotas) this.revision++
    })
  }

  get stored (): ThrottleHost['stored'] {
    return this.#dependencies.security.tables.quotas
  }

  /**
   * Admits a new connection by the quotas of its address.
   * @param resume called when a connection that had to wait for its quota may try again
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

  /** Like {@link open}, for a broker without security. As in Kafka, each of its clients is the user ANONYMOUS. */
  openAnonymous (remote: string, resume: () => void): Throttle | string {
    const throttle = this.open(remote, resume)
    if (typeof throttle === 'string') return throttle
    const rejection = throttle.logIn(anonymousPrincipal)
    if (rejection !== undefined) throttle.close()
    return rejection ?? throttle
  }

  /** Creates the throttle of a connection that is already admitted, such as one from another thread. */
  reopen ({ host, principal }: Caller, throttleMs: number, resume: () => void): Throttle {
    this.addConnection(addressKey(host), undefined)
    const throttle = new Throttle(this, addressKey(host), resume)
    throttle.restore(principal, throttleMs)
    return throttle
  }

  receive ({ spent }: QuotaReport): void {
    this.#buckets.subtract(spent, this.nowMs())
  }

  /** Frees the token buckets that have refilled completely. Call it every few seconds. */
  sweep (): void {
    this.#buckets.sweep(this.nowMs())
  }

  // ---- what throttles use (ThrottleHost)

  nowMs (): number {
    return this.#dependencies.clock.monotonicMs()
  }

  later (delayMs: number, timeUp: () => void): () => void {
    const { gateway } = this.#dependencies
    const timer = gateway.onTimer(delayMs, { timeUp })
    return () => gateway.cancelTimer(timer)
  }

  charge (limit: Limit, amount: number): number {
    if (amount > 0 && !this.#isReportDue) {
      this.#isReportDue = true
      this.later(reportMs, () => this.#report())
    }
    return this.#buckets.charge(limit, amount, this.nowMs())
  }

  countThrottle (name: QuotaName): void {
    this.#dependencies.metrics.add(metrics.quotaThrottles, 1, quotaNames.indexOf(name))
  }

  addConnection (key: string, limit: Limit | undefined): string | undefined {
    const total = this.#dependencies.connections.change(key, 1)
    if (limit === undefined || total <= limit.value) return undefined
    this.removeConnection(key)
    this.countThrottle(limit.name)
    return `the quota ringmq.connections is reached: ${limit.value} on this broker`
  }

  removeConnection (key: string): void {
    this.#dependencies.connections.change(key, -1)
  }

  #report (): void {
    const { gateway, gateways } = this.#dependencies
    this.#isReportDue = false
    const report: QuotaReport = { kind: 'quota-report', spent: this.#buckets.report() }
    for (const other of gateways) if (other !== gateway.self) gateway.tell<QuotaReport>(other, report)
  }
}
