/**
 * Delivers alerts to one receiver, one request at a time, and retries for an hour. Only the newest state of an alert
 * waits, so a receiver that returns after an outage is not told that a resolved alert fires.
 */
import { backOffMs } from '../../base/back-off.ts'
import type { Clock } from '../../base/clock.ts'
import type { MonitorConfig, WebhookEntry } from '../../config/monitor-settings.ts'
import type { Alert } from '../../protocol/domain/alert.ts'
import type { Logger } from '../../base/logging/logger.ts'
import { fingerprintOf } from './evaluator.ts'
import { post } from './post.ts'
import { alertsPerRequest, bodyOf, type Sender } from './webhook-formats.ts'

const retryForMs = 3_600_000
const waitingMax = 2000
/** The longest pause between retries, in sampling intervals. */
const pauseIntervalsMax = 6

export interface WebhookOptions {
  readonly config: Pick<MonitorConfig, 'monitorIntervalMs' | 'alertsHeartbeatMs'>
  readonly sender: Sender
  readonly clock: Clock
  readonly logger: Logger
  readonly stop: AbortSignal
}

export interface WebhookStatus {
  readonly name: string
  readonly format: string
  readonly waiting: number
  readonly lastSuccessMs: number
  readonly error: string | null
}

export class Webhook {
  readonly #entry: WebhookEntry
  readonly #options: WebhookOptions
  /** The alerts that are not delivered yet, keyed by fingerprint, in the order in which they will be sent. */
  readonly #waiting = new Map<string, { readonly alert: Alert, readonly sinceMs: number }>()
  #isSending = false
  #testing: Promise<void> | undefined
  #failures = 0
  #nextMs = -Infinity
  #lastSuccessMs = -1
  #error: string | undefined

  /** @param unsent the resolved alerts that were still undelivered at the last restart; see {@link resolutions} */
  constructor (entry: WebhookEntry, options: WebhookOptions, unsent: readonly Alert[] = []) {
    this.#entry = entry
    this.#options = options
    this.#queue(unsent.filter(({ endsAtMs }) => options.clock.wallMs() - endsAtMs < retryForMs))
  }

  get status (): WebhookStatus {
    const { name, format = 'alertmanager' } = this.#entry
    return { name, format, waiting: this.#waiting.size, lastSuccessMs: this.#lastSuccessMs, error: this.#error ?? null }
  }

  /** The resolved alerts that the receiver has not accepted yet. */
  get resolutions (): Alert[] {
    return Array.from(this.#waiting.values(), ({ alert }) => alert).filter(({ endsAtMs }) => endsAtMs >= 0)
  }

  /** Queues alerts and sends what is due. Call it after every sample, because that also drives the retries. */
  async send (alerts: readonly Alert[]): Promise<void> {
    const { clock, config } = this.#options
    const isHeartbeat = this.#entry.format === 'heartbeat'
    if (!isHeartbeat) this.#queue(alerts)
    const now = clock.monotonicMs()
    if (this.#isSending || now < this.#nextMs) return
    this.#isSending = true
    const { monitorIntervalMs: firstMs, alertsHeartbeatMs } = config
    // The monitor calls this only roughly once per interval, so allow a call to come up to half an interval early.
    const soonestMs = now - firstMs / 2
    try {
      if (isHeartbeat) {
        if (await this.#post([])) this.#nextMs = soonestMs + alertsHeartbeatMs
      } else if (!await this.#sendWaiting()) {
        this.#nextMs = soonestMs + backOffMs({ firstMs, msMax: pauseIntervalsMax * firstMs }, this.#failures)
      }
    } finally {
      this.#isSending = false
    }
  }

  /** Sends a test alert at once, without retries. Concurrent calls share one request. */
  async test (): Promise<WebhookStatus> {
    this.#testing ??= this.#test().finally(() => {
      this.#testing = undefined
    })
    await this.#testing
    return this.status
  }

  async #test (): Promise<void> {
    const { sender: { clusterId, broker }, clock } = this.#options
    const alert: Alert = {
      fingerprint: fingerprintOf(clusterId, 'Test', broker),
      rule: 'Test',
      severity: 'warning',
      resource: 'broker',
      subject: broker,
      broker,
      summary: `A test of the webhook ${this.#entry.name} by broker ${broker}`,
      remedy: 'Nothing needs to be done.',
      startsAtMs: clock.wallMs(),
      endsAtMs: -1
    }
    // Resolve the test alert right away, or a receiver that tracks incidents would keep one open for it.
    if (await this.#post([alert]) && this.status.format === 'alertmanager') {
      this.#queue([{ ...alert, endsAtMs: clock.wallMs() }])
    }
  }

  #queue (alerts: readonly Alert[]): void {
    const { clock, logger } = this.#options
    const now = clock.monotonicMs()
    for (const alert of alerts) {
      this.#waiting.delete(alert.fingerprint)
      this.#waiting.set(alert.fingerprint, { alert, sinceMs: now })
    }
    const before = this.#waiting.size
    for (const [fingerprint, { sinceMs }] of this.#waiting) {
      if (this.#waiting.size > waitingMax || now - sinceMs >= retryForMs) this.#waiting.delete(fingerprint)
    }
    const dropped = before - this.#waiting.size
    if (dropped > 0) logger.error({ webhook: this.#entry.name, dropped }, 'gave up sending alerts to a webhook')
  }

  /** Returns whether all requests succeeded. */
  async #sendWaiting (): Promise<boolean> {
    for (const { alert: { rule } } of this.#waiting.values()) {
      const batch = this.#waiting.values().filter(({ alert }) => alert.rule === rule)
        .take(alertsPerRequest(this.#entry)).toArray()
      const isSent = await this.#post(batch.map(({ alert }) => alert))
      for (const sent of batch) {
        const { fingerprint } = sent.alert
        // A newer state may have been queued meanwhile.
        if (this.#waiting.get(fingerprint) !== sent) continue
        this.#waiting.delete(fingerprint)
        // Move a failed alert to the back of the queue, so that it cannot block others if it is always rejected.
        if (!isSent) this.#waiting.set(fingerprint, sent)
      }
      if (!isSent) return false
    }
    return true
  }

  async #post (alerts: readonly Alert[]): Promise<boolean> {
    const { clock, logger, sender, stop } = this.#options
    const webhook = this.#entry.name
    const error = await post(this.#entry, JSON.stringify(bodyOf(this.#entry, alerts, sender)), clock.wallMs(), stop)
    if (stop.aborted) return false
    if (error === undefined) {
      if (this.#error !== undefined) logger.info({ webhook }, 'a webhook works again')
      this.#lastSuccessMs = clock.wallMs()
    } else if (error !== this.#error) logger.warn({ webhook, reason: error }, 'a request to a webhook failed')
    this.#failures = error === undefined ? 0 : this.#failures + 1
    this.#error = error
    return error === undefined
  }
}
