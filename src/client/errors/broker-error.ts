import { ErrorCode, errorName, isRetriable } from '../../base/domain/error-code.ts'
import { RingMQError, shown } from './error.ts'

/** A broker's refusal, by Kafka's name for it; the number where it has no name here. */
export class BrokerError extends RingMQError {
  override name = 'BrokerError'

  /** @param detail  what the broker says about it, if it does */
  constructor (errorCode: number, detail: string | null = null, canRetry: boolean = isRetriable(errorCode)) {
    const code = errorName(errorCode)
    super(code, detail ?? code.toLowerCase().replaceAll('_', ' '), { canRetry })
  }
}

/** A refusal that concerns one topic. Its message names the topic, unless the broker's text names it or a setting. */
export function topicError (topic: string, errorCode: number, detail: string | null = null): BrokerError {
  const { message } = new BrokerError(errorCode, detail)
  const isNamed = detail !== null &&
    (errorCode === ErrorCode.INVALID_CONFIG || detail.split(/[^\w.-]+/).includes(topic))
  return new BrokerError(errorCode, isNamed ? detail : `${message} (topic ${shown(topic)})`)
}

/** As {@link check}, for a response about one topic. */
export function checkTopic (topic: string, errorCode: number, detail: string | null = null): void {
  if (errorCode !== ErrorCode.NONE) throw topicError(topic, errorCode, detail)
}

/** @throws BrokerError unless the answer says that all is well */
export function check (errorCode: number, detail: string | null = null): void {
  if (errorCode !== ErrorCode.NONE) throw new BrokerError(errorCode, detail)
}
