/** The messages by which any thread queries the metrics history and the alerts, which thread 0 holds. */
import type { JobCaller } from '../../actors/partition/jobs/messages.ts'
import type { ActorId } from '../../base/ids.ts'
import type { HistoryRange, SeriesName } from '../../protocol/domain/series.ts'
import type { Reply, Request } from '../../runtime/actor.ts'

/** The network actor of thread 0. */
export const monitorHost = 0 as ActorId

export type MonitorQuery =
  {
    readonly what: 'history'
    readonly range: HistoryRange
    readonly names: readonly SeriesName[]
    readonly key: string | null
    readonly caller?: JobCaller | undefined
  } |
  { readonly what: 'alerts' } |
  { readonly what: 'test', readonly name: string | null } |
  { readonly what: 'gauges' }

export interface QueryMonitor extends Request<MonitorResponded> {
  readonly kind: 'query-monitor'
  readonly query: MonitorQuery
}

export interface MonitorResponded<Body = object> extends Reply {
  readonly kind: 'monitor-responded'
  /** Null if the monitor is off. */
  readonly body: Body | null
}
