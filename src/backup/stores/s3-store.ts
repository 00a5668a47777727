/** A store in a bucket of Amazon S3, or of a server with the same API. */
import { createHash } from 'node:crypto'
import { Readable } from 'node:stream'
import type * as S3 from '@aws-sdk/client-s3'
import { type BackOff, backOffMs } from '../../base/back-off.ts'
import { loadPackage } from '../../base/load-package.ts'
import { cryptoRandom } from '../../base/prng.ts'
import { realDelay, realTimers } from '../../base/host/real-timers.ts'
import { BackupError, type BackupProblem } from '../backup-error.ts'
import { isForeign, type ListedObject, type Store } from './store.ts'

export interface S3Place {
  readonly bucket: string
  /** Empty, or a path that ends with a slash. */
  readonly prefix: string
  /** Undefined for Amazon's own. */
  readonly endpoint: string | undefined
  readonly region: string
  /** If undefined, the S3 client looks in profiles, web identities and the machine's metadata service. */
  readonly credentials: { accessKeyId: string, secretAccessKey: string, sessionToken?: string } | undefined
}

export interface S3Retries {
  readonly attemptsMax: number
  readonly backOff: BackOff
  /** An attempt fails once its connection has carried nothing for this long. */
  readonly idleMs: number
}

/** The pauses add up to about a minute and a half, which outlasts the restart of a server. */
const usualRetries: S3Retries = { attemptsMax: 14, backOff: { firstMs: 100, msMax: 15_000 }, idleMs: 30_000 }
/** A server that has never responded probably has a wrong address, which the user should learn soon. */
const firstAttemptsMax = 4
/** Ends an attempt whose connection is never idle, but too slow to finish. */
const attemptMsMax = 15 * 60_000
/** Errors with a status from 400 to 499 that a retry can overcome. The client corrects its clock after the last one. */
const passingErrors = new Set([
  'RequestTimeout',
  'BadDigest',
  'IncompleteBody',
  'OperationAborted',
  'RequestTimeTooSkewed'
])

type S3Error = Error & { readonly code?: string, readonly $metadata?: { readonly httpStatusCode?: number } }

export class S3Store implements Store {
  readonly url: string
  readonly #place: S3Place
  readonly #retries: S3Retries
  readonly #client: S3.S3
  readonly #closed = new AbortController()

