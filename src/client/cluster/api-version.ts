/** Negotiates the version of an API that some brokers lack. A broker closes the connection on an unknown request. */
import { levelFeature, newLevel } from '../../protocol/domain/versions.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import { needsUpgradeText } from '../../protocol/domain/refusal-texts.ts'
import type { AnyApi, ResponseToRead } from '../../protocol/api.ts'
import { apiVersions, ownSoftware } from '../../protocol/apis/api-versions.ts'
import { BrokerError } from '../errors/broker-error.ts'
import type { Connection } from './connection.ts'

/** Returns the newest version that both sides support, or undefined if the broker does not serve the API. */
export async function newestVersion (connection: Connection, api: AnyApi): Promise<number | undefined> {
  const { apiKeys } = await connection.request(apiVersions, 3, ownSoftware)
  const served = apiKeys.find(({ apiKey }) => apiKey === api.key)
  return served && Math.min(served.maxVersion, api.versions[1])
}

export async function isRingMQ (connection: Connection): Promise<boolean> {
  const { supportedFeatures } = await connection.request(apiVersions, 3, ownSoftware)
  return supportedFeatures.some(({ name }) => name === levelFeature)
}

/** Returns the error for a call that a broker of 0.7.0 cannot serve. */
export const needsUpgrade = (feature: string): BrokerError =>
  new BrokerError(ErrorCode.UNSUPPORTED_VERSION, needsUpgradeText(feature))

/** Throws if the broker would ignore the tagged fields of a new feature. */
export function requireNewBroker ({ supportedFeatures }: ResponseToRead<typeof apiVersions>, feature: string): void {
  if (!supportedFeatures.some(one => one.name === levelFeature && one.maxVersion >= newLevel)) {
    throw needsUpgrade(feature)
  }
}
