/**
 * Lists the APIs and versions that the broker supports. A client sends this request first, before it knows any version.
 * The broker responds to an unknown version in version 0, with UNSUPPORTED_VERSION and the list of APIs.
 *
 * Version 3 adds the client's software to the request and features to the response; 4 lets a feature start at 0.
 *
 * Tags from 10000 on are RingMQ's own. Only RingMQ's SDK gets them, because not every client skips unknown tags.
 */
import { defineApi } from '../api.ts'
import { array, bool, int16, int32, int64, string } from '../schema.ts'

/** The request with which RingMQ's SDK introduces itself. */
export const ownSoftware = { clientSoftwareName: 'ringmq', clientSoftwareVersion: '1' } as const

export const apiVersions = defineApi({
  key: 18,
  name: 'apiVersions',
  versions: [0, 4],
  flexibleSince: 3,
  plainResponseHeader: true,
  request: {
    clientSoftwareName: string().since(3).or(''),
    clientSoftwareVersion: string().since(3).or('')
  },
  response: {
    errorCode: int16(),
    apiKeys: array({
      apiKey: int16(),
      minVersion: int16(),
      maxVersion: int16()
    }),
    throttleTimeMs: int32().since(1).or(0),
    supportedFeatures: array({
      name: string(),
      minVersion: int16(),
      maxVersion: int16()
    }).since(3).tagged(0),
    finalizedFeaturesEpoch: int64().since(3).or(-1).tagged(1),
    finalizedFeatures: array({
      name: string(),
      maxVersionLevel: int16(),
      minVersionLevel: int16()
    }).since(3).tagged(2),
    zkMigrationReady: bool().since(3).tagged(3),
    /** The broker's `max_request_bytes`, or 0 if it does not tell. */
    requestBytesMax: int32().since(3).or(0).tagged(10000),
    /** The broker's date, or 0 if it does not tell. */
    dateMs: int64().since(3).tagged(10001),
    /** Whether a test controls that date, with the manual clock or with fake timers. */
    hasTestClock: bool().since(3).tagged(10002)
  }
})
