/**
 * The history and the alerts of one broker. It runs on thread 0, outside any actor, and needs no quorum.
 *
 * ```
 *  each interval:  sample --> History --> file
 *                         \-> Evaluator --> webhooks, log, file
 * ```
 */
import type { Clock } from '../../base/clock.ts'
import type { MonitorConfig } from '../../config/monitor-settings.ts'
import { type Alert, silenceOf } from '../../protocol/domain/alert.ts'
import type { Logger } from '../../base/logging/logger.ts'
import { type HistoryRange, scopeOf, type SeriesName } from '../../protocol/domain/series.ts'
import { realDelay } from '../../base/host/real-timers.ts'
import { Evaluator, type Moment, type Watched } from './evaluator.ts'
import { History, selectKey } from './history.ts'
import type { MonitorFiles } from './monitor-files.ts'
import type { Sample } from './sample.ts'
import type { Webhook, WebhookStatus } from './webhook.ts'
import type { Sender } from './webhook-formats.ts'

/** The history is saved after this many samples, so a crash loses no more than that. */
const samplesPerSave = 30

/** The client whose rights decide which tubes it sees. */
type Caller = Readonly<Record<'principal' | 'host' | 'listener', string>>

export interface MonitorOptions {
  readonly config: MonitorConfig
  readonly sender: Sender
  readonly clock: Clock
  readonly logger: Logger
  /** The files that keep history and alerts across restarts. Undefined for a broker that runs only in memory. */
  readonly files: MonitorFiles | undefined
  readonly sampler: {
    /** Returns a sample whose rates cover the time since the previous call. */
    next(watched: Watched): Promise<Sample>
    /** Returns an extra, up-to-date sample on demand, without changing the period that `next` covers. */
    fresh(): Promise<Sample>
    /** Does the same for one tube or all that a client may see, so that those of others take none of its places. */
    freshTubes(key: string | null, caller: Caller | undefined): Promise<Sample>
    /** Returns what follows from the settings alone, and so is known at the start. */
    ofSettings?(): Sample
  }
  readonly cluster: () => Pick<Moment, 'isController' | 'silences'>
}

export class Monitor {
  sample: Sample | undefined
  readonly #options: MonitorOptions
  readonly #history: History
  readonly #evaluator: Evaluator
  readonly #stop = new AbortController()
  #webhooks: readonly Webhook[] = []
  /** The save to disk in progress. Sampling does not wait for it, because alerts matter most when the disk hangs. */
  #saving: Promise<void> | undefined
  #savedResolutions = 0
  readonly #unsaved = { samples: 0, alerts: false }

  private constructor (options: MonitorOptions) {
    const { config, sender } = this.#options = options
    this.#history = new History(config.monitorIntervalMs, config.monitorSeries)
    this.#evaluator = new Evaluator(config, sender)
  }

