import { ErrorCode, errorName, isRetriable } from '../../base/domain/error-code.ts'
import { RingMQError, shown } from './error.ts'

/** The errors that persist while a cluster has no majority. */
const outages = new Set(['NOT_LEADER_OR_FOLLOWER', 'LEADER_NOT_AVAILABLE', 'COORDINATOR_NOT_AVAILABLE'])

/** An error that a broker returned. Its code is Kafka's name for the error, or the number if the name is unknown. */
export class BrokerError extends RingMQError {
  override name = 'BrokerError'

  /** @param detail  the broker's error message, if any */
  constructor (errorCode: number, detail: string | null = null, canRetry: boolean = isRetriable(errorCode)) {
    const code = errorName(errorCode)
    const hint = outages.has(code) ? '; the leader or a majority of the brokers may be down' : ''
    super(code, detail ?? code.toLowerCase().replaceAll('_', ' ') + hint, { canRetry })
  }
}

/**
 * Creates an error about one topic. It adds the topic's name, unless the broker's message already names the topic or a
 * setting.
 */
export function topicError (topic: string, errorCode: number, detail: string | null = null): BrokerError {
  const { message } = new BrokerError(errorCode, detail)
  const isNamed = detail !== null &&
    (errorCode === ErrorCode.INVALID_CONFIG || detail.split(/[^\w.-]+/).includes(topic))
  return new BrokerError(errorCode, isNamed ? detail : `${message} (topic ${shown(topic)})`)
}

/** Like {@link check}, for a response about one topic. */
export function checkTopic (topic: string, errorCode: number, detail: string | null = null): void {
  if (errorCode !== ErrorCode.NONE) throw topicError(topic, errorCode, detail)
}

/** @throws BrokerError  unless the error code is NONE */
export function check (errorCode: number, detail: string | null = null): void {
  if (errorCode !== ErrorCode.NONE) throw new BrokerError(errorCode, detail)
}
