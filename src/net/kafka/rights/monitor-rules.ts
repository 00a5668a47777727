/** The authorization rules for the APIs of metric history, alerts and quotas for names. */
import { clusterResource, Operation, tubeResource } from '../../../protocol/domain/acl.ts'
import { isSeriesName, scopeOf, type SeriesName, type SeriesScope } from '../../../protocol/domain/series.ts'
import { audited, changeOf } from './changes.ts'
import { cluster, group, named, type Need, needs, type Resource, shows, topic } from './needs.ts'
import { chain, listing, type Request, type Rules, whole } from './rule.ts'

const { Alter, ClusterAction, Describe } = Operation

/** The ACL resource that protects a metric series, by scope. The series' key names the topic, group or tube. */
const resources: Readonly<Record<SeriesScope, Resource<string>>> = {
  broker: cluster,
  thread: cluster,
  topic: named(topic, key => key),
  group: named(group, key => key),
  tube: named(topic, tubeResource)
}

/**
 * Requires the Describe right on the resource that each metric series is about. A request for all topics, groups or
 * tubes (a null key) is let through, because its response is filtered instead.
 */
const describesSeries: Need<Request<'describeHistory'>> = (exchange, { names, key }, context) => {
  for (const scope of new Set(names.filter(isSeriesName).map(scopeOf))) {
    if (key === null && resources[scope] !== cluster) continue
    const denial = needs(Describe, resources[scope])(exchange, key ?? '', context)
    if (denial !== undefined) return denial
  }
  return undefined
}

type MonitorApi =
  'describeHistory' |
  'describeAlerts' |
  'alterSilence' |
  'noteBackup' |
  'testWebhooks' |
  'describePrefixQuotas' |
  'alterPrefixQuota'

export const monitorRules: Rules<MonitorApi> = {
  describeHistory: chain<'describeHistory'>(
    whole<'describeHistory'>(describesSeries, denial => denial),
    listing<'describeHistory', 'series'>(
      'series',
      (exchange, { name, key }, context) =>
        shows(Describe, resources[scopeOf(name as SeriesName)])(exchange, key, context)
    )
  ),
  describeAlerts: whole(needs(Describe, cluster), denial => denial),
  alterSilence: chain(
    whole(needs(Alter, cluster), denial => denial),
    audited(({ id, rule, subject, durationMs }) => {
      const detail = durationMs === 0
        ? `end silence ${id}`
        : `silence ${id}: ${rule || 'all rules'} of ${subject || 'everything'} for ${durationMs} ms`
      return [changeOf(cluster, clusterResource, detail)]
    })
  ),
  // The handler selects the quotas that the caller may see, before it measures them.
  describePrefixQuotas: chain(),
  alterPrefixQuota: chain(
    whole(needs(Alter, cluster), denial => denial),
    audited(({ name, limits }) => {
      const changes = limits.map(({ kind, max }) => `${kind}=${max < 0 ? 'unlimited' : max}`).join(' ')
      return [changeOf(cluster, clusterResource, `set the quota ${name}: ${changes}`)]
    })
  ),
  noteBackup: chain(
    whole(needs(ClusterAction, cluster), denial => denial),
    audited(({ id }) => [changeOf(cluster, clusterResource, `finish backup ${id}`)])
  ),
  testWebhooks: chain(
    whole(needs(Alter, cluster), denial => denial),
    audited(({ name }) => [changeOf(cluster, clusterResource, `test ${name ?? 'all webhooks'}`)])
  )
}
