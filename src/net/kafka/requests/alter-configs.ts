/**
 * AlterConfigs and IncrementalAlterConfigs. The controller changes the settings of topics; a broker's settings cannot
 * change while it runs.
 */
import type { ConfigChange, ConfigRequest, ConfigsAltered } from '../../../actors/controller/messages.ts'
import { ErrorCode } from '../../../base/domain/error-code.ts'
import type { RequestOf, ResponseOf } from '../../../protocol/api.ts'
import type { alterConfigs } from '../../../protocol/apis/alter-configs.ts'
import type { incrementalAlterConfigs } from '../../../protocol/apis/incremental-alter-configs.ts'
import type { Exchange } from '../session.ts'
import type { RequestContext } from '../request-context.ts'
import { askController } from './ask-controller.ts'
import { configResource, isThisBroker } from './config-resources.ts'
import { repeated } from './distinct.ts'

const deadlineMs = 30_000

interface Outcome {
  readonly errorCode: number
  readonly errorMessage: string | null
}
const done: Outcome = { errorCode: ErrorCode.NONE, errorMessage: null }
const rejection = (errorMessage: string, errorCode: number = ErrorCode.INVALID_REQUEST): Outcome => ({
  errorCode,
  errorMessage
})

interface Resource {
  readonly resourceType: number
  readonly resourceName: string
  readonly replace: boolean
  readonly changes: readonly ConfigChange[]
  /** An operation number that the protocol does not define. */
  readonly unknownOperation?: number | undefined
}

/** Replaces all settings of a topic: those that the request does not name go back to their defaults. */
export function handleAlterConfigs (
  exchange: Exchange,
  { resources, validateOnly }: RequestOf<typeof alterConfigs>,
  context: RequestContext
): boolean {
  alter(
    exchange,
    context,
    validateOnly,
    resources.map(({ resourceType, resourceName, configs }) => ({
      resourceType,
      resourceName,
      replace: true,
      changes: configs.map(({ name, value }) => ({ name, operation: 'set', value }))
    }))
  )
  return true
}

const operations: ReadonlyArray<ConfigChange['operation']> = ['set', 'delete', 'append', 'subtract']

/** Changes individual settings of a topic. */
export function handleIncrementalAlterConfigs (
  exchange: Exchange,
  { resources, validateOnly }: RequestOf<typeof incrementalAlterConfigs>,
  context: RequestContext
): boolean {
  alter(
    exchange,
    context,
    validateOnly,
    resources.map(({ resourceType, resourceName, configs }) => ({
      resourceType,
      resourceName,
      replace: false,
      changes: configs.map(({ name, configOperation, value }) => ({
        name,
        operation: operations[configOperation] ?? 'set',
        value
      })),
      unknownOperation: configs.find(({ configOperation }) => operations[configOperation] === undefined)
        ?.configOperation
    }))
  )
  return true
}

function alter (
  exchange: Exchange,
  context: RequestContext,
  validateOnly: boolean,
  resources: readonly Resource[]
): void {
  type Response = ResponseOf<typeof alterConfigs>
  const keyOf = ({ resourceType, resourceName }: Resource): string => `${resourceType}/${resourceName}`
  const twice = repeated(resources.map(keyOf))
  const outcomes = resources.map(resource =>
    twice.has(keyOf(resource)) ? rejection('the resource is named twice') : decidedHere(resource, context)
  )
  const topics = resources.filter((_, i) => outcomes[i] === undefined).map((
    { resourceName, replace, changes }
  ): ConfigRequest => ({ topic: resourceName, replace, changes }))
  const respond = (ofTopic: (topic: string) => Outcome): Response => ({
    resources: resources.map(({ resourceType, resourceName }, i) => {
      const { errorCode, errorMessage } = outcomes[i] ?? ofTopic(resourceName)
      return { errorCode, errorMessage, resourceType, resourceName }
    })
  })
  if (topics.length === 0) {
    exchange.respond(respond(() => done))
    return
  }
  askController(
    exchange,
    context,
    { kind: 'alter-configs', topics, validateOnly },
    deadlineMs,
    (errorCode, errorMessage) => respond(() => ({ errorCode, errorMessage })),
    ({ results }: ConfigsAltered) => {
      const byName = new Map(topics.map(({ topic }, i) => [topic, results[i]]))
      return respond(topic =>
        byName.get(topic) ?? rejection('the controller returned no result', ErrorCode.UNKNOWN_SERVER_ERROR)
      )
    }
  )
}

/** Returns the result for a resource that needs no controller, or undefined if the controller has to decide. */
function decidedHere (
  { resourceType, resourceName, changes, unknownOperation }: Resource,
  { options }: RequestContext
): Outcome | undefined {
  const [again] = repeated(changes.map(({ name }) => name))
  if (again !== undefined) return rejection(`${again} is named twice`)
  if (unknownOperation !== undefined) return rejection(`there is no operation ${unknownOperation}`)
  const empty = changes.find(({ operation, value }) => value === null && operation !== 'delete')
  if (empty !== undefined) return rejection(`${empty.name} has no value`)
  // Only topic settings can change. Deleting other settings succeeds, because Kafka's tools do that to clean up
  // (kafka-reassign-partitions --verify).
  const [first] = changes.filter(({ operation }) => operation !== 'delete')
  switch (resourceType) {
    case configResource.topic:
      return resourceName === '' ? rejection('the name of the topic is missing') : undefined
    case configResource.broker:
      if (!isThisBroker(resourceName, options.broker.nodeId)) {
        return rejection(`this is broker ${options.broker.nodeId}`)
      }
      return first === undefined
        ? done
        : rejection(`${first.name} cannot change while the broker runs: its settings are in its configuration`)
    case configResource.clientMetrics:
    case configResource.group:
      return first === undefined
        ? done
        : rejection(`resources of type ${resourceType} have no settings here`, ErrorCode.INVALID_CONFIG)
    default:
      return rejection(`resources of type ${resourceType} have no settings here`)
  }
}
