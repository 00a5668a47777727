/** The default settings of topics that clients create. The controller creates internal topics without them. */
import { hasCleanupPolicy } from '../../../../config/topic-config.ts'
import { dedupLevel } from '../../../../base/versions.ts'
import type { RequestContext } from '../../request-context.ts'

type Settings = Readonly<Record<string, string>>

const none: Settings = {}

/**
 * Returns the default settings for new topics. There are none until the whole cluster supports deduplication, because
 * the active controller may still run an older version that rejects them.
 */
export function topicDefaults ({ options, metadata }: RequestContext): Settings {
  return metadata.cluster.featureLevel < dedupLevel ? none : options.topicDefaults ?? none
}

/** Adds the defaults to a new topic's own settings. A compacted topic is never deduplicated by default. */
export function withDefaults (own: Settings, defaults: Settings): Settings {
  const { 'ringmq.dedup': _dedup, ...others } = defaults
  return { ...hasCleanupPolicy(own, 'compact') ? others : defaults, ...own }
}

/** Shows the number of replicas that the cluster has chosen in place of an unset `default_replication_factor`. */
export function withChosenReplicas<Setting extends { readonly name: string }> (
  setting: Setting,
  { options, metadata }: Pick<RequestContext, 'options' | 'metadata'>
): Setting {
  if (options.choosesReplicas !== true || !/^default[._]replication[._]factor$/.test(setting.name)) return setting
  const value = String(metadata.cluster.placement?.defaultReplicas ?? 1)
  return { ...setting, value, fallback: value }
}
