/**
 * Checks the alert rules against each sample, and decides what webhooks must be told.
 *
 * ```
 *  condition holds -> pending -- for the rule's time --> firing -- condition ends --> past
 * ```
 * Every broker tracks the cluster-wide rules, but only the active controller reports them. A new controller therefore
 * knows the firing alerts at once: it sends each one more time, and later its resolution. If a sample lacks a value,
 * the alert keeps its state, so an election neither resolves an alert nor restarts its timer. A limit does not
 * resolve an alert either: the sampler is told which tubes, groups and quotas have one.
 */
import type { MonitorConfig } from '../../config/monitor-settings.ts'
import { type Alert, type Silence, silenceOf } from '../../protocol/domain/alert.ts'
import { fairPick } from '../../base/collections/fair-pick.ts'
import { hash128 } from '../../base/encoding/murmur3.ts'
import { printable } from '../../base/text/printable.ts'
import { isQuotaSubject } from './quota-samples.ts'
import { alertRules, counted, type Rule } from './rules.ts'
import type { Sample, Values } from './sample.ts'

/** If more subjects meet a rule's condition, a fair choice of them gets alerts, and one more alert counts the rest. */
export const alertsPerRuleMax = 100
/** An alert outlasts its place in that choice, so that its end is reported, unless the rule has this many. */
const trackedPerRuleMax = 1000
/** The key of the alert that counts the rest. No name from a client has a lone surrogate. */
const rest = '\ud800'
const pastMax = 200
/** Names are cut to this length in an alert's summary, because a consumer group's name may be 32 KB long. */
const shownCharsMax = 500

export interface SavedAlerts {
  readonly firing: ReadonlyArray<{ readonly alert: Alert, readonly wasSent: boolean }>
  readonly past: readonly Alert[]
  /** Resolved alerts not yet sent to a webhook. If a restart lost them, the receiver would keep the incident open. */
  readonly unsent?: ReadonlyArray<{ readonly webhook: string, readonly alert: Alert }> | undefined
}

export interface Moment {
  readonly wallMs: number
  /** Durations use this time, so that a jump of the wall clock neither fires nor repeats an alert. */
  readonly monotonicMs: number
  readonly isController: boolean
  readonly silences: readonly Silence[]
}

export interface Outcome {
  /** The alerts that this broker has begun to report, or has resolved. */
  readonly changed: Alert[]
  /** The firing and resolved alerts that must be sent to the webhooks now. */
  readonly toSend: Alert[]
}

interface Tracked {
  /** The firing alert; undefined while the rule's condition has not held for long enough. */
  alert: Alert | undefined
  readonly sinceMs: number
  seenMs: number
  isReported: boolean
  /** Whether the alert was sent to the webhooks, which must then also be told when it is resolved. */
  wasSent: boolean
  sentMs: number
}

/** The subjects with pending or firing alerts. A sample must have all that exist, whichever broker leads them now. */
export interface Watched {
  readonly tubes: readonly string[]
  readonly groups: readonly string[]
  readonly quotas: readonly string[]
}

export interface Identity {
  readonly clusterId: string
  readonly broker: string
}

export class Evaluator {
  readonly rules: Readonly<Record<string, Rule>>
  readonly #config: MonitorConfig
  readonly #identity: Identity
  /** The pending and firing alerts, by rule name and then by subject, such as a topic's name. */
  readonly #tracked = new Map<string, Map<string, Tracked>>()
  #past: readonly Alert[] = []

  constructor (config: MonitorConfig, identity: Identity) {
    this.rules = alertRules(config)
    this.#config = config
    this.#identity = identity
    for (const name of Object.keys(this.rules)) this.#tracked.set(name, new Map())
  }

