/** Implements `alerts list`, `rules`, `silence`, `unsilence` and `test`. */
import { systemClock } from '../../base/clock.ts'
import type { Silence } from '../../protocol/domain/alert.ts'
import { countCovered, MonitorAdmin, type UnavailableSource } from '../../client/admin/monitor-admin.ts'
import type { ListedAlert } from '../../client/admin/monitor-merge.ts'
import { type ClientFlags, noteDoubt, type Session } from '../client-session.ts'
import { commandLine, withCommandLines } from '../command-line.ts'
import { CliError } from '../failure.ts'
import { printJson, printLine, printNote, printResult } from '../terminal/output.ts'
import { plural, Table } from '../terminal/table.ts'
import { parseSpan, spanAsText } from '../terminal/times.ts'

export interface AlertsFlags extends ClientFlags {
  readonly past?: boolean
  readonly for?: string
  readonly subject?: string
  readonly comment?: string
}

export async function listAlerts ({ cluster, config }: Session, flags: AlertsFlags): Promise<void> {
  const { firing, past, silences, webhooks, incomplete } = await new MonitorAdmin(cluster).alerts()
  noteDoubt(cluster, 'most alerts about the cluster neither fire nor resolve; a majority of the brokers may be down')
  if (flags.json === true) return printJson({ firing, past, silences, webhooks, incomplete })
  const nowMs = systemClock.wallMs()
  const shown = flags.past === true ? [...firing, ...past] : firing
  if (shown.length > 0) console.log(alertsAsText(shown, nowMs))
  if (firing.length === 0) {
    printLine(incomplete.length === 0 ? 'no alert is firing' : 'no alert is firing on the brokers that have responded')
  }
  const delay = firing.length === 0 ? 'may wait for minutes before it fires' : 'resolves some seconds after its cause'
  printNote(`note: an alert ${delay}; for the present state, run: ${commandLine('cluster status', config)}`)
  for (const [rule, remedy] of new Map(firing.map(({ rule, remedy }) => [rule, remedy]))) {
    printLine(`${rule}: ${withCommandLines(remedy, config)}`)
  }
  if (silences.length > 0) console.log(silencesAsText(silences, firing, nowMs))
  for (const { broker, name, error } of webhooks) {
    if (error !== null) printNote(`ringmq: webhook ${name} fails on ${broker}: ${error}`)
  }
  noteMissing(incomplete)
}

export async function listRules ({ cluster }: Session, { json }: AlertsFlags): Promise<void> {
  const { rules } = await new MonitorAdmin(cluster).alerts()
  if (json === true) return printJson(rules)
  const table = new Table(['rule', 'severity', 'for', 'condition'])
  for (const { name, severity, forMs, condition, isEnabled } of rules) {
    table.push([name, isEnabled ? severity : 'disabled', forMs === 0 ? '' : spanAsText(forMs), condition])
  }
  console.log(table.toString())
}

export async function silence ({ cluster }: Session, flags: AlertsFlags, [rule]: readonly string[]): Promise<void> {
  const { subject, comment, json } = flags
  const durationMs = parseSpan('--for', flags.for!)
  const admin = new MonitorAdmin(cluster)
  const created = await admin.silence({ rule, subject, comment, durationMs })
  const firing = await admin.countSilenced(created)
  if (json === true) return printJson({ ...created, firing })
  const what = `${rule ?? 'all alerts'}${subject === undefined ? '' : ` of ${subject}`}`
  printLine(`silenced ${what} for ${spanAsText(durationMs)}; the id of the silence is ${created.id}`)
  if (firing !== null) printLine(`it matches ${firing === 0 ? 'no' : firing} firing alert${firing > 1 ? 's' : ''}`)
}

export async function unsilence ({ cluster }: Session, flags: AlertsFlags, [id]: readonly string[]): Promise<void> {
  await new MonitorAdmin(cluster).unsilence(id!)
  printResult(flags, `ended silence ${id}`)
}

export async function test ({ cluster }: Session, { json }: AlertsFlags, [name]: readonly string[]): Promise<void> {
  const { webhooks, incomplete } = await new MonitorAdmin(cluster).testWebhooks(name)
  if (json === true) printJson({ webhooks, incomplete })
  else {
    for (const { broker, name, error } of webhooks) printLine(`${name} from ${broker}: ${error ?? 'delivered'}`)
    noteMissing(incomplete)
  }
  const failed = webhooks.filter(({ error }) => error !== null).length + incomplete.length
  if (failed > 0) throw new CliError(`${plural(failed, 'test')} failed`)
}

function noteMissing (incomplete: readonly UnavailableSource[]): void {
  for (const { detail } of incomplete) printNote(`ringmq: no response from ${detail}`)
}

function alertsAsText (alerts: readonly ListedAlert[], nowMs: number): string {
  const table = new Table(['rule', 'severity', 'state', 'lasted', 'summary'])
  const since = (startMs: number, endMs = nowMs): string => spanAsText(Math.max(0, endMs - startMs))
  for (const { rule, severity, summary, startsAtMs, endsAtMs, silencedBy } of alerts) {
    const state = endsAtMs !== null ? `resolved ${since(endsAtMs)} ago` : silencedBy === null ? 'firing' : 'silenced'
    table.push([rule, severity, state, since(startsAtMs, endsAtMs ?? nowMs), summary])
  }
  return table.toString()
}

function silencesAsText (silences: readonly Silence[], firing: readonly ListedAlert[], nowMs: number): string {
  const table = new Table(['silence', 'rule', 'subject', 'firing alerts', 'ends in', 'by', 'comment'])
  for (const one of silences) {
    const { id, rule, subject, endsAtMs, author, comment } = one
    const left = spanAsText(Math.max(0, endsAtMs - nowMs))
    table.push([id, rule || '(all)', subject || '(all)', countCovered(one, firing), left, author, comment])
  }
  return table.toString()
}
