/** FindCoordinator, for groups and transactional ids. The first request creates the coordinators' internal topic. */
import { ErrorCode } from '../../../../protocol/domain/error-code.ts'
import { groupsTopic, type InternalTopic, transactionsTopic } from '../../../../protocol/domain/internal-topics.ts'
import type { ResponseOf } from '../../../../protocol/api.ts'
import type { findCoordinator } from '../../../../protocol/apis/find-coordinator.ts'
import type { Gateway } from '../../../gateway/gateway.ts'
import { onListener } from '../../listener-addresses.ts'
import type { Exchange } from '../../session.ts'
import type { Handler, RequestContext } from '../../request-context.ts'
import { controllerDeadlineMs } from '../ask-controller.ts'
import { callForClient } from '../ask-one.ts'
import { seemsUp, sendElsewhere } from '../doubtful-lookups.ts'

type Response = ResponseOf<typeof findCoordinator>
interface Found {
  readonly errorCode: number
  readonly errorMessage: string | null
  readonly nodeId: number
  readonly host: string
  readonly port: number
}

const keyTypeGroup = 0
const keyTypeTransaction = 1
/** How long a request waits for the new topic's partitions to have leaders. After that the client retries. */
const makeTopicMs = 5000

const notFound = (errorCode: number, errorMessage: string): Found => ({
  errorCode,
  errorMessage,
  nodeId: -1,
  host: '',
  port: -1
})

export const handleFindCoordinator: Handler<'findCoordinator'> = (exchange, request, context) => {
  const missing = missingTopic(request.keyType, context.gateway)
  const respond = (problem: string): void => {
    const find = (key: string): Found => findOne(request.keyType, key, exchange, context, problem)
    const response: Response = {
      ...find(request.key),
      coordinators: request.coordinatorKeys.map(key => ({ key, ...find(key) }))
    }
    exchange.respond(response)
    sendElsewhere(exchange, context)
  }
  if (missing === undefined) {
    respond('the coordinator partition has no leader')
    return true
  }
  const { name } = missing
  const creation = { kind: 'create-internal-topic', name, timeoutMs: makeTopicMs } as const
  callForClient(exchange, context, context.gateway.controller, creation, controllerDeadlineMs(makeTopicMs), reply => {
    if (reply.kind === 'undeliverable') respond('the controller is not available')
    else respond(reply.results[0]?.errorMessage ?? `topic ${name} is being created`)
  })
  return true
}

/** Returns the internal topic for this type of coordinator, if it still has to be created. */
function missingTopic (keyType: number, { coordinators, transactions }: Gateway): InternalTopic | undefined {
  if (keyType === keyTypeGroup) return coordinators.isMissing ? groupsTopic : undefined
  return keyType === keyTypeTransaction && transactions.isMissing ? transactionsTopic : undefined
}

/** @param problem  the error message in case there is no coordinator */
function findOne (
  keyType: number,
  key: string,
  { session: { listener } }: Exchange,
  context: RequestContext,
  problem: string
): Found {
  const { coordinators, transactions } = context.gateway
  if (keyType !== keyTypeGroup && keyType !== keyTypeTransaction) {
    return notFound(ErrorCode.INVALID_REQUEST, `there are no coordinators of type ${keyType}`)
  }
  const broker = (keyType === keyTypeGroup ? coordinators : transactions).brokerOf(key)
  const topic = context.metadata.byName((keyType === keyTypeGroup ? groupsTopic : transactionsTopic).name)
  if (broker === undefined || !seemsUp(broker, (topic?.partitions[0]?.replicas.length ?? 1) === 1, context)) {
    return notFound(ErrorCode.COORDINATOR_NOT_AVAILABLE, problem)
  }
  const reachable = onListener(broker, listener)
  if (reachable === undefined) {
    return notFound(
      ErrorCode.COORDINATOR_NOT_AVAILABLE,
      `the coordinator is broker ${broker.nodeId}, which has no listener ${listener.name}`
    )
  }
  const { nodeId, host, port } = reachable
  return { errorCode: ErrorCode.NONE, errorMessage: null, nodeId, host, port }
}
