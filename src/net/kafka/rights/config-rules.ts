/** The rules for the APIs that describe and change settings. */
import { Operation } from '../../../protocol/domain/acl.ts'
import { groupSettingProblem } from '../../../protocol/domain/group-settings.ts'
import { unsuitedTopicIn } from '../../../protocol/domain/refusal-texts.ts'
import { topicSettings } from '../../../config/topic-config.ts'
import { isRate } from '../../../config/replication-rates.ts'
import { rootLogger } from '../requests/admin/broker-loggers.ts'
import { configOperations, configResource } from '../requests/admin/config-resources.ts'
import { audited, type Change } from './changes.ts'
import { type Setting, withRetryOwner } from './retry-source-rules.ts'
import { cluster, depending, group, named, type Need, needs, shows, topic } from './needs.ts'
import { amended, chain, each, type Request, type Response, type Rule, type Rules, whole } from './rule.ts'
import type { RequestContext } from '../request-context.ts'
import type { Exchange } from '../session.ts'

const { Describe, DescribeConfigs, AlterConfigs } = Operation

interface Configured {
  readonly resourceType: number
  readonly resourceName: string
}

interface Altered extends Configured {
  readonly configs: readonly Setting[]
}

/** Requires the operation on the topic or group being configured, or on the cluster for any other resource type. */
function configures (operation: Operation): Need<Configured> {
  const nameOf = ({ resourceName }: Configured): string => resourceName
  const byType = new Map<number, Need<Configured>>([
    [configResource.topic, needs(operation, named(topic, nameOf))],
    [configResource.group, needs(operation, named(group, nameOf))]
  ])
  const other = needs(operation, cluster)
  return depending(({ resourceType }) => byType.get(resourceType) ?? other)
}

const isTopic = ({ resourceType }: Configured): boolean => resourceType === configResource.topic

const alters = configures(AlterConfigs)

function recordsRetryOwners<Name extends 'alterConfigs' | 'incrementalAlterConfigs'> (): Rule<Name> {
  return next => (exchange, request, context) => {
    const resources = (request as Request<'alterConfigs'>).resources.map(one =>
      isTopic(one) ? { ...one, configs: withRetryOwner(exchange, one.resourceName, one.configs, context) } : one
    )
    return next(exchange, { ...request, resources }, context)
  }
}

const showsTopic = shows(Describe, topic)

/** Removes a hidden topic from the error about defaults. The controller, which writes it, does not know the caller. */
function hideUnsuitedTopic<Answer extends Response<'alterConfigs'>> (
  response: Answer,
  exchange: Exchange,
  context: RequestContext
): Answer {
  const resources = response.resources.map(entry => {
    const unsuited = unsuitedTopicIn(entry.errorMessage)
    if (unsuited === undefined || showsTopic(exchange, unsuited, context)) return entry
    const errorMessage = `the defaults do not suit ${unsuited.others + 1} of the topics; ` +
      'a user who may describe all topics is told which'
    return { ...entry, errorMessage }
  })
  return { ...response, resources }
}

const typeNames = new Map<number, string>([
  [configResource.topic, 'Topic'],
  [configResource.broker, 'Broker'],
  [configResource.brokerLogger, 'BrokerLogger'],
  [configResource.group, 'Group']
])
const textOf = ({ resourceType, resourceName }: Configured): string =>
  `${typeNames.get(resourceType) ?? resourceType}:${resourceName}`

/** Only the values of known settings are logged, because other values could be passwords. */
const isLoggable = (name: string, value: string): boolean =>
  topicSettings.some(setting => setting.name === name || setting.brokerWide === name) ||
  groupSettingProblem(name, value) === undefined ||
  isRate(name) || name === rootLogger

const settingText = ({ name, value }: Setting): string =>
  value !== null && isLoggable(name, value) ? `${name}=${value}` : name

/** AlterConfigs also resets the settings that it does not name. */
const replacementText = (configs: readonly Setting[]): string =>
  configs.length === 0 ? 'delete all settings' : `replace all settings with ${configs.map(settingText).join(', ')}`

const operationsText = (configs: readonly Setting[]): string =>
  configs.map(setting => {
    const operation = configOperations[setting.configOperation!] ?? `operation ${setting.configOperation}`
    // MirrorMaker sends a value with a deletion, which ignores it.
    return `${operation} ${operation === 'delete' ? setting.name : settingText(setting)}`
  }).join(', ')

const changesOf = (resources: readonly Altered[], detailOf: (configs: readonly Setting[]) => string): Change[] =>
  resources.map(one => ({ name: textOf(one), resource: textOf(one), detail: detailOf(one.configs) }))

const outcomesOf = (
  { resources }: { readonly resources: ReadonlyArray<Configured & { errorCode: number }> }
): Array<{ name: string, errorCode: number }> =>
  resources.map(entry => ({ name: textOf(entry), errorCode: entry.errorCode }))

type ConfigApi = 'describeConfigs' | 'alterConfigs' | 'incrementalAlterConfigs' | 'listConfigResources'

export const configRules: Rules<ConfigApi> = {
  describeConfigs: each(
    'resources',
    'results',
    configures(DescribeConfigs),
    (resource, denial) => ({ ...resource, ...denial, configs: [] })
  ),
  alterConfigs: chain(
    each('resources', 'resources', alters, (resource, denial) => ({ ...resource, ...denial })),
    audited(({ resources }) => changesOf(resources, replacementText), outcomesOf),
    amended<'alterConfigs'>(hideUnsuitedTopic),
    recordsRetryOwners()
  ),
  incrementalAlterConfigs: chain(
    each('resources', 'resources', alters, (resource, denial) => ({ ...resource, ...denial })),
    audited(({ resources }) => changesOf(resources, operationsText), outcomesOf),
    amended<'incrementalAlterConfigs'>(hideUnsuitedTopic),
    recordsRetryOwners()
  ),
  listConfigResources: whole(needs(DescribeConfigs, cluster), denial => ({ ...denial, configResources: [] }))
}
