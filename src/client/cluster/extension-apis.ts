/**
 * Sends the requests that RingMQ adds to the Kafka protocol. ApiVersions does not list them, because some clients fail
 * on unknown API keys. A broker closes the connection when it gets an unknown request, but also when it shuts down. To
 * tell these cases apart, the client asks for the broker's feature level after the connection was closed.
 */
import { formatAddress } from '../../base/address.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import { levelFeature, levelFor } from '../../protocol/domain/versions.ts'
import type { AnyApi, RequestToWrite, ResponseToRead } from '../../protocol/api.ts'
import { apiVersions, ownSoftware } from '../../protocol/apis/api-versions.ts'
import { BrokerError } from '../errors/broker-error.ts'
import type { Connection } from './connection.ts'
import { ConnectionError } from '../errors/connection-error.ts'

/** A RingMQ feature, and the feature level that introduced its APIs. */
export interface OwnFeature {
  readonly name: string
  readonly level: number
}

const delayedMessages: OwnFeature = { name: 'delayed messages', level: levelFor.pending }
export const heldMessages: OwnFeature = { name: 'held messages', level: levelFor.schedules }
export const orderedMessages: OwnFeature = { name: 'ordered messages', level: levelFor.slots }

/** Sends an extension request. @throws BrokerError  UNSUPPORTED_VERSION if the broker does not know the API */
export async function requestExtension<A extends AnyApi> (
  connection: Connection,
  api: A,
  request: RequestToWrite<A>,
  feature = delayedMessages,
  canRepeat = true
): Promise<ResponseToRead<A>> {
  try {
    return await connection.request(api, 0, request, canRepeat)
  } catch (error) {
    if (!(error instanceof ConnectionError && error.code === 'ENDED') || await mayKnow(connection, feature)) {
      throw error
    }
    throw new BrokerError(
      ErrorCode.UNSUPPORTED_VERSION,
      `${formatAddress(connection.address)} has no ${feature.name}: it is not RingMQ, or an earlier version, ` +
        `below feature level ${feature.level}`
    )
  }
}

/** Reconnects to ask whether the broker supports the feature. An unreachable broker is assumed to support it. */
async function mayKnow (closed: Connection, { level }: OwnFeature): Promise<boolean> {
  const connection = closed.redial({ silenceMs: closed.probeMs })
  try {
    const { supportedFeatures } = await connection.request(apiVersions, 3, ownSoftware)
    return supportedFeatures.some(({ name, maxVersion }) => name === levelFeature && maxVersion >= level)
  } catch {
    return true
  } finally {
    connection.close()
  }
}
