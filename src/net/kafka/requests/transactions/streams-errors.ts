/**
 * A workaround for Kafka Streams. A producer whose transaction timed out gets TRANSACTION_ABORTABLE, and can then abort
 * and continue. But Streams shuts down on that error, so any outage longer than its transaction timeout of 10 s would
 * end the application. It is told instead that a newer producer has replaced (fenced) it, from which it recovers.
 */
import { ErrorCode } from '../../../../domain/error-code.ts'
import type { Exchange } from '../../session.ts'

/** Matches the client ids of Kafka Streams producers, which have this suffix whatever `client.id` is configured. */
const streamsProducer = /-StreamThread-\d+-(?:\d+_\d+-)?producer$/

/** Whether this error would shut down a Kafka Streams client. It is sent "producer fenced" instead, and recovers. */
export const endsStreams = ({ session }: Exchange, errorCode: number): boolean =>
  errorCode === ErrorCode.TRANSACTION_ABORTABLE && streamsProducer.test(session.clientId ?? '')
