/**
 * A workaround for Kafka Streams. A producer whose transaction timed out gets TRANSACTION_ABORTABLE, after which it can
 * abort and continue. Streams shuts down on that error, however, so any outage longer than its transaction timeout of
 * 10 s would end the application. It recovers if it is told that it is fenced.
 */
import { ErrorCode } from '../../../base/domain/error-code.ts'
import type { Exchange } from '../session.ts'

/** Streams gives its producers such ids, whatever its own `client.id` is. */
const streamsProducer = /-StreamThread-\d+-(?:\d+_\d+-)?producer$/

/** Returns whether the error must be replaced by the request's error for a fenced producer. */
export const endsStreams = ({ session }: Exchange, errorCode: number): boolean =>
  errorCode === ErrorCode.TRANSACTION_ABORTABLE && streamsProducer.test(session.clientId ?? '')
