/** Opens the store that a user has named: a path, a `file://` URL or `s3://BUCKET/PREFIX`. */
import { resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expandHome } from '../config/home-path.ts'
import { BackupError } from './backup-error.ts'
import { FolderStore } from './folder-store.ts'
import { type S3Place, type S3Retries, S3Store } from './s3-store.ts'
import type { Store } from './store.ts'

type Environment = Readonly<Record<string, string | undefined>>

export interface StoreOptions {
  /** Whether a missing folder is made. A bucket must always exist. */
  readonly create?: boolean
  /** Holds the `AWS_*` variables; by default the process's environment. */
  readonly env?: Environment
  readonly retries?: S3Retries
  /** Aborts the opening of a bucket. */
  readonly signal?: AbortSignal
}

/** Any scheme before a slash, a known one without it, or a login. A single letter is a drive of Windows. */
const likeUrl = /^([a-z][a-z\d+.-]+:[/\\]|[\w.%+-]{2,}:.*@|(s3[an]?|gc?s|b2|r2|oss|cos|azure|arn|https?|s?ftp|file):)/i
const lacksColon = /^(s3|https?)\/\//i
const s3Options = ['credentials=auto', 'addressing=virtual', 'addressing=path']

/** No error repeats the URL, because a user may have put a secret into it. */
const invalid = (message: string): BackupError => new BackupError('usage', message)

export const isBucketUrl = (url: string): boolean => /^s3:\/\//i.test(url.trim())

/** @throws BackupError  if the URL is invalid, or the store cannot be used */
export async function openStore (url: string, options: StoreOptions = {}): Promise<Store> {
  const { create = false, env = process.env, retries, signal } = options
  const text = url.trim()
  if (isBucketUrl(text)) return await S3Store.open(placeOf(text.slice('s3://'.length), env), retries, signal)
  return await FolderStore.open(resolve(pathOf(text)), create)
}

/**
 * Returns the absolute path of a folder store, or undefined for a bucket, without touching either.
 * @throws BackupError  if the URL is invalid, or the environment lacks the credentials
 */
export function folderOfStore (url: string): string | undefined {
  const text = url.trim()
  if (!/^s3:\/\//i.test(text)) return resolve(pathOf(text))
  placeOf(text.slice('s3://'.length), process.env)
  return undefined
}

function pathOf (text: string): string {
  if (/^file:\//i.test(text)) {
    try {
      return fileURLToPath(text)
    } catch {
      throw invalid('a file URL needs an absolute path, as in file:///var/backups/ringmq')
    }
  }
  // A mistyped URL such as "s3:/bucket" must not become a local folder, where nobody would look for the backups.
  if (text === '' || likeUrl.test(text) || lacksColon.test(text)) {
    throw invalid(
      "a store is a folder's path or s3://BUCKET/PREFIX; AWS_ENDPOINT_URL names a server other than Amazon's"
    )
  }
  return expandHome(text)
}

function placeOf (text: string, env: Environment): S3Place {
  const [path = '', ...queries] = text.split('?')
  const options = queries.flatMap(query => query.split('&'))
  const [bucket = '', ...folders] = path.split('/')
  if (bucket.includes('@') || (bucket.includes(':') && path.includes('@'))) {
    throw invalid("a store's URL must not contain credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY instead")
  }
  if (!/^[\w.-]+$/.test(bucket) || folders.some(folder => /^\.\.?$/.test(folder))) {
    throw invalid("an S3 store has the form s3://BUCKET/PREFIX; AWS_ENDPOINT_URL names a server other than Amazon's")
  }
  if (!options.every(option => s3Options.includes(option))) {
    throw invalid(
      `the only options in an S3 store's URL are ${s3Options.join(', ')}; the AWS_* variables set everything else`
    )
  }
  const endpoint = variable(env, 'AWS_ENDPOINT_URL_S3') ?? variable(env, 'AWS_ENDPOINT_URL')
  if (endpoint !== undefined && !(/^https?:\/\/[^@]+$/i.test(endpoint) && URL.canParse(endpoint))) {
    throw invalid('AWS_ENDPOINT_URL must be a URL such as https://s3.example.net, without credentials')
  }
  return {
    bucket,
    prefix: folders.filter(folder => folder !== '').map(folder => `${folder}/`).join(''),
    endpoint,
    region: variable(env, 'AWS_REGION') ?? variable(env, 'AWS_DEFAULT_REGION') ?? 'us-east-1',
    // Servers other than Amazon's rarely have a host name for each bucket.
    isPathStyle: endpoint === undefined ? options.includes('addressing=path') : !options.includes('addressing=virtual'),
    namesProxy: ['HTTPS_PROXY', 'https_proxy', 'HTTP_PROXY', 'http_proxy'].some(name => variable(env, name)),
    credentials: options.includes('credentials=auto') ? undefined : credentialsOf(env)
  }
}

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