  private constructor (place: S3Place, retries: S3Retries) {
    const { bucket, prefix, endpoint, region, credentials } = place
    this.url = `s3://${bucket}/${prefix}`.slice(0, -1)
    this.#place = place
    this.#retries = retries
    this.#client = new (loadClient().S3)({
      region,
      ...credentials === undefined ? {} : { credentials },
      // Other servers rarely have a host name for each bucket.
      ...endpoint === undefined ? {} : { endpoint, forcePathStyle: true },
      // Many servers reject the client's newer checksums, and all accept Content-MD5.
      requestChecksumCalculation: 'WHEN_REQUIRED',
      responseChecksumValidation: 'WHEN_REQUIRED',
      // The mode `auto`, which the environment could select, asks the machine's metadata service.
      defaultsMode: 'standard',
      // The client's own retries do not cover a response whose body breaks off, so `#request` retries instead.
      maxAttempts: 1,
      logger: { debug () {}, info () {}, warn () {}, error () {} },
      requestHandler: { connectionTimeout: retries.idleMs, socketTimeout: retries.idleMs }
    })
  }

  /** Makes one request, so that a wrong bucket or key is reported before any work begins. */
  static async open (place: S3Place, retries = usualRetries): Promise<S3Store> {
    const store = new S3Store(place, retries)
    const query = { Bucket: place.bucket, Prefix: place.prefix, MaxKeys: 1 }
    try {
      await store.#request(
        `open ${store.url}`,
        options => store.#client.listObjectsV2(query, options),
        firstAttemptsMax
      )
      return store
    } catch (error) {
      store.close()
      throw error
    }
  }

  async put (name: string, parts: readonly Uint8Array[]): Promise<void> {
    const headers = {
      ...this.#keyOf(name),
      ContentLength: parts.reduce((sum, part) => sum + part.length, 0),
      ContentMD5: parts.reduce((hash, part) => hash.update(part), createHash('md5')).digest('base64')
    }
    await this.#request(
      `write ${this.url}/${name}`,
      options => this.#client.putObject({ ...headers, Body: Readable.from(parts) }, options)
    )
  }

  async get (name: string): Promise<Uint8Array | undefined> {
    return await this.#request(`read ${this.url}/${name}`, async options => {
      const response = await orAbsent(this.#client.getObject(this.#keyOf(name), options))
      return await response?.Body!.transformToByteArray()
    })
  }

  async *list (folder: string): AsyncIterable<ListedObject> {
    const { bucket, prefix } = this.#place
    let token: string | undefined
    do {
      const query: S3.ListObjectsV2Request = { Bucket: bucket, Prefix: prefix + folder, ContinuationToken: token }
      const page = await this.#request(`list ${this.url}/${folder}`, async options => {
        const page = await this.#client.listObjectsV2(query, options)
        // A listing that wrongly looks empty or complete would let pruning remove chunks that backups need.
        if (page.IsTruncated !== false && !page.NextContinuationToken) throw new Error('the listing is incomplete')
        return page
      })
      for (const { Key, Size, LastModified } of page.Contents ?? []) {
        const name = Key!.slice(prefix.length)
        if (!isForeign(name)) yield { name, bytes: Size!, modifiedMs: LastModified!.getTime() }
      }
      token = page.IsTruncated === false ? undefined : page.NextContinuationToken
    } while (token !== undefined)
  }

  async remove (name: string): Promise<void> {
    await this.#request(
      `remove ${this.url}/${name}`,
      options => orAbsent(this.#client.deleteObject(this.#keyOf(name), options))
    )
  }

  close (): void {
    this.#closed.abort()
    this.#client.destroy()
  }

  #keyOf (name: string): { Bucket: string, Key: string } {
    return { Bucket: this.#place.bucket, Key: this.#place.prefix + name }
  }

  async #request<Result> (
    action: string,
    send: (options: { abortSignal: AbortSignal }) => Promise<Result>,
    attemptsMax = this.#retries.attemptsMax
  ): Promise<Result> {
    const { signal } = this.#closed
    for (let attempt = 1;; attempt++) {
      const deadline = new AbortController()
      const timer = realTimers.setTimeout(() => deadline.abort(), attemptMsMax)
      try {
        return await send({ abortSignal: AbortSignal.any([signal, deadline.signal]) })
      } catch (cause) {
        // A server that responds before it has read the whole body leaves the upload open.
        deadline.abort()
        const [problem, reason] = this.#explain(cause as S3Error)
        if (problem !== 'unreachable' || attempt >= attemptsMax || signal.aborted) {
          const attempts = attempt > 1 ? ` in ${attempt} attempts` : ''
          throw new BackupError(problem, `cannot ${action}${attempts}: ${reason}`, { cause })
        }
      } finally {
        realTimers.clearTimeout(timer)
      }
      const pauseMs = backOffMs(this.#retries.backOff, attempt, cryptoRandom)
      await realDelay(pauseMs, { signal: AbortSignal.any([signal]) }).catch(() => {})
    }
  }

  /** Only the problem `unreachable` is worth a retry. */
  #explain ({ name, message, code, $metadata }: S3Error): [BackupProblem, string] {
    const { bucket, region, endpoint = `Amazon S3 in ${region}` } = this.#place
    const status = $metadata?.httpStatusCode ?? 0
    const detail = message.split('\n')[0] || code
    if (name === 'NoSuchBucket') return ['notFound', `${endpoint} has no bucket "${bucket}"`]
    if (name === 'CredentialsProviderError') return ['denied', `no credentials were found (${detail})`]
    if (name === 'PermanentRedirect' || name === 'AuthorizationHeaderMalformed') {
      return ['usage', `the bucket is not in the region ${region}; set AWS_REGION (${detail})`]
    }
    if (/CERT|UNABLE_TO_VERIFY/.test(code ?? '')) {
      return [
        'denied',
        `the certificate of ${endpoint} is not trusted (${detail}); NODE_EXTRA_CA_CERTS can name its CA`
      ]
    }
    // Whatever its status, a response that broke off does not tell what the server meant.
    const isBroken = status < 300 || code === 'ECONNRESET' || name === 'TimeoutError'
    if (isBroken) return ['unreachable', `the request to ${endpoint} failed (${detail})`]
    const response = `${endpoint} responded with ${status} ${name} (${detail})`
    if (status >= 500 || status === 408 || status === 429 || passingErrors.has(name)) return ['unreachable', response]
    if (status !== 401 && status !== 403) return ['failed', response]
    return ['denied', `${response}; check the access key, its secret and its rights`]
  }
}

function loadClient (): typeof S3 {
  try {
    return loadPackage('@aws-sdk/client-s3')
  } catch (cause) {
    const remedy = 'run "npm install @aws-sdk/client-s3", with --global if ringmq is installed that way'
    throw new BackupError('usage', `an S3 store needs the package @aws-sdk/client-s3: ${remedy}`, { cause })
  }
}

async function orAbsent<Result> (request: Promise<Result>): Promise<Result | undefined> {
  return await request.catch((error: Error) => {
    if (error.name !== 'NoSuchKey') throw error
    return undefined
  })
}
