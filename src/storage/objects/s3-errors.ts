/** Names the cause of a failed S3 request. Servers agree on few statuses, so the error's code is looked at first. */
import { valueWithoutSecrets } from '../../base/text/secrets.ts'
import { BackupError, type BackupProblem, ObjectArchived, ObjectLocked, StoreFull } from './backup-error.ts'

export interface S3Error extends Error {
  readonly code?: string
  /** The status with which a proxy has refused a tunnel. */
  readonly statusCode?: number
  readonly $metadata?: {
    readonly httpStatusCode?: number
    readonly clockSkewCorrected?: boolean
    readonly credentialsInvalidated?: boolean
  }
  readonly $response?: { readonly headers?: Readonly<Record<string, string>> }
}

interface Target {
  readonly bucket: string
  readonly region: string
  readonly endpoint: string | undefined
  /** Whether the environment names a proxy that Node.js does not use. */
  readonly hasUnusedProxy: boolean
  readonly credentials?: Readonly<Record<string, string>> | undefined
}

/** Errors with a status from 400 to 499 that a retry can overcome. The client corrects its clock after the last one. */
const passingErrors = new Set([
  'RequestTimeout',
  'BadDigest',
  'IncompleteBody',
  'OperationAborted',
  'ConditionalRequestConflict',
  'RequestTimeTooSkewed'
])
const regionErrors = new Set([
  'PermanentRedirect',
  'TemporaryRedirect',
  'AuthorizationHeaderMalformed',
  'IllegalLocationConstraintException'
])
const tokenErrors = new Set(['ExpiredToken', 'InvalidToken', 'TokenRefreshRequired'])
/** The responses of Alibaba OSS and Tencent COS to a bucket's name in the path. */
const addressingErrors = new Set(['SecondLevelDomainForbidden', 'PathStyleDomainForbidden'])
const lockCodes = /Retention|ObjectLocked|Immutable|UnderActiveHold/
/** Some servers have no code for a lock. The spaces keep these phrases from matching the name of a bucket or role. */
const lockPhrases = /object lock|WORM protected|retention (policy|period)|under retention/i

export const statusOf = (error: S3Error): number => error.$metadata?.httpStatusCode ?? error.statusCode ?? 0

/** A server may quote the request's key or token. A very short value would also match parts of ordinary words. */
const withoutCredentials = (text: string, { credentials = {} }: Target): string =>
  Object.values(credentials).reduce((text, value) => value.length < 8 ? text : text.replaceAll(value, '***'), text)

/**
 * Only a result with the problem `unreachable` is worth a retry.
 * @param action  completes "cannot …"
 */
export function explainS3Error (cause: S3Error, action: string, target: Target): BackupError {
  const { name, message, code = '', $metadata, $response } = cause
  const { bucket, region } = target
  const endpoint = valueWithoutSecrets(target.endpoint ?? `Amazon S3 in ${region}`)
  const [status, detail] = [statusOf(cause), withoutCredentials(message.split('\n')[0]!, target) || code]
  const because = (reason: string) => [`cannot ${action}: ${reason}`, { cause }] as const
  const failure = (problem: BackupProblem, reason: string) => new BackupError(problem, ...because(reason))

  if (name === 'NoSuchBucket') return failure('notFound', `${endpoint} has no bucket "${bucket}"`)
  if (name === 'CredentialsProviderError') return failure('denied', `no credentials were found (${detail})`)
  if (name === 'EndpointError') return failure('usage', `the S3 client rejects its settings (${detail})`)
  if (name === 'InvalidObjectState') {
    return new ObjectArchived(...because("it is archived; bring it back with your provider's tools"))
  }
  if (regionErrors.has(name)) {
    const actual = $response?.headers?.['x-amz-bucket-region']
    const remedy = actual === undefined ? 'set AWS_REGION' : `set AWS_REGION to ${actual}`
    return failure('usage', `the bucket is not in the region ${region}; ${remedy}, or use ?region= (${detail})`)
  }
  if (addressingErrors.has(name)) {
    return failure('usage', `${endpoint} needs the bucket in the host name; add ?addressing=virtual to the store's URL`)
  }
  if (/CERT|UNABLE_TO_VERIFY/.test(code)) {
    const remedy = code === 'ERR_TLS_CERT_ALTNAME_INVALID' || code === 'CERT_HAS_EXPIRED'
      ? ''
      : '; NODE_EXTRA_CA_CERTS can name its CA'
    return failure('denied', `the certificate of ${endpoint} is not trusted (${detail})${remedy}`)
  }
  if (status === 407 || (code === 'ERR_PROXY_TUNNEL' && status > 0)) {
    // The detail is left out, because it can hold the proxy's URL with its password.
    const reason = `the proxy responded with ${status} to a request for ${endpoint}`
    return failure(status >= 500 ? 'unreachable' : 'denied', reason)
  }
  // Whatever its status, a response that broke off does not tell what the server meant.
  if (status < 300 || code === 'ECONNRESET' || name === 'TimeoutError') {
    const hint = target.hasUnusedProxy ? '; a proxy is used only if Node.js follows NODE_USE_ENV_PROXY=1' : ''
    return failure('unreachable', `the request to ${endpoint} failed (${detail})${hint}`)
  }

  const response = `${endpoint} responded with ${status} ${name} (${detail})`
  const isPassing = status >= 500 ? status !== 501 && status !== 507 : status === 408 || status === 429
  // The client has corrected its clock, or will fetch new credentials.
  const isRemedied = $metadata?.clockSkewCorrected === true || $metadata?.credentialsInvalidated === true
  if (isPassing || isRemedied || passingErrors.has(name)) return failure('unreachable', response)
  if (status === 507 || name.endsWith('QuotaExceeded')) {
    return new StoreFull(...because(`the bucket is full: ${response}`))
  }
  if (lockCodes.test(name) || lockPhrases.test(message)) {
    return new ObjectLocked(...because(`it is locked: ${response}`))
  }
  if (status === 412) return failure('rejected', 'it exists already')
  if (tokenErrors.has(name)) return failure('denied', `${response}; renew the session token`)
  if (status !== 401 && status !== 403) return failure('failed', response)
  return failure('denied', `${response}; check the access key, its secret and its rights`)
}