  static async open (options: MonitorOptions): Promise<Monitor> {
    const { config, clock, files } = options
    const monitor = new Monitor(options)
    await files?.readHistory(monitor.#history)
    const saved = await files?.readAlerts()
    if (saved !== undefined) monitor.#evaluator.restore(saved, clock.monotonicMs())
    if (config.alertsWebhooks.length > 0) {
      const { Webhook } = await import('./webhook.ts')
      const stop = monitor.#stop.signal
      monitor.#webhooks = config.alertsWebhooks.map(entry => {
        const unsent = saved?.unsent?.filter(({ webhook }) => webhook === entry.name).map(({ alert }) => alert)
        return new Webhook(entry, { ...options, stop }, unsent)
      })
      monitor.#savedResolutions = saved?.unsent?.length ?? 0
    }
    return monitor
  }

  /** Samples until {@link stop}. Never rejects. */
  async run (): Promise<void> {
    const { config: { monitorIntervalMs: intervalMs }, clock, logger, sampler } = this.#options
    const { signal } = this.#stop
    // Round to the nearest interval, so that a timer that fires a little early or late still gets its intended slot.
    const slotNow = (): number => Math.round(clock.wallMs() / intervalMs)
    // A restart is how such an alert ends, so its saved state must not be shown until the first sample.
    if (this.firing.length > 0 && sampler.ofSettings !== undefined) this.#evaluate(sampler.ofSettings())
    while (!signal.aborted) {
      try {
        await realDelay((slotNow() + 1) * intervalMs - clock.wallMs(), { signal, ref: false })
        const slot = slotNow()
        const sample = await sampler.next(this.#evaluator.watched)
        if (!signal.aborted) this.#record(slot, sample)
      } catch (error) {
        if (!signal.aborted) logger.error({ error }, 'cannot take a sample for history and alerts')
      }
    }
  }

  stop (): void {
    this.#stop.abort()
  }

  async close (): Promise<void> {
    this.stop()
    await this.#saving
    await this.#save(1)
  }

  async history (range: HistoryRange, names: readonly SeriesName[], key: string | null, caller?: Caller) {
    const { clock, sampler, config } = this.#options
    const omittedIn = (sampleOf: (name: SeriesName) => Sample | undefined): number =>
      names.reduce((sum, name) => sum + (sampleOf(name)?.omitted.get(scopeOf(name)) ?? 0), 0)
    if (range !== 'now') {
      return { ...this.#history.read(range, names, key), omitted: this.#history.omitted + omittedIn(() => this.sample) }
    }
    const isOfTube = (name: SeriesName): boolean => scopeOf(name) === 'tube'
    const [tubes, others] = await Promise.all([
      names.some(isOfTube) ? sampler.freshTubes(key, caller) : undefined,
      names.every(isOfTube) ? undefined : sampler.fresh()
    ])
    const sampleOf = (name: SeriesName): Sample => isOfTube(name) ? tubes! : others!
    const series = names.flatMap(name =>
      selectKey(sampleOf(name).signals.get(name) ?? new Map<string, number>(), name, key)
        .map(([key, value]) => ({ name, key, values: Float32Array.of(value) }))
    )
    const unread = [...new Set(names.filter(name => sampleOf(name).unread.has(scopeOf(name))).map(scopeOf))]
    return { lastMs: clock.wallMs(), stepMs: config.monitorIntervalMs, series, omitted: omittedIn(sampleOf), unread }
  }

  get firing (): Alert[] {
    return this.#evaluator.saved.firing.map(({ alert }) => alert)
  }

  get webhooks (): WebhookStatus[] {
    return this.#webhooks.map(({ status }) => status)
  }

  describeAlerts () {
    const { clock, cluster, config, sender: { broker } } = this.#options
    const nowMs = clock.wallMs()
    const silences = cluster().silences.filter(({ endsAtMs }) => nowMs < endsAtMs)
    const alerts = [
      ...this.firing.map(alert => ({ ...alert, silencedBy: silenceOf(alert, silences, nowMs)?.id ?? null })),
      ...this.#evaluator.saved.past
    ]
    const rules = Object.entries(this.#evaluator.rules).map(([name, { severity, condition, remedy, forMs }]) => {
      return { name, severity, condition, remedy, forMs, isEnabled: !config.alertsDisabled.includes(name) }
    })
    return { broker, alerts, silences, rules, webhooks: this.webhooks }
  }

  /** Sends a test request to the webhook called `name`, or to all webhooks if it is null. */
  async testWebhooks (name: string | null) {
    const chosen = this.#webhooks.filter(({ status }) => name === null || status.name === name)
    const webhooks = await Promise.all(chosen.map(async webhook => await webhook.test()))
    return { broker: this.#options.sender.broker, webhooks }
  }

  #record (slot: number, sample: Sample): void {
    this.sample = sample
    this.#history.record(slot, sample)
    this.#unsaved.samples++
    this.#evaluate(sample)
  }

  #evaluate (sample: Sample): void {
    const { clock, cluster, logger } = this.#options
    const moment = { wallMs: clock.wallMs(), monotonicMs: clock.monotonicMs(), ...cluster() }
    const { changed, toSend } = this.#evaluator.evaluate(sample, moment)
    for (const { rule, subject, summary, remedy, endsAtMs } of changed) {
      if (endsAtMs < 0) logger.warn({ rule, subject, summary, remedy }, 'an alert fires')
      else logger.info({ rule, subject }, 'an alert is resolved')
    }
    for (const webhook of this.#webhooks) {
      webhook.send(toSend).catch(error => logger.error({ error }, 'cannot send alerts'))
    }
    this.#unsaved.alerts ||= changed.length + toSend.length > 0
    this.#saving ??= this.#save(samplesPerSave).finally(() => {
      this.#saving = undefined
    })
  }

  async #save (samplesMin: number): Promise<void> {
    const { files } = this.#options
    const unsaved = this.#unsaved
    const unsent = this.#webhooks.flatMap(({ status, resolutions }) =>
      resolutions.map(alert => ({ webhook: status.name, alert }))
    )
    if (unsaved.alerts || unsent.length !== this.#savedResolutions) {
      this.#savedResolutions = unsent.length
      unsaved.alerts = false
      if (await files?.writeAlerts({ ...this.#evaluator.saved, unsent }) === false) unsaved.alerts = true
    }
    if (unsaved.samples >= samplesMin) {
      unsaved.samples = 0
      await files?.writeHistory(this.#history)
    }
  }
}
