/**
 * DescribeConfigs and ListConfigResources. Topics and brokers are described from this thread's copy of the metadata,
 * and groups by their coordinators.
 */
import { withChosenReplicas } from './topic-defaults.ts'
import { groupProtocolsLevel } from '../../../../base/versions.ts'
import {
  groupSettingDefault,
  groupSettingDefinitions,
  type GroupSettingValues
} from '../../../../domain/group-settings.ts'
import { ErrorCode } from '../../../../domain/error-code.ts'
import { allBrokers, type BrokerConfigs, rateSettings } from '../../../../config/replication-rates.ts'
import type { DescribedSetting } from '../../../../config/setting-value.ts'
import { canonicalValue, topicNameProblem, topicSettings, type TopicSetting } from '../../../../config/topic-config.ts'
import type { RequestOf, ResponseOf } from '../../../../protocol/api.ts'
import type { describeConfigs } from '../../../../protocol/apis/describe-configs.ts'
import type { listConfigResources } from '../../../../protocol/apis/list-config-resources.ts'
import { settingsInForce } from '../../../gateway/claims.ts'
import type { Exchange } from '../../session.ts'
import type { RequestContext } from '../../request-context.ts'
import { loggers } from './broker-loggers.ts'
import { liveBrokers } from './cluster.ts'
import { configResource, configSource, isThisBroker, type Outcome, rejection } from './config-resources.ts'
import { GroupConfigs, noCoordinator } from './group-configs.ts'
import { mergedBy } from '../distinct.ts'
import { respondLater } from '../respond-later.ts'

type Resource = RequestOf<typeof describeConfigs>['resources'][number]
type Result = ResponseOf<typeof describeConfigs>['results'][number]
type Entry = Result['configs'][number]
type Settings = ReadonlyMap<string, DescribedSetting>
interface Synonym {
  readonly name: string
  readonly value: string
  readonly source: number
}
interface Detail {
  readonly synonyms?: boolean
  readonly documentation?: boolean
}

const typeCodes = { boolean: 1, string: 2, int: 3, long: 5, double: 6, list: 7 } as const
/** If a response has more resources than this, the client's next request waits until the response is sent. */
const largeResponse = 100
/** Even a group that does not exist has settings, so without a limit a small request could get a huge response. */
const groupsMax = 2000
const tooManyGroups = rejection(`one request can describe at most ${groupsMax} groups`)

export function handleDescribeConfigs (
  exchange: Exchange,
  request: RequestOf<typeof describeConfigs>,
  context: RequestContext
): boolean {
  const { includeSynonyms, includeDocumentation } = request
  // A resource that is listed several times gets one result with all requested keys. No keys means every setting.
  const resources = mergedBy(
    request.resources,
    ({ resourceType, resourceName }) => `${resourceType}/${resourceName}`,
    same => ({
      ...same[0]!,
      configurationKeys: same.some(({ configurationKeys }) => wantsAll(configurationKeys))
        ? null
        : same.flatMap(({ configurationKeys }) => configurationKeys!)
    })
  )
  const detail = { synonyms: includeSynonyms, documentation: includeDocumentation }
  const ofTopic = topicDescriber(context.options.brokerSettings, detail)
  const isGroup = ({ resourceType, resourceName }: Resource): boolean =>
    resourceType === configResource.group && resourceName !== '' && hasGroupSettings(context)
  const respond = (groups?: ReadonlyMap<string, GroupSettingValues>): ResponseOf<typeof describeConfigs> => ({
    results: resources.map(one => {
      if (isGroup(one)) return resultOf(one, describeGroup(groups?.get(one.resourceName), detail))
      return resultOf(one, describe(one.resourceType, one.resourceName, context, ofTopic, detail))
    })
  })
  const groupIds = resources.filter(isGroup).map(({ resourceName }) => resourceName)
  if (resources.length > largeResponse) exchange.session.holdForLargeResponse()
  if (groupIds.length > groupsMax) exchange.respond({ results: resources.map(one => resultOf(one, tooManyGroups)) })
  else if (groupIds.length === 0) exchange.respond(respond())
  else respondLater(exchange, new GroupConfigs(context.gateway).describe(groupIds).then(respond))
  return true
}

function resultOf (
  { resourceType, resourceName, configurationKeys }: Resource,
  described: readonly Entry[] | Outcome
): Result {
  if ('errorCode' in described) return { ...described, resourceType, resourceName, configs: [] }
  const keys = wantsAll(configurationKeys) ? null : new Set(configurationKeys)
  const configs = keys === null ? described : described.filter(({ name }) => keys.has(name))
  return { errorCode: ErrorCode.NONE, errorMessage: null, resourceType, resourceName, configs }
}

const hasGroupSettings = ({ metadata }: RequestContext): boolean => metadata.cluster.featureLevel >= groupProtocolsLevel

function describeGroup (values: GroupSettingValues | undefined, detail: Detail): readonly Entry[] | Outcome {
  if (values === undefined) return noCoordinator
  return Array.from(groupSettingDefinitions, ([name, { type, doc }]) => {
    const synonyms: Synonym[] = [{ name, value: groupSettingDefault(values, name), source: configSource.fallback }]
    if (values[name] !== undefined) synonyms.unshift({ name, value: values[name], source: configSource.group })
    return entryOf({ name, type, doc }, synonyms, synonyms[0]!.value, false, detail)
  })
}

const wantsAll = (keys: readonly string[] | null): keys is null => keys === null || keys.length === 0

