/**
 * DescribeLogDirs lists the replicas on this broker and their sizes, which tools show and read before reassignments.
 * AlterReplicaLogDirs moves nothing. It exists because tools send it when they execute a plan that names log folders.
 */
import { resolve } from 'node:path'
import { noActor } from '../../../../actors/controller/messages.ts'
import { checkSteps } from '../../../../protocol/domain/archive.ts'
import { ErrorCode } from '../../../../protocol/domain/error-code.ts'
import type { ResponseOf } from '../../../../protocol/api.ts'
import type { alterReplicaLogDirs } from '../../../../protocol/apis/alter-replica-log-dirs.ts'
import type { describeLogDirs } from '../../../../protocol/apis/describe-log-dirs.ts'
import type { Handler, RequestContext } from '../../request-context.ts'
import { askPartitions } from '../ask-partitions.ts'

const folderOf = ({ options }: RequestContext): string => options.brokerSettings.get('log.dirs')?.value ?? ''

const isHere = ({ metadata }: RequestContext, name: string, index: number): boolean =>
  (metadata.byName(name)?.partitions[index]?.actor ?? noActor) !== noActor

export const handleDescribeLogDirs: Handler<'describeLogDirs'> = (exchange, request, context) => {
  type Response = ResponseOf<typeof describeLogDirs>
  // If threads have their own ports, admin tools see each port as a separate broker and add up the sizes. Report the
  // logs only on the main port, so that each is counted once.
  if (exchange.session.thread !== undefined) {
    exchange.respond({ results: [] } satisfies Response)
    return true
  }
  const requested = request.topics ??
    Array.from(context.metadata.topics(), ({ name, partitions }) => ({ name, partitions: [...partitions.keys()] }))
  const checkStep = checkSteps.find(step => step === request.checkStep)
  askPartitions(exchange, context, {
    topics: requested.map(({ name, partitions }) => ({
      name,
      partitions: partitions.filter(index => isHere(context, name, index)).map(index => ({ index }))
    })),
    request: () => ({ kind: 'describe-log', ...checkStep && { checkStep } }),
    emptyResult: ({ index }) => ({ index, errorCode: ErrorCode.NONE as number, partitionSize: 0, offsetLag: 0 }),
    onReply: ({ errorCode, bytes, lag, archive, check }, result, done) => {
      Object.assign(result, { errorCode, partitionSize: bytes, offsetLag: lag }, check && { check })
      if (request.withArchive && archive) {
        const { backlogMs, failure = null } = archive
        Object.assign(result, { archive: { ...archive, backlogMs: Math.round(backlogMs), failure } })
      }
      done()
    },
    // A replica that fails is omitted, because the response has no per-partition error field.
    respond: (topics): Response => ({
      ...checkStep &&
        { archive: { store: context.options.archiveUrl ?? '', clusterId: context.options.broker.clusterId } },
      results: [{
        errorCode: ErrorCode.NONE,
        logDir: folderOf(context),
        topics: topics.map(({ name, partitions }) => ({
          name,
          partitions: partitions.filter(({ errorCode }) => errorCode === ErrorCode.NONE)
        }))
          .filter(({ partitions }) => partitions.length > 0)
      }]
    })
  })
  return true
}

export const handleAlterReplicaLogDirs: Handler<'alterReplicaLogDirs'> = (exchange, { dirs }, context) => {
  const topics = dirs.flatMap(({ path, topics }) => {
    const isOwn = resolve(path) === resolve(folderOf(context))
    const errorOf = (name: string, index: number): number => {
      if (!isOwn) return ErrorCode.LOG_DIR_NOT_FOUND
      // REPLICA_NOT_AVAILABLE makes Kafka's tools retry until the reassignment has created the replica on this broker.
      return isHere(context, name, index) ? ErrorCode.NONE : ErrorCode.REPLICA_NOT_AVAILABLE
    }
    return topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(index => ({ index, errorCode: errorOf(name, index) }))
    }))
  })
  exchange.respond({ topics } satisfies ResponseOf<typeof alterReplicaLogDirs>)
  return true
}
