/** The default settings of topics that clients create. The controller creates internal topics without them. */
import { dedupLevel } from '../../../base/versions.ts'
import type { RequestContext } from '../request-context.ts'

const none: Readonly<Record<string, string>> = {}

/** Returns no defaults at a lower feature level, where the controller may be a version that rejects these settings. */
export function topicDefaults ({ options, metadata }: RequestContext): Readonly<Record<string, string>> {
  return metadata.cluster.featureLevel < dedupLevel ? none : options.topicDefaults ?? none
}
