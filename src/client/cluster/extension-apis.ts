/**
 * Sends the requests that RingMQ adds to the Kafka protocol. ApiVersions does not list them, because some clients fail
 * on unknown API keys. A broker closes the connection when it gets an unknown request, but also when it shuts down. To
 * tell these cases apart, the client asks whether the broker is RingMQ after the connection was closed.
 */
import { formatAddress } from '../../base/address.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import type { AnyApi, RequestToWrite, ResponseToRead } from '../../protocol/api.ts'
import { BrokerError } from '../errors/broker-error.ts'
import { isRingMQ } from './api-version.ts'
import type { Connection } from './connection.ts'
import { ConnectionError } from '../errors/connection-error.ts'

/**
 * Sends an extension request in its newest version.
 * @param feature  completes the error "the broker has no …"
 * @throws BrokerError  UNSUPPORTED_VERSION if the broker is not RingMQ
 */
export async function requestExtension<A extends AnyApi> (
  connection: Connection,
  api: A,
  request: RequestToWrite<A>,
  feature = 'delayed messages',
  canRepeat = true
): Promise<ResponseToRead<A>> {
  try {
    return await connection.request(api, api.versions[1], request, canRepeat)
  } catch (error) {
    if (!(error instanceof ConnectionError && error.code === 'ENDED') || await mayBeRingMQ(connection)) throw error
    throw new BrokerError(
      ErrorCode.UNSUPPORTED_VERSION,
      `${formatAddress(connection.address)} has no ${feature}: it is not RingMQ`
    )
  }
}

/** Reconnects to ask. An unreachable broker is assumed to be RingMQ. */
async function mayBeRingMQ (closed: Connection): Promise<boolean> {
  const connection = closed.redial({ silenceMs: closed.probeMs })
  return await isRingMQ(connection).catch(() => true).finally(() => connection.close())
}
