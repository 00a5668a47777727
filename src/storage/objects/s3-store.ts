/**
 * A store in a bucket of Amazon S3, or of a server with the same API.
 *
 * No object may be replaced, so writes carry `If-None-Match: *` if the server supports it. A retry that is refused
 * succeeds if the object has the same content. Without that condition, a retry can write the same bytes again, unless
 * the bucket is locked.
 */
import { createHash } from 'node:crypto'
import { Readable } from 'node:stream'
import type * as S3 from '@aws-sdk/client-s3'
import { type BackOff, backOffMs } from '../../base/back-off.ts'
import { cryptoRandom } from '../../base/prng.ts'
import { realDelay, realTimers } from '../../base/host/real-timers.ts'
import { type BackupError, ObjectLocked } from './backup-error.ts'
import { S3Client } from './s3-client.ts'
import { explainS3Error, type S3Error, statusOf } from './s3-errors.ts'
import type { S3Place } from './s3-place.ts'
import { checkName, isForeign, type ListedObject, type NameSpan, type Store } from './store.ts'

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
  readonly #client: S3Client
  readonly #closed = new AbortController()
  /** False once the server has shown that it takes a write only without `If-None-Match`. */
  #takesConditions = true

  private constructor (place: S3Place, retries: S3Retries) {
    const { bucket, prefix } = place
    this.url = `s3://${bucket}/${prefix}`.slice(0, -1)
    this.#place = place
    this.#retries = retries
    this.#client = new S3Client(place, retries.idleMs)
  }

  /** Makes one request, so that a wrong bucket or key is reported before any work begins. */
  static async open (place: S3Place, retries = usualRetries, signal?: AbortSignal): Promise<S3Store> {
    const store = new S3Store(place, retries)
    const query = { Bucket: place.bucket, Prefix: place.prefix, MaxKeys: 1 }
    try {
      await store.#request(
        `open ${store.url}`,
        options => store.#client.current.listObjectsV2(query, options),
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

  async get (name: string, signal?: AbortSignal, spare?: Uint8Array): Promise<Uint8Array | undefined> {
    checkName(this, name)
    return await this.#read(name, signal, undefined, spare)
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
        const page = await this.#client.current.listObjectsV2(query, options)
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
      options => orAbsent(this.#client.current.deleteObject(this.#keyOf(name), options)),
      signal
    )
  }

  close (): void {
    this.#closed.abort()
    this.#client.current.destroy()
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
      ...this.#place.encryption,
      ...isConditional ? { IfNoneMatch: '*' } : {},
      ContentLength: parts.reduce((sum, part) => sum + part.length, 0),
      // Only Amazon's directory buckets refuse Content-MD5.
      ...this.#place.bucket.endsWith(directoryBucketSuffix)
        ? { ChecksumSHA256: digestOf('sha256', parts) }
        : { ContentMD5: digestOf('md5', parts) }
    }
    await this.#request(
      `write ${this.url}/${name}`,
      options => this.#client.current.putObject({ ...headers, Body: Readable.from(parts) }, options),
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

  async #read (
    name: string,
    signal?: AbortSignal,
    attemptsMax?: number,
    spare?: Uint8Array
  ): Promise<Uint8Array | undefined> {
    return await this.#request(
      `read ${this.url}/${name}`,
      async options => {
        const response = await orAbsent(this.#client.current.getObject(this.#keyOf(name), options))
        const fits = spare !== undefined && response?.ContentLength === spare.length
        return await (fits ? readInto(spare, response!.Body as Readable) : response?.Body!.transformToByteArray())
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
    for (let attempt = 1, isRenewed = false;; attempt++) {
      const client = this.#client.current
      const deadline = new AbortController()
      const timer = realTimers.setTimeout(() => deadline.abort(), attemptMsMax)
      try {
        return await send({ abortSignal: AbortSignal.any([signal, deadline.signal]) })
      } catch (cause) {
        // A server that responds before it has read the whole body leaves the upload open.
        deadline.abort()
        const target = { ...this.#place, hasUnusedProxy: this.#client.hasUnusedProxy }
        const error = explainS3Error(
          cause as S3Error,
          attempt > 1 ? `${action} in ${attempt} attempts` : action,
          target
        )
        const isRefused = error.problem === 'denied' && !(error instanceof ObjectLocked)
        if (isRefused && !isRenewed && await this.#client.renew(client)) isRenewed = true
        else if (error.problem !== 'unreachable' || attempt >= attemptsMax || signal.aborted) throw error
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

/** Collecting a large body and then joining its pieces would need its memory twice more. */
async function readInto (spare: Uint8Array, body: AsyncIterable<Uint8Array>): Promise<Uint8Array> {
  let at = 0
  for await (const piece of body) {
    spare.set(piece, at)
    at += piece.length
  }
  if (at < spare.length) throw new Error('the response is incomplete')
  return spare
}

async function orAbsent<Result> (request: Promise<Result>): Promise<Result | undefined> {
  return await request.catch((error: Error) => {
    if (error.name !== 'NoSuchKey') throw error
    return undefined
  })
}
