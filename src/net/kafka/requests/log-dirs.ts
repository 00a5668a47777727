/**
 * DescribeLogDirs: the replicas on this broker and their sizes. Tools show them, and read them before reassignments.
 */
import { noActor } from '../../../actors/controller/messages.ts'
import type { LogDescribed } from '../../../actors/partition/messages.ts'
import { ErrorCode } from '../../../base/domain/error-code.ts'
import type { RequestOf, ResponseOf } from '../../../protocol/api.ts'
import type { describeLogDirs } from '../../../protocol/apis/describe-log-dirs.ts'
import type { Exchange } from '../session.ts'
import type { RequestContext } from '../request-context.ts'
import { askPartitions } from './ask-partitions.ts'

export function handleDescribeLogDirs (
  exchange: Exchange,
  request: RequestOf<typeof describeLogDirs>,
  context: RequestContext
): boolean {
  type Response = ResponseOf<typeof describeLogDirs>
  // Tools see each thread's own port as a broker and add up all results, so only the broker's shared port reports logs.
  if (exchange.session.thread !== undefined) {
    exchange.respond({ results: [] } satisfies Response)
    return true
  }
  const { metadata, options } = context
  const requested = request.topics ??
    Array.from(metadata.topics(), ({ name, partitions }) => ({ name, partitions: [...partitions.keys()] }))
  const isHere = (name: string, index: number): boolean =>
    (metadata.byName(name)?.partitions[index]?.actor ?? noActor) !== noActor
  askPartitions(exchange, context, {
    topics: requested.map(({ name, partitions }) => ({
      name,
      partitions: partitions.filter(index => isHere(name, index)).map(index => ({ index }))
    })),
    request: () => ({ kind: 'describe-log' }),
    emptyResult: ({ index }) => ({ index, errorCode: ErrorCode.NONE as number, partitionSize: 0, offsetLag: 0 }),
    onReply: (reply, result, done) => {
      const { errorCode, bytes, lag } = reply as LogDescribed
      Object.assign(result, { errorCode, partitionSize: bytes, offsetLag: lag })
      done()
    },
    // A replica that fails is omitted, because the response has no per-partition error field.
    respond: (topics): Response => ({
      results: [{
        errorCode: ErrorCode.NONE,
        logDir: options.brokerSettings.get('log.dirs')?.value ?? '',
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
