/**
 * A workaround for Kafka Streams. A producer whose transaction timed out gets TRANSACTION_ABORTABLE, after which it can
 * abort and continue. Streams shuts down on that error, however, so any outage longer than its transaction timeout of
 * 10 s would end the application. It recovers if it is told that it is fenced.
 */
import { ErrorCode } from '../../../../domain/error-code.ts'
import type { Exchange } from '../../session.ts'

/** Matches the client ids of Kafka Streams producers, which have this suffix whatever `client.id` is configured. */
const streamsProducer = /-StreamThread-\d+-(?:\d+_\d+-)?producer$/

/** Returns whether this error would shut down a Kafka Streams client, which must be told that it is fenced instead. */
export const endsStreams = ({ session }: Exchange, errorCode: number): boolean =>
  errorCode === ErrorCode.TRANSACTION_ABORTABLE && streamsProducer.test(session.clientId ?? '')
