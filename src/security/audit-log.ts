/**
 * Turns the security events of a thread into JSON lines.
 *
 * A client can cause logins and denials at any rate. An event is written at once the first time, and its repeats are
 * written as one line with a `count` every 10 seconds. Logins, failed logins and denials each have their own limit for
 * distinct events in such a period, so that attackers cannot displace users' events. Administrative changes are not
 * merged, because their order matters, and they have their own buffer. Routine changes, such as cancellations of jobs,
 * are the exception: after the first few of a period, they lose their details and are merged.
 */
import { printable } from '../base/text/printable.ts'
import type { Audit, AuditedClient, Change, Denial, Findings, InsecureConnection, Login } from './audit.ts'
import { FindingTable } from './audit-findings.ts'

/** The period over which repeats of an identical event are counted, and then logged as one line. */
export const mergeMs = 10_000
/** The most distinct events of one type, such as failed logins, that are logged per `mergeMs`. */
export const distinctMax = 1000
/**
 * How many distinct events each client may have logged per period even after `distinctMax` is reached, so that one
 * client's flood cannot hide the others. At twice `distinctMax`, all new events are dropped.
 */
const distinctPerClient = 10
/**
 * Limits how many routine changes, such as job cancellations, are logged in full during one period. Each combination of
 * principal, API and resource is counted separately.
 */
export const detailedMax = 20
/** Longer texts are cut. No valid name of a topic, a tube or a user is as long. */
const textCharsMax = 512
/** The details of a change have room for all settings of a topic, which tools such as MirrorMaker send at once. */
const detailCharsMax = 2048
/** How many recent lines are kept for the web console per event type, so that logins cannot displace changes. */
const recentMax = 500

export interface AuditLogOptions {
  /** The fields that name the broker and the thread in each line. */
  readonly source: Readonly<Record<string, string | number>>
  readonly wallMs: () => number
  /** These log administrative changes and other events without blocking. Report drops to {@link AuditLog.lose}. */
  readonly writeChange: (line: string) => void
  readonly writeOther: (line: string) => void
  readonly countLost: (count: number) => void
}

type Fields = Readonly<Record<string, string | undefined>>

/** Counts the repeats of each distinct event of one type during one `mergeMs` period. */
class Repeats {
  readonly events = new Map<string, { readonly fields: Fields, count: number }>()
  readonly countsByClient = new Map<string, number>()
  /** The name of the in-memory list that keeps these events' recent lines. By default it is their `event` field. */
  readonly list: string | undefined

  constructor (list?: string) {
    this.list = list
  }
}

