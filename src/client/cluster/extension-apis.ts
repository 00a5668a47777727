/**
 * Requests that Kafka does not have. ApiVersions does not tell of them, as some clients fail at keys that they do not know, and a broker that
 * does not know one ends the connection: as it does when it stops. So only then is it asked what it is.
 */
import { formatAddress, type HostPort } from '../../base/address.ts'
import { ErrorCode } from '../../base/domain/error-code.ts'
import { slotsLevel } from '../../base/domain/message-slots.ts'
import { pendingLevel } from '../../base/domain/pending-level.ts'
import { levelFeature } from '../../base/versions.ts'
import type { AnyApi, RequestToWrite, ResponseToRead } from '../../protocol/api.ts'
import { apiVersions } from '../../protocol/apis/api-versions.ts'
import { BrokerError } from '../errors/broker-error.ts'
import { Connection } from './connection.ts'
import { ConnectionError } from '../errors/connection-error.ts'

const versionsMsMax = 5000

/** What APIs of ours are for, and the feature level of the first brokers that have them. */
export interface OwnFeature {
  readonly name: string
  readonly level: number
}

const delayedMessages: OwnFeature = { name: 'delayed messages', level: pendingLevel }
export const orderedMessages: OwnFeature = { name: 'ordered messages', level: slotsLevel }

/** Asks by one of these APIs. @throws BrokerError  UNSUPPORTED_VERSION, if the broker does not know it */
export async function requestExtension<A extends AnyApi> (
  connection: Connection,
  api: A,
  request: RequestToWrite<A>,
  feature = delayedMessages
): Promise<ResponseToRead<A>> {
  try {
    return await connection.request(api, 0, request)
  } catch (error) {
    if (!(error instanceof ConnectionError && error.code === 'ENDED') || await mayKnow(connection.address, feature)) {
      throw error
    }
    throw new BrokerError(
      ErrorCode.UNSUPPORTED_VERSION,
      `${formatAddress(connection.address)} has no ${feature.name}: it is not RingMQ, or an earlier version`
    )
  }
}

/** Whether the broker there has the feature; true also for one that does not answer. */
async function mayKnow (address: HostPort, { level }: OwnFeature): Promise<boolean> {
  const connection = new Connection(address, { silenceMs: versionsMsMax })
  try {
    const { supportedFeatures } = await connection.request(apiVersions, 3, {
      clientSoftwareName: 'ringmq',
      clientSoftwareVersion: '1'
    })
    return supportedFeatures.some(({ name, maxVersion }) => name === levelFeature && maxVersion >= level)
  } catch {
    return true
  } finally {
    connection.close()
  }
}