  /** The state to keep across restarts: the firing alerts that this broker reports, and its resolved ones. */
  get saved (): SavedAlerts {
    const firing = [...this.#tracked.values()].flatMap(byKey => [...byKey.values()])
      .flatMap(({ alert, isReported, wasSent }) => isReported ? { alert: alert!, wasSent } : [])
    return { firing, past: this.#past }
  }

  /** Restores the alerts after a restart. Firing alerts are sent again, in case the last webhook call was lost. */
  restore ({ firing, past }: SavedAlerts, nowMs: number): void {
    this.#past = past
    for (const { alert, wasSent } of firing) {
      const isRest = alert.resource === 'cluster' && this.rules[alert.rule]?.resource !== 'cluster'
      const key = isRest ? rest : alert.resource === 'broker' && alert.broker !== '' ? '' : alert.subject
      const times = { sinceMs: nowMs, seenMs: nowMs, sentMs: -Infinity }
      this.#tracked.get(alert.rule)?.set(key, { alert, isReported: true, wasSent, ...times })
    }
  }

  get watched (): Watched {
    const subjectsOf = (resource: Rule['resource']): string[] =>
      [...this.#tracked].flatMap(([name, byKey]) => this.rules[name]!.resource === resource ? [...byKey.keys()] : [])
        .filter(key => key !== rest)
    return {
      tubes: subjectsOf('tube'),
      groups: subjectsOf('group'),
      quotas: subjectsOf('limit').filter(isQuotaSubject)
    }
  }

  evaluate (sample: Sample, moment: Moment): Outcome {
    const outcome: Outcome = { changed: [], toSend: [] }
    const now = moment.monotonicMs
    for (const [name, rule] of Object.entries(this.rules)) {
      const isDisabled = this.#config.alertsDisabled.includes(name)
      const values = isDisabled ? new Map<string, number>() : rule.check(sample)
      if (values === undefined) continue
      const byKey = this.#tracked.get(name)!
      const reports = rule.reporter !== 'controller' || moment.isController
      const omitted = isDisabled || rule.omitted === undefined ? 0 : sample.get(rule.omitted) || 0
      const restCount = admit(byKey, values, now) + omitted
      if (restCount > 0 && !byKey.has(rest)) byKey.set(rest, pending(now))
      const absent = !isDisabled && sample.unread.has(rule.resource) ? NaN : undefined
      for (const [key, tracked] of byKey) {
        const value = (key === rest && restCount > 0 ? restCount : values.get(key)) ?? absent
        if (Number.isNaN(value)) continue
        if (value !== undefined) {
          tracked.seenMs = now
          if (tracked.alert !== undefined || now - tracked.sinceMs >= rule.forMs) {
            tracked.alert = this.#alertOf(name, key, value, sample, tracked.alert?.startsAtMs ?? moment.wallMs)
          }
        } else if (isDisabled || now - tracked.seenMs >= (rule.windowMs ?? 0)) {
          byKey.delete(key)
          this.#resolve(tracked, reports, moment, outcome)
          continue
        }
        if (reports) this.#report(tracked, moment, outcome)
      }
    }
    return outcome
  }

  #report (tracked: Tracked, { monotonicMs, wallMs, silences }: Moment, outcome: Outcome): void {
    const { alert } = tracked
    if (alert === undefined) return
    if (!tracked.isReported) outcome.changed.push(alert)
    tracked.isReported = true
    if (monotonicMs - tracked.sentMs < this.#config.alertsRepeatMs) return
    if (silenceOf(alert, silences, wallMs) !== undefined) return
    tracked.sentMs = monotonicMs
    tracked.wasSent = true
    outcome.toSend.push(alert)
  }

  #resolve ({ alert, isReported, wasSent }: Tracked, reports: boolean, moment: Moment, outcome: Outcome): void {
    if (alert === undefined || !(isReported || reports)) return
    const resolved = { ...alert, endsAtMs: Math.max(alert.startsAtMs, moment.wallMs) }
    this.#past = [resolved, ...this.#past.slice(0, pastMax - 1)]
    outcome.changed.push(resolved)
    // Webhooks are told of a resolution only if they got the alert. If this broker never reported the alert, assume
    // that the previous active controller sent it, unless it is silenced.
    const isInherited = !isReported && silenceOf(alert, moment.silences, moment.wallMs) === undefined
    if (wasSent || isInherited) outcome.toSend.push(resolved)
  }

  #alertOf (name: string, key: string, value: number, sample: Sample, startsAtMs: number): Alert {
    const { severity, resource, reporter, remedy, summary } = this.rules[name]!
    const broker = reporter === 'each' && !(resource === 'limit' && isQuotaSubject(key)) ? this.#identity.broker : ''
    const subject = resource === 'broker' && key === '' ? broker : key
    const text = key === rest
      ? `${name} also applies to ${counted(value, `more ${resource}`)}, beyond the limit on the alerts of one rule`
      : summary(subject.slice(0, shownCharsMax).toWellFormed(), value, sample, key)
    return {
      fingerprint: fingerprintOf(this.#identity.clusterId, name, subject, broker),
      rule: name,
      severity,
      ...key === rest ? { resource: 'cluster', subject: '' } : { resource, subject },
      broker,
      summary: printable(text),
      remedy,
      startsAtMs,
      endsAtMs: -1
    }
  }
}

function pending (now: number): Tracked {
  return { alert: undefined, sinceMs: now, seenMs: now, isReported: false, wasSent: false, sentMs: -Infinity }
}

/** Begins to track the subjects that meet a rule's condition. Returns how many of them remain untracked. */
function admit (byKey: Map<string, Tracked>, values: Values, now: number): number {
  const holding = [...values.keys()].filter(key => !Number.isNaN(values.get(key)))
  const chosen = new Set(fairPick(holding, alertsPerRuleMax, key => key))
  for (const key of chosen) if (!byKey.has(key)) byKey.set(key, pending(now))
  for (const key of byKey.keys()) {
    if (byKey.size > trackedPerRuleMax && key !== rest && !chosen.has(key)) byKey.delete(key)
  }
  return holding.filter(key => !byKey.has(key)).length
}

/** Hashes the parts into an alert's id of 16 hex digits, like the fingerprints of Alertmanager. */
export function fingerprintOf (...parts: readonly string[]): string {
  const bytes = new TextEncoder().encode(JSON.stringify(parts))
  const hash = new Uint32Array(4)
  hash128(new DataView(bytes.buffer), 0, bytes.length, hash)
  return Array.from(hash.subarray(0, 2), word => word.toString(16).padStart(8, '0')).join('')
}
