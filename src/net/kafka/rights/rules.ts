/**
 * The authorization rule of every API. Handlers check no rights themselves, so none can forget a check, and an API
 * without a rule does not compile. Kafka's APIs need the same rights and get the same errors as in Kafka.
 *
 * Source: KafkaApis, ControllerApis and AuthHelper of Apache Kafka 4.3.
 */
import type { ApiName } from '../../../protocol/apis.ts'
import type { Handler } from '../request-context.ts'
import { type Guard, routes } from '../routes.ts'
import { lazyRoutes } from '../lazy-routes.ts'
import { clusterRules } from './cluster-rules.ts'
import { configRules } from './config-rules.ts'
import { pausingAfterDenials } from './denials.ts'
import { groupRules } from './group-rules.ts'
import { jobRules } from './job-rules.ts'
import { monitorRules } from './monitor-rules.ts'
import { recordRules } from './record-rules.ts'
import { reviewSessions } from './revocation.ts'
import type { Rule, Rules } from './rule.ts'
import { scheduleRules } from './schedule-rules.ts'
import { shareFetchRules } from './share-fetch-rules.ts'
import { shareOffsetRules } from './share-offset-rules.ts'
import { topicRules } from './topic-rules.ts'
import { transactionRules } from './transaction-rules.ts'

/** The APIs that need an authorization rule: all except those that a client sends before it has logged in. */
export type GuardedApi = Exclude<ApiName, 'apiVersions' | 'saslHandshake' | 'saslAuthenticate'>

export const rules: Rules<GuardedApi> = {
  ...recordRules,
  ...shareFetchRules,
  ...topicRules,
  ...configRules,
  ...shareOffsetRules,
  ...groupRules,
  ...transactionRules,
  ...clusterRules,
  ...monitorRules,
  ...jobRules,
  ...scheduleRules
}

export const guard: Guard = {
  routes: Object.fromEntries(
    Object.entries({ ...routes, ...lazyRoutes }).map(([name, handler]) => [
      name,
      pausingAfterDenials((rules[name as GuardedApi] as Rule<any>)(handler as Handler<any>))
    ])
  ),
  reviewSessions
}
