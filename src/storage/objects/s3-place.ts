/** Finds out from a URL `s3://BUCKET/PREFIX?OPTIONS` and the `AWS_*` variables where a store is, and how to sign in. */
import type { PutObjectRequest, ServerSideEncryption } from '@aws-sdk/client-s3'
import { printable } from '../../base/text/printable.ts'
import { valueWithoutSecrets } from '../../base/text/secrets.ts'
import { BackupError } from './backup-error.ts'

export type Environment = Readonly<Record<string, string | undefined>>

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
  /** The headers with which each write asks for encryption. */
  readonly encryption: Pick<PutObjectRequest, 'ServerSideEncryption' | 'SSEKMSKeyId'>
  /** If set, the credentials come only from this AWS profile. */
  readonly profile: string | undefined
  /** Without these or a profile, the S3 client searches its usual places, such as the machine's metadata service. */
  readonly credentials: { accessKeyId: string, secretAccessKey: string, sessionToken?: string } | undefined
}

const allowedOptions = new Map([
  ['credentials', { pattern: /^auto$/, allowed: 'auto' }],
  ['addressing', { pattern: /^(virtual|path)$/, allowed: 'virtual or path' }],
  ['endpoint', { pattern: /^https?:\/\/[\w.:/[\]-]+$/i, allowed: 'a URL without credentials' }],
  ['region', { pattern: /^[\w-]+$/, allowed: 'a name such as eu-west-1' }],
  ['profile', { pattern: /^[\w.@+:/-]+$/, allowed: 'the name of an AWS profile' }],
  ['encryption', { pattern: /^(AES256|aws:kms(:dsse)?)$/, allowed: 'AES256, aws:kms or aws:kms:dsse' }],
  ['kms_key', { pattern: /^[\w:/-]+$/, allowed: "a key's id, alias or ARN" }]
])

/** No error repeats the URL, because a user may have put a secret into it. */
export const invalid = (message: string): BackupError => new BackupError('usage', message)

export const isBucketUrl = (url: string): boolean => /^s3:\/\//i.test(url.trim())

/** @throws BackupError  if the URL is invalid, or the environment lacks the credentials */
export function placeOf (url: string, env: Environment): S3Place {
  const [path = ''] = url.slice('s3://'.length).split('?')
  const [bucket = '', ...folders] = path.split('/')
  if (bucket.includes('@') || (bucket.includes(':') && path.includes('@'))) {
    throw invalid("a store's URL must not contain credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY instead")
  }
  if (!/^[\w.-]+$/.test(bucket) || folders.some(folder => /^\.\.?$/.test(folder))) {
    throw invalid("an S3 store has the form s3://BUCKET/PREFIX; AWS_ENDPOINT_URL names a server other than Amazon's")
  }
  const options = optionsOf(url)
  const endpoint = options.get('endpoint') ?? endpointOf(env)
  if (endpoint !== undefined && !(/^https?:\/\/[^@]+$/i.test(endpoint) && URL.canParse(endpoint))) {
    throw invalid('AWS_ENDPOINT_URL must be a URL such as https://s3.example.net, without credentials')
  }
  return {
    bucket,
    prefix: folders.filter(folder => folder !== '').map(folder => `${folder}/`).join(''),
    endpoint,
    region: options.get('region') ?? variable(env, 'AWS_REGION') ?? variable(env, 'AWS_DEFAULT_REGION') ?? 'us-east-1',
    // Servers other than Amazon's rarely have a host name for each bucket.
    isPathStyle: endpoint === undefined ? options.has('addressing', 'path') : !options.has('addressing', 'virtual'),
    namesProxy: ['HTTPS_PROXY', 'https_proxy', 'HTTP_PROXY', 'http_proxy'].some(name => variable(env, name)),
    profile: options.get('profile') ?? undefined,
    credentials: options.has('credentials') || options.has('profile') ? undefined : credentialsOf(env),
    encryption: {
      ServerSideEncryption: (options.get('encryption') ?? undefined) as ServerSideEncryption | undefined,
      SSEKMSKeyId: options.get('kms_key') ?? undefined
    }
  }
}

/**
 * Checks a URL that comes from a backup or a broker. Only the user may choose which credentials go to which server.
 * @throws BackupError  if the URL names a profile, or another endpoint than the environment does
 */
export function checkRecordedUrl (url: string, env: Environment = process.env): void {
  if (!isBucketUrl(url)) return
  const options = optionsOf(url.trim())
  if (!options.has('profile') && options.getAll('endpoint').every(endpoint => endpoint === endpointOf(env))) return
  const shown = printable(valueWithoutSecrets(url))
  throw invalid(`${shown} has its own endpoint or profile, so it gets credentials only if you name it yourself`)
}

function optionsOf (url: string): URLSearchParams {
  const options = new URLSearchParams(url.split('?').slice(1).join('&'))
  for (const [name, value] of options) {
    const option = allowedOptions.get(name)
    if (option === undefined) {
      throw invalid(`the only options in an S3 store's URL are ${[...allowedOptions.keys()].join(', ')}`)
    }
    if (!option.pattern.test(value) || (name === 'endpoint' && !URL.canParse(value))) {
      throw invalid(`the option ${name} of an S3 store must be ${option.allowed}`)
    }
  }
  if (options.has('kms_key') && options.get('encryption')?.startsWith('aws:kms') !== true) {
    throw invalid('the option kms_key of an S3 store needs encryption=aws:kms')
  }
  return options
}

const endpointOf = (env: Environment): string | undefined =>
  variable(env, 'AWS_ENDPOINT_URL_S3') ?? variable(env, 'AWS_ENDPOINT_URL')

/** The S3 client's own search for credentials must be asked for, because it contacts the machine's metadata service. */
function credentialsOf (env: Environment): S3Place['credentials'] {
  const accessKeyId = variable(env, 'AWS_ACCESS_KEY_ID')
  const secretAccessKey = variable(env, 'AWS_SECRET_ACCESS_KEY')
  const sessionToken = variable(env, 'AWS_SESSION_TOKEN')
  if (accessKeyId === undefined || secretAccessKey === undefined) {
    throw invalid(
      'an S3 store needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY; to use an AWS profile or the role of a machine ' +
        "or pod instead, add ?credentials=auto to the store's URL"
    )
  }
  return { accessKeyId, secretAccessKey, ...sessionToken === undefined ? {} : { sessionToken } }
}

/** Trims the value, because one that comes from a file often ends with a line break. An empty value counts as unset. */
function variable (env: Environment, name: string): string | undefined {
  return env[name]?.trim() || undefined
}
