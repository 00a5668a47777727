/**
 * A workaround for Kafka Streams. A producer whose transaction timed out normally gets TRANSACTION_ABORTABLE, aborts
 * and continues. Streams shuts down on that error, so any outage longer than its 10 s transaction timeout would end the
 * application. Streams does recover from "producer fenced" (replaced by a newer producer), so it gets that error.
 */
import { ErrorCode } from '../../../../protocol/domain/error-code.ts'
import type { Exchange } from '../../session.ts'

/** Matches the client ids of Kafka Streams producers, which have this suffix whatever `client.id` is configured. */
const streamsProducer = /-StreamThread-\d+-(?:\d+_\d+-)?producer$/

/** Whether the client is Kafka Streams and would shut down on this error. If so, send "producer fenced" instead. */
export const endsStreams = ({ session }: Exchange, errorCode: number): boolean =>
  errorCode === ErrorCode.TRANSACTION_ABORTABLE && streamsProducer.test(session.clientId ?? '')
