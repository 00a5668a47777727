/**
 * A store in a bucket of Amazon S3, or of a server with the same API.
 *
 * No object may be replaced, so writes carry `If-None-Match: *` if the server supports it. A retry that is refused
 * succeeds if the object has the same content. Without that condition, a retry can write the same bytes again, unless
 * the bucket is locked.
 */
import { createHash } from 'node:crypto'
import http from 'node:http'
import https from 'node:https'
import { Readable } from 'node:stream'
import type * as S3 from '@aws-sdk/client-s3'
import { type BackOff, backOffMs } from '../base/back-off.ts'
import { loadPackage } from '../base/load-package.ts'
import { cryptoRandom } from '../base/prng.ts'
import { realDelay, realTimers } from '../base/host/real-timers.ts'
import { BackupError } from './backup-error.ts'
import { explainS3Error, type S3Error, statusOf } from './s3-errors.ts'
import { checkName, isForeign, type ListedObject, type NameSpan, type Store } from './store.ts'

export interface S3Place {
  readonly bucket: string
  /** Empty, or a path that ends with a slash. */
  readonly prefix: string
  /** Undefined for Amazon's own. */
  readonly endpoint: string | undefined
  readonly region: string
  /** Whether requests have the bucket's name in their path, and not in their host name. */
  readonly isPathStyle: boolean
  /** Whether the environment has a variable such as `HTTPS_PROXY`. */
  readonly namesProxy: boolean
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
/** Amazon's `GLACIER_IR` and Google's `ARCHIVE` are not among these, because they can be read at any time. */
const archiveClasses = new Set<string | undefined>(['GLACIER', 'DEEP_ARCHIVE'])
const directoryBucketSuffix = '--x-s3'

export class S3Store implements Store {
  readonly url: string
  readonly #place: S3Place
  readonly #retries: S3Retries
  readonly #client: S3.S3
  readonly #closed = new AbortController()
  readonly #hasUnusedProxy: boolean
  /** False once the server has shown that it takes a write only without `If-None-Match`. */
  #takesConditions = true