function describe (
  type: number,
  name: string,
  { options, metadata, gateway }: RequestContext,
  ofTopic: ReturnType<typeof topicDescriber>,
  detail: Detail
): readonly Entry[] | Outcome {
  const { nodeId } = options.broker
  switch (type) {
    case configResource.topic: {
      const problem = topicNameProblem(name)
      if (problem !== undefined) return rejection(problem, ErrorCode.INVALID_TOPIC_EXCEPTION)
      const topic = metadata.byName(name)
      return topic === undefined
        ? rejection(`there is no topic ${name}`, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
        : ofTopic(settingsInForce(topic, gateway))
    }
    case configResource.broker: {
      if (!isThisBroker(name, nodeId)) return rejection(`this is broker ${nodeId}`)
      const stored = metadata.cluster.brokerConfigs ?? {}
      if (name === allBrokers) return storedRates(stored, [allBrokers], detail)
      const configured = Array.from(
        options.brokerSettings.values().map(setting => withChosenReplicas(setting, { options, metadata })),
        setting => entryOf(setting, synonymsOf(setting), setting.value, true, detail)
      )
      return [...configured, ...storedRates(stored, [String(nodeId), allBrokers], detail)]
    }
    case configResource.brokerLogger:
      if (name === allBrokers || !isThisBroker(name, nodeId)) return rejection(`this is broker ${nodeId}`)
      return loggers(options).map(({ name, value }) => ({
        ...entryOf({ name, type: 'string', doc: 'The lowest level that is logged.' }, [], value, false, detail),
        configSource: configSource.logger
      }))
    case configResource.clientMetrics:
    case configResource.group:
      return name === '' ? rejection('the name is missing') : []
    default:
      return rejection(`resources of type ${type} have no settings here`)
  }
}

/**
 * Describes the replication throttle settings that have a value.
 * @param brokers  the keys of `stored` that apply, in order of precedence
 */
function storedRates (stored: BrokerConfigs, brokers: readonly string[], detail: Detail): Entry[] {
  return rateSettings.flatMap(setting => {
    const { name } = setting
    const synonyms = brokers.flatMap(broker => {
      const value = stored[broker]?.[name]
      const source = broker === allBrokers ? configSource.allBrokers : configSource.broker
      return value === undefined ? [] : [{ name, value, source }]
    })
    return synonyms.length === 0 ? [] : [entryOf(setting, synonyms, synonyms[0]!.value, false, detail)]
  })
}

/**
 * Returns a function that takes a topic's overrides and describes all of its settings. Settings left at the broker's
 * default reuse the same description object for every topic.
 */
export function topicDescriber (
  broker: Settings,
  detail: Detail = {}
): (own: Readonly<Record<string, string>>) => readonly Entry[] {
  const describe = (setting: TopicSetting, own: string | undefined): Entry => {
    const { name, brokerWide, fallback } = setting
    const defaults = synonymsOf(broker.get(brokerWide ?? ''))
    const synonyms = own === undefined
      ? defaults
      : [{ name, value: canonicalValue(setting, own), source: configSource.topic }, ...defaults]
    return entryOf(
      setting,
      synonyms,
      synonyms[0]?.value ?? (typeof fallback === 'string' ? fallback : null),
      false,
      detail
    )
  }
  const shared = topicSettings.map(setting => describe(setting, undefined))
  return own =>
    topicSettings.map((setting, i) =>
      own[setting.name] === undefined ? shared[i]! : describe(setting, own[setting.name])
    )
}

function entryOf (
  { name, type, doc }: Pick<DescribedSetting, 'name' | 'type' | 'doc'>,
  synonyms: readonly Synonym[],
  value: string | null,
  readOnly: boolean,
  detail: Detail
): Entry {
  return {
    name,
    value,
    readOnly,
    configSource: synonyms[0]?.source ?? configSource.fallback,
    isSensitive: false,
    synonyms: detail.synonyms === true ? synonyms : [],
    configType: typeCodes[type],
    documentation: detail.documentation === true ? doc : null
  }
}

/** Returns the value in use, followed by the default that it overrides. */
function synonymsOf (setting: DescribedSetting | undefined): readonly Synonym[] {
  if (setting === undefined) return []
  const { name, value, fallback } = setting
  const given = value === null || value === fallback ? [] : [{ name, value, source: configSource.brokerFile }]
  return fallback === null ? given : [...given, { name, value: fallback, source: configSource.fallback }]
}

export function handleListConfigResources (
  exchange: Exchange,
  { resourceTypes }: RequestOf<typeof listConfigResources>,
  context: RequestContext
): boolean {
  type Response = ResponseOf<typeof listConfigResources>
  const known: readonly number[] = Object.values(configResource)
  const isRequested = (type: number): boolean => resourceTypes.length === 0 || resourceTypes.includes(type)
  if (!resourceTypes.every(type => known.includes(type))) {
    exchange.respond({ errorCode: ErrorCode.UNSUPPORTED_VERSION, configResources: [] } satisfies Response)
    return true
  }
  const brokers = [configResource.broker, configResource.brokerLogger].filter(isRequested).flatMap(resourceType =>
    liveBrokers(context, exchange.session.listener).map(({ nodeId }) => ({
      resourceName: String(nodeId),
      resourceType
    }))
  )
  const topics = isRequested(configResource.topic)
    ? [...context.metadata.topics()].map(({ name }) => ({ resourceName: name, resourceType: configResource.topic }))
    : []
  const respond = (groupIds: readonly string[] | undefined): Response => {
    if (groupIds === undefined) return { errorCode: noCoordinator.errorCode, configResources: [] }
    const groups = groupIds.map(resourceName => ({ resourceName, resourceType: configResource.group }))
    return { errorCode: ErrorCode.NONE, configResources: [...groups, ...brokers, ...topics] }
  }
  if (isRequested(configResource.group) && hasGroupSettings(context)) {
    exchange.session.holdForLargeResponse()
    respondLater(exchange, new GroupConfigs(context.gateway).list().then(respond))
  } else exchange.respond(respond([]))
  return true
}
