/** Opens the store that a user has named: a path, a `file://` URL or `s3://BUCKET/PREFIX`. */
import { resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expandHome } from '../../config/home-path.ts'
import { FolderStore } from './folder-store.ts'
import { type Environment, invalid, isBucketUrl, placeOf } from './s3-place.ts'
import { type S3Retries, S3Store } from './s3-store.ts'
import type { Store } from './store.ts'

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

export { isBucketUrl }

/** @throws BackupError  if the URL is invalid, or the store cannot be used */
export async function openStore (url: string, options: StoreOptions = {}): Promise<Store> {
  const { create = false, env = process.env, retries, signal } = options
  const text = url.trim()
  if (isBucketUrl(text)) return await S3Store.open(placeOf(text, env), retries, signal)
  return await FolderStore.open(resolve(pathOf(text)), create)
}

/**
 * Returns the absolute path of a folder store, or undefined for a bucket, without touching either.
 * @throws BackupError  if the URL is invalid, or the environment lacks the credentials
 */
export function folderOfStore (url: string): string | undefined {
  const text = url.trim()
  if (!/^s3:\/\//i.test(text)) return resolve(pathOf(text))
  placeOf(text, process.env)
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
