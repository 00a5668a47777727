/** Negotiates the version of an API that some brokers lack. A broker closes the connection on an unknown request. */
import { levelFeature } from '../../protocol/domain/versions.ts'
import type { AnyApi } from '../../protocol/api.ts'
import { apiVersions, ownSoftware } from '../../protocol/apis/api-versions.ts'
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