  private constructor (place: S3Place, retries: S3Retries) {
    const { bucket, prefix, endpoint, region, credentials } = place
    this.url = `s3://${bucket}/${prefix}`.slice(0, -1)
    this.#place = place
    this.#retries = retries
    const agents = proxyAgents(retries.idleMs)
    this.#hasUnusedProxy = place.namesProxy && agents === undefined
    this.#client = new (loadClient().S3)({
      region,
      ...credentials === undefined ? {} : { credentials },
      ...endpoint === undefined ? {} : { endpoint },
      forcePathStyle: place.isPathStyle,
      // Many servers reject the checksums that the client would add, so `put` chooses one.
      requestChecksumCalculation: 'WHEN_REQUIRED',
      responseChecksumValidation: 'WHEN_REQUIRED',
      // The mode `auto`, which the environment could select, asks the machine's metadata service.
      defaultsMode: 'standard',
      // The client's own retries do not cover a response whose body breaks off, so `#request` retries instead.
      maxAttempts: 1,
      logger: { debug () {}, info () {}, warn () {}, error () {} },
      requestHandler: { connectionTimeout: retries.idleMs, socketTimeout: retries.idleMs, ...agents }
    })
    // A gateway's sign-in page must pass neither for a stored object, nor for the content of a damaged one.
    this.#client.middlewareStack.add((next, { commandName }) => async request => {
      const result = await next(request)
      const { statusCode, headers } = result.response as http.IncomingMessage
      const isPage = statusCode === 200 && headers.etag === undefined && /html/.test(headers['content-type'] ?? '')
      if (isPage && /^(Get|Put)Object/.test(commandName ?? '')) throw new Error('the response is a web page')
      return result
    }, { step: 'deserialize', priority: 'low' })
  }

  /** Makes one request, so that a wrong bucket or key is reported before any work begins. */
  static async open (place: S3Place, retries = usualRetries, signal?: AbortSignal): Promise<S3Store> {
    const store = new S3Store(place, retries)
    const query = { Bucket: place.bucket, Prefix: place.prefix, MaxKeys: 1 }
    try {
      await store.#request(
        `open ${store.url}`,
        options => store.#client.listObjectsV2(query, options),
        signal,
        firstAttemptsMax
      )
      return store
    } catch (error) {
      store.close()
      throw error
    }
  }

  async put (name: string, parts: readonly Uint8Array[], signal?: AbortSignal, replaces = false): Promise<void> {
    checkName(this, name)
    await this.#write(name, parts, this.#takesConditions && !replaces, signal).catch(async (error: BackupError) => {
      // An attempt whose response was lost may have stored the object, so that the server has refused the next one.
      const stored = await this.#read(name, signal, error.problem === 'unreachable' ? 1 : undefined)
        .catch(() => undefined)
      if (stored === undefined || digestOf('sha256', [stored]) !== digestOf('sha256', parts)) throw error
    })
  }

  async get (name: string, signal?: AbortSignal): Promise<Uint8Array | undefined> {
    checkName(this, name)
    return await this.#read(name, signal)
  }

  async *list (folder: string, signal?: AbortSignal, span?: NameSpan): AsyncIterable<ListedObject> {
    checkName(this, folder)
    const { bucket, prefix } = this.#place
    // Amazon's directory buckets list in no order.
    if (bucket.endsWith(directoryBucketSuffix)) span = undefined
    let token: string | undefined
    do {
      const query: S3.ListObjectsV2Request = { Bucket: bucket, Prefix: prefix + folder, ContinuationToken: token }
      if (span !== undefined && token === undefined) query.StartAfter = prefix + span.after
      const page = await this.#request(`list ${this.url}/${folder}`, async options => {
        const page = await this.#client.listObjectsV2(query, options)
        // A listing that wrongly looks empty or complete would let pruning remove chunks that backups need.
        const advances = Boolean(page.NextContinuationToken) && page.NextContinuationToken !== token
        if (page.IsTruncated !== false && !advances) throw new Error('the listing is incomplete')
        return page
      }, signal)
      for (const { Key, Size, LastModified, StorageClass } of page.Contents ?? []) {
        const name = Key!.slice(prefix.length)
        if (span !== undefined && name >= span.before) return
        if (isForeign(name)) continue
        yield { name, bytes: Size!, modifiedMs: LastModified!.getTime(), isArchived: archiveClasses.has(StorageClass) }
      }
      token = page.IsTruncated === false ? undefined : page.NextContinuationToken
    } while (token !== undefined)
  }

  async remove (name: string, signal?: AbortSignal): Promise<void> {
    checkName(this, name)
    await this.#request(
      `remove ${this.url}/${name}`,
      options => orAbsent(this.#client.deleteObject(this.#keyOf(name), options)),
      signal
    )
  }

  close (): void {
    this.#closed.abort()
    this.#client.destroy()
  }

  #keyOf (name: string): { Bucket: string, Key: string } {
    return { Bucket: this.#place.bucket, Key: this.#place.prefix + name }
  }

  async #write (
    name: string,
    parts: readonly Uint8Array[],
    isConditional: boolean,
    signal?: AbortSignal
  ): Promise<void> {
    const headers = {
      ...this.#keyOf(name),
      ...isConditional ? { IfNoneMatch: '*' } : {},
      ContentLength: parts.reduce((sum, part) => sum + part.length, 0),
      // Only Amazon's directory buckets refuse Content-MD5.
      ...this.#place.bucket.endsWith(directoryBucketSuffix)
        ? { ChecksumSHA256: digestOf('sha256', parts) }
        : { ContentMD5: digestOf('md5', parts) }
    }
    await this.#request(
      `write ${this.url}/${name}`,
      options => this.#client.putObject({ ...headers, Body: Readable.from(parts) }, options),
      signal
    ).catch(async (error: BackupError) => {
      // Servers that lack conditional writes say so with various codes.
      if (!isConditional || error.problem !== 'failed' || ![400, 501].includes(statusOf(error.cause as S3Error))) {
        throw error
      }
      await this.#write(name, parts, false, signal)
      this.#takesConditions = false
    })
  }

  async #read (name: string, signal?: AbortSignal, attemptsMax?: number): Promise<Uint8Array | undefined> {
    return await this.#request(
      `read ${this.url}/${name}`,
      async options => {
        const response = await orAbsent(this.#client.getObject(this.#keyOf(name), options))
        return await response?.Body!.transformToByteArray()
      },
      signal,
      attemptsMax
    )
  }

  async #request<Result> (
    action: string,
    send: (options: { abortSignal: AbortSignal }) => Promise<Result>,
    given: AbortSignal | undefined,
    attemptsMax = this.#retries.attemptsMax
  ): Promise<Result> {
    const signal = AbortSignal.any([this.#closed.signal, ...given === undefined ? [] : [given]])
    for (let attempt = 1;; attempt++) {
      const deadline = new AbortController()
      const timer = realTimers.setTimeout(() => deadline.abort(), attemptMsMax)
      try {
        return await send({ abortSignal: AbortSignal.any([signal, deadline.signal]) })
      } catch (cause) {
        // A server that responds before it has read the whole body leaves the upload open.
        deadline.abort()
        const target = { ...this.#place, hasUnusedProxy: this.#hasUnusedProxy }
        const error = explainS3Error(
          cause as S3Error,
          attempt > 1 ? `${action} in ${attempt} attempts` : action,
          target
        )
        if (error.problem !== 'unreachable' || attempt >= attemptsMax || signal.aborted) throw error
      } finally {
        realTimers.clearTimeout(timer)
      }
      const pauseMs = backOffMs(this.#retries.backOff, attempt, cryptoRandom)
      await realDelay(pauseMs, { signal }).catch(() => {})
    }
  }
}

const digestOf = (algorithm: string, parts: readonly Uint8Array[]): string =>
  parts.reduce((hash, part) => hash.update(part), createHash(algorithm)).digest('base64')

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

async function orAbsent<Result> (request: Promise<Result>): Promise<Result | undefined> {
  return await request.catch((error: Error) => {
    if (error.name !== 'NoSuchKey') throw error
    return undefined
  })
}
