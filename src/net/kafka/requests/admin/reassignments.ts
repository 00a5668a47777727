/** Replica placement and leadership: AlterPartitionReassignments, ListPartitionReassignments and ElectLeaders. */
import { ErrorCode } from '../../../../protocol/domain/error-code.ts'
import type { NodeId } from '../../../../base/ids.ts'
import type { ResponseOf } from '../../../../protocol/api.ts'
import type { alterPartitionReassignments } from '../../../../protocol/apis/alter-partition-reassignments.ts'
import type { electLeaders } from '../../../../protocol/apis/elect-leaders.ts'
import type { listPartitionReassignments } from '../../../../protocol/apis/list-partition-reassignments.ts'
import type { Handler } from '../../request-context.ts'
import { askController, clientTimeoutMs, controllerDeadlineMs } from '../ask-controller.ts'
import { byTopic, errorEntry } from '../by-topic.ts'

const electPreferred = 0
const electUnclean = 1

export const handleAlterPartitionReassignments: Handler<'alterPartitionReassignments'> = (
  exchange,
  request,
  context
) => {
  type Response = ResponseOf<typeof alterPartitionReassignments>
  const { allowReplicationFactorChange } = request
  const partitions = request.topics.flatMap(topic => topic.partitions.map(({ index, replicas }) => ({
    topic: topic.name,
    partition: index,
    replicas: replicas as NodeId[] | null
  })))
  askController(
    exchange,
    context,
    { kind: 'alter-reassignments', partitions, allowReplicationFactorChange },
    controllerDeadlineMs(request.timeoutMs),
    (errorCode, errorMessage): Response => ({ allowReplicationFactorChange, errorCode, errorMessage, topics: [] }),
    ({ errorCode, errorMessage, results }): Response => ({
      allowReplicationFactorChange,
      errorCode,
      errorMessage,
      topics: byTopic(results, errorEntry)
    })
  )
  return true
}

export const handleListPartitionReassignments: Handler<'listPartitionReassignments'> = (exchange, request, context) => {
  type Response = ResponseOf<typeof listPartitionReassignments>
  const partitions =
    request.topics?.flatMap(({ name, partitionIndexes }) =>
      partitionIndexes.map(partition => ({ topic: name, partition }))
    ) ?? null
  askController(
    exchange,
    context,
    { kind: 'list-reassignments', partitions },
    controllerDeadlineMs(request.timeoutMs),
    (errorCode, errorMessage): Response => ({ errorCode, errorMessage, topics: [] }),
    ({ errorCode, errorMessage, partitions }): Response => ({
      errorCode,
      errorMessage,
      topics: byTopic(partitions, ({ partition, replicas, adding, removing, waitsFor = null }) => ({
        index: partition,
        replicas,
        addingReplicas: adding,
        removingReplicas: removing,
        waitsFor: request.withReasons ? waitsFor : null
      }))
    })
  )
  return true
}

export const handleElectLeaders: Handler<'electLeaders'> = (exchange, request, context) => {
  type Response = ResponseOf<typeof electLeaders>
  const { electionType, topics } = request
  const partitions = topics?.flatMap(topic => topic.partitions.map(partition => ({ topic: topic.name, partition }))) ??
    null
  // Version 0 has no top-level error, so each partition carries the error too.
  const failed = (errorCode: number, errorMessage: string | null): Response => ({
    errorCode,
    topics: byTopic((partitions ?? []).map(one => ({ ...one, errorCode, errorMessage })), errorEntry)
  })
  if (electionType !== electPreferred && electionType !== electUnclean) {
    exchange.respond(failed(ErrorCode.INVALID_REQUEST, `there are no elections of type ${electionType}`))
    return true
  }
  askController(
    exchange,
    context,
    {
      kind: 'elect-leaders',
      preferred: electionType === electPreferred,
      partitions,
      timeoutMs: clientTimeoutMs(request.timeoutMs)
    },
    controllerDeadlineMs(request.timeoutMs),
    failed,
    ({ errorCode, errorMessage, results }): Response =>
      errorCode === ErrorCode.NONE ? { topics: byTopic(results, errorEntry) } : failed(errorCode, errorMessage)
  )
  return true
}
