/**
 * Amazon's client for one store. It keeps credentials without an expiry date for ever, even if their file changes.
 * A new client therefore looks for credentials after a refusal, and replaces the old one if they differ.
 */
import http from 'node:http'
import https from 'node:https'
import type * as S3 from '@aws-sdk/client-s3'
import { systemClock } from '../../base/clock.ts'
import { loadPackage } from '../../base/load-package.ts'
import { BackupError } from './backup-error.ts'
import type { S3Place } from './s3-place.ts'

/** Refusals within this time share one search for credentials, which may start a process or ask a service. */
export const renewalBackoff = { pauseMs: 1000 }

export class S3Client {
  current: S3.S3
  readonly hasUnusedProxy: boolean
  readonly #place: S3Place
  #search = { beganMs: -Infinity, ended: Promise.resolve() }

  constructor (place: S3Place, idleMs: number) {
    const agents = proxyAgents(idleMs)
    this.#place = place
    this.hasUnusedProxy = place.namesProxy && agents === undefined
    this.current = createClient(place, {
      requestHandler: { connectionTimeout: idleMs, socketTimeout: idleMs, ...agents }
    })
  }

  /** Returns whether {@link current} now has other credentials than the client that was refused. */
  async renew (refused: S3.S3): Promise<boolean> {
    const nowMs = systemClock.monotonicMs()
    const isDue = refused === this.current && nowMs - this.#search.beganMs >= renewalBackoff.pauseMs
    if (isDue && this.#place.credentials === undefined) this.#search = { beganMs: nowMs, ended: this.#replace(refused) }
    await this.#search.ended
    return refused !== this.current
  }

  async #replace (refused: S3.S3): Promise<void> {
    // The clients share their connections, so requests in flight go on, and only the last client needs closing.
    const { requestHandler, systemClockOffset } = refused.config
    const next = createClient(this.#place, { requestHandler, systemClockOffset })
    const [before, found] = [await keyOf(refused), await keyOf(next)]
    if (found !== undefined && found !== before && refused === this.current) this.current = next
  }
}

const keyOf = ({ config }: S3.S3): Promise<string | undefined> =>
  config.credentials().then(key => `${key.accessKeyId} ${key.secretAccessKey} ${key.sessionToken}`, () => undefined)

/** Without this option, the providers of credentials read each file only once in the life of a thread. */
const uncached = { ignoreCache: true }

function createClient (place: S3Place, connection: S3.S3ClientConfig): S3.S3 {
  const { S3: Client } = loadClient()
  const { endpoint, region, profile } = place
  const credentials = profile === undefined ? place.credentials : fromProfile(profile)
  const client = new Client({
    region,
    ...credentials === undefined ? uncached : { credentials },
    ...endpoint === undefined ? {} : { endpoint },
    forcePathStyle: place.isPathStyle,
    // Many servers reject the checksums that the client would add, so `put` chooses one.
    requestChecksumCalculation: 'WHEN_REQUIRED',
    responseChecksumValidation: 'WHEN_REQUIRED',
    // The mode `auto`, which the environment could select, asks the machine's metadata service.
    defaultsMode: 'standard',
    // The client's own retries do not cover a response whose body breaks off, so s3-store.ts retries instead.
    maxAttempts: 1,
    logger: { debug () {}, info () {}, warn () {}, error () {} },
    ...connection
  })
  // A gateway's sign-in page must pass neither for a stored object, nor for the content of a damaged one.
  client.middlewareStack.add((next, { commandName }) => async request => {
    const result = await next(request)
    const { statusCode, headers } = result.response as http.IncomingMessage
    const isPage = statusCode === 200 && headers.etag === undefined && /html/.test(headers['content-type'] ?? '')
    if (isPage && /^(Get|Put)Object/.test(commandName ?? '')) throw new Error('the response is a web page')
    return result
  }, { step: 'deserialize', priority: 'low' })
  return client
}

type Provider = NonNullable<S3.S3ClientConfig['credentials']>

/** With the client's own option `profile`, a mistyped name would send the machine's role to the store's endpoint. */
function fromProfile (profile: string): Provider {
  const { fromIni } = loadPackage<{ fromIni: (options: object) => Provider }>(
    '@aws-sdk/credential-provider-ini',
    ['@aws-sdk/client-s3', '@aws-sdk/credential-provider-node']
  )
  return fromIni({ profile, ...uncached })
}

/**
 * Returns agents with the proxy of Node's global agents, if those have one. Mere options would not do, because the
 * client then makes a plain agent for each large upload.
 */
function proxyAgents (idleMs: number): { httpAgent: http.Agent, httpsAgent: https.Agent } | undefined {
  // The types of Node.js 22.15 lack this option.
  const proxyOf = (agent: object) => (agent as { options?: { proxyEnv?: NodeJS.ProcessEnv } }).options?.proxyEnv
  const proxyEnv = proxyOf(https.globalAgent) ?? proxyOf(http.globalAgent)
  if (proxyEnv === undefined) return undefined
  const options = { proxyEnv, keepAlive: true, timeout: idleMs }
  return { httpAgent: new http.Agent(options), httpsAgent: new https.Agent(options) }
}

function loadClient (): typeof S3 {
  try {
    return loadPackage('@aws-sdk/client-s3')
  } catch (cause) {
    const remedy = 'run "npm install @aws-sdk/client-s3", with --global if ringmq is installed that way'
    throw new BackupError('usage', `an S3 store needs the package @aws-sdk/client-s3: ${remedy}`, { cause })
  }
}
