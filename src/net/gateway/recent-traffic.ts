/**
 * The traffic of one thread's clients in the last minute, including closed connections. A request only raises the
 * counters of its connection. They are collected here at each sweep, before a report, and when the connection closes.
 */
import {
  addTraffic,
  byGrouping,
  type Grouping,
  groupings,
  mergeTraffic,
  ranked,
  sourceOf,
  type TrafficReport,
  type TrafficEntry
} from '../../protocol/domain/traffic.ts'
import { shortName } from '../traffic-meter.ts'
import type { ConnectedClient } from './connected-client.ts'

export const trafficWindowMs = 60_000
const periodMs = 10_000
/** How long the counts of a new connection wait for its user and client id. */
export const handshakeMsMax = 10_000
/** A table that reaches this size forgets its quieter half, so counts can be too low but never too high. */
export const sourcesMax = 256

interface Period {
  readonly startMs: number
  readonly tables: Record<Grouping, Map<string, TrafficEntry>>
}

export class RecentTraffic {
  #periods: Period[] = []

  /** Adds what a connection has done since the last call, under the user and client id that it has now. */
  collect (client: ConnectedClient, nowMs: number): void {
    const { meter, connection, caller, clientId, protocol, isInHandshake = false } = client
    if (isInHandshake && nowMs - meter.startedAtMs < handshakeMsMax) return
    const counts = meter.takeCounts(connection.latestTraffic)
    if (counts === undefined) return
    const entry = {
      principal: shortName(caller.principal),
      clientId: shortName(clientId ?? meter.firstClientId),
      protocol,
      host: caller.host,
      ...counts
    }
    const { tables } = this.#advance(nowMs)
    for (const grouping of groupings) {
      const table = tables[grouping]
      addTraffic(table, sourceOf(grouping, entry), entry)
      if (table.size < sourcesMax) continue
      for (const quiet of ranked([...table.values()]).slice(sourcesMax / 2)) table.delete(sourceOf(grouping, quiet))
    }
  }

  report (search: string, nowMs: number): TrafficReport {
    this.#advance(nowMs)
    return mergeTraffic(this.#periods.map(({ tables }) => byGrouping(name => [...tables[name].values()])), search)
  }

  /** Forgets old periods, and returns the current one. */
  #advance (nowMs: number): Period {
    const startMs = Math.floor(nowMs / periodMs) * periodMs
    if (startMs > (this.#periods.at(-1)?.startMs ?? -Infinity)) {
      this.#periods = this.#periods.filter(period => period.startMs > startMs - trafficWindowMs)
      this.#periods.push({ startMs, tables: byGrouping(() => new Map()) })
    }
    return this.#periods.at(-1)!
  }
}