export class AuditLog implements Audit {
  readonly #options: AuditLogOptions
  readonly #findings = new FindingTable()
  /** The events seen in the current `mergeMs` period, by type, with how often each was repeated. */
  readonly #repeats = {
    logins: new Repeats(),
    failedLogins: new Repeats(),
    denials: new Repeats(),
    failedChanges: new Repeats(),
    routineChanges: new Repeats('routine')
  } as const
  /** Counts the routine changes, such as job cancellations, that were logged in full in this `mergeMs` period. */
  #detailed = { total: 0, counts: new Map<string, number>() }
  /** The most recent log lines of each event type, oldest first. */
  readonly #recent = new Map<string, string[]>()
  readonly #startedMs: number
  /** For each list of recent lines, the time of the last line that has made room for a newer one. */
  readonly #evictedMs = new Map<string, number>()
  /** The events that were lost in the current period. */
  #lost = 0

  constructor (options: AuditLogOptions) {
    this.#options = options
    this.#startedMs = options.wallMs()
  }

  login (client: AuditedClient, { mechanism, failure }: Login): void {
    const isAccepted = failure === undefined
    const { logins, failedLogins } = this.#repeats
    // Failed logins are limited per host, not per principal, because an attacker can claim any principal.
    this.#merge(isAccepted ? logins : failedLogins, isAccepted ? client.principal : client.host, {
      event: 'login',
      outcome: isAccepted ? 'accepted' : 'rejected',
      ...clientFields(client),
      mechanism: cut(mechanism),
      reason: failure && cut(failure)
    })
  }

  denial (client: AuditedClient, { api, operation, resource, acl, isEnforced }: Denial): void {
    const denied = { ...clientFields(client), api, operation, resource: cut(resource) }
    if (!isEnforced) {
      this.#findings.note({ kind: 'would-deny', ...denied, resource: shown(resource) }, this.#options.wallMs())
    }
    const outcome = isEnforced ? 'denied' : 'would-deny'
    this.#merge(this.#repeats.denials, client.principal, {
      event: 'access',
      outcome,
      ...denied,
      acl: acl && cut(acl)
    })
  }

  change (client: AuditedClient, { api, resource, detail, failure, isRoutine = false }: Change): void {
    const fields = {
      event: 'change',
      outcome: failure === undefined ? 'done' : 'failed',
      ...clientFields(client),
      api,
      resource: cut(resource),
      detail: detail && cut(detail, detailCharsMax),
      reason: failure && cut(failure)
    }
    const { failedChanges, routineChanges } = this.#repeats
    if (isRoutine) {
      if (detail !== undefined && this.#keepsDetail(`${fields.principal} ${api} ${fields.resource}`)) {
        this.#options.writeOther(this.#line(fields, routineChanges.list))
      } else this.#merge(routineChanges, client.principal, { ...fields, detail: undefined })
    } else if (failure === undefined) this.#options.writeChange(this.#line(fields))
    else this.#merge(failedChanges, client.principal, fields)
  }

  insecure (connection: InsecureConnection): () => void {
    return this.#findings.open({ ...connection, principal: '', operation: '', resource: '' }, this.#options.wallMs)
  }

  findings (): Findings {
    return this.#findings.list()
  }

  recent (event: string | null): string[] {
    return this.#listsOf(event).flatMap(list => this.#recent.get(list) ?? [])
  }

  recentSinceMs (event: string | null): number {
    return Math.max(this.#startedMs, ...this.#listsOf(event).map(list => this.#evictedMs.get(list) ?? 0))
  }

  #listsOf (event: string | null): string[] {
    return event === null ? [...this.#recent.keys()] : event === 'change' ? [event, 'routine'] : [event]
  }

  /** Counts events that will not be in the log. */
  lose (count: number): void {
    this.#lost += count
    this.#options.countLost(count)
  }

  /** Logs how many events were repeated or dropped. Call it every {@link mergeMs}, and before the log closes. */
  endPeriod (): void {
    this.#detailed = { total: 0, counts: new Map() }
    for (const { events, countsByClient, list } of Object.values(this.#repeats)) {
      for (const { fields, count } of events.values()) {
        if (count > 0) this.#options.writeOther(this.#line({ ...fields, count }, list))
      }
      events.clear()
      countsByClient.clear()
    }
    const count = this.#lost
    this.#lost = 0
    if (count > 0) this.#options.writeChange(this.#line({ event: 'lost', count }))
  }

  #keepsDetail (key: string): boolean {
    const count = this.#detailed.counts.get(key) ?? 0
    if (count === detailedMax || this.#detailed.total === distinctMax) return false
    this.#detailed.counts.set(key, count + 1)
    this.#detailed.total++
    return true
  }

  #merge ({ events, countsByClient, list }: Repeats, client: string, fields: Fields): void {
    const key = JSON.stringify(fields)
    const known = events.get(key)
    const ofClient = countsByClient.get(client) ?? 0
    if (known !== undefined) known.count++
    else if (events.size >= (ofClient < distinctPerClient ? 2 : 1) * distinctMax) this.lose(1)
    else {
      events.set(key, { fields, count: 0 })
      countsByClient.set(client, ofClient + 1)
      this.#options.writeOther(this.#line(fields, list))
    }
  }

  #line (fields: Readonly<Record<string, string | number | undefined>>, list = String(fields.event)): string {
    const { wallMs, source } = this.#options
    const line = JSON.stringify(
      { time: new Date(wallMs()).toISOString(), ...source, ...fields },
      (name, value) =>
        typeof value === 'string' ? shown(value, name === 'detail' ? detailCharsMax : textCharsMax) : value
    )
    const recent = this.#recent.get(list) ?? []
    this.#recent.set(list, recent)
    if (recent.push(line) > recentMax) this.#evictedMs.set(list, Date.parse(JSON.parse(recent.shift()!).time))
    return `${line}\n`
  }
}

function clientFields ({ principal, host, listener }: AuditedClient): AuditedClient {
  return { principal: shown(principal), host, listener }
}

/** Keeps as much of a text as {@link shown} needs. Escaping is slow, so only the events that get a line pay for it. */
const cut = (text: string, charsMax = textCharsMax): string => text.slice(0, charsMax + 1)

/** Makes a client's text short, and safe to show on a terminal. */
function shown (text: string, charsMax = textCharsMax): string {
  const escaped = printable(cut(text, charsMax))
  return escaped.length > charsMax ? `${escaped.slice(0, charsMax).toWellFormed()}…` : escaped
}
