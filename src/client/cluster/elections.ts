/** Repeats a request for the active controller while the brokers elect a new one. */
import { isControllerRefusal } from '../../protocol/domain/refusal-texts.ts'
import { retrying } from '../deadlines.ts'
import { BrokerError, lacksController } from '../errors/broker-error.ts'
import { ConnectionError } from '../errors/connection-error.ts'
import type { RingMQError } from '../errors/error.ts'

interface Brokers {
  readonly timeoutMs: number
  readonly brokerCount: number
}

/**
 * Returns a test of whether an election explains the next failure of one call. A broker that dies explains one lost
 * response. More than one mean that no broker is left, or that the brokers do not know the request.
 */
export function electionFailures (cluster: Brokers): (error: unknown) => boolean {
  let losses = 0
  return error => lacksController(error) || (isLoss(error) && cluster.brokerCount > 1 && ++losses === 1)
}

const isLoss = (error: unknown): boolean =>
  error instanceof ConnectionError || (error instanceof BrokerError && error.code === 'REQUEST_TIMED_OUT')

/**
 * Repeats `attempt` until the timeout, and then throws its last error, which names a lost majority.
 * @param attempt  gets the error of an earlier attempt that may have taken effect, if there was one. It must then not
 *   report that its change had been made already.
 */
export async function outlastElection<T> (
  cluster: Brokers,
  attempt: (doubt: RingMQError | undefined) => Promise<T>
): Promise<T> {
  let doubt: RingMQError | undefined
  return await retrying(cluster.timeoutMs, async () =>
    await attempt(doubt).catch((error: RingMQError) => {
      if (!isControllerRefusal(error.message)) doubt ??= error
      throw error
    }), electionFailures(cluster))
}
