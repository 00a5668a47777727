/** Writes and reads a store's objects with their checksums, so that a reader never uses one that has changed. */
import { constants } from 'node:buffer'
import { createHash } from 'node:crypto'
import { crc32c } from '../../base/encoding/crc32c.ts'
import { gunzipSync, gzipSync } from 'node:zlib'
import { BackupError } from './backup-error.ts'
import type { Store } from './store.ts'
import { unsafeNameIn } from './unsafe-names.ts'

/** An object that is written once. Its name has a random part, so no other content ever takes that name. */
export interface StoredObject {
  readonly name: string
  readonly bytes: number
  /** In hexadecimal. */
  readonly sha256: string
}

/** The newest version of the store's layout and of its JSON documents. */
const formatMax = 2

export function sha256Of (parts: ReadonlyArray<Uint8Array | string>): string {
  const hash = createHash('sha256')
  for (const part of parts) hash.update(part)
  return hash.digest('hex')
}

/** @param nextTurn  is awaited before each part is hashed, so that reads and writes go on during a long hash */
export async function putObject (
  store: Store,
  name: string,
  parts: readonly Uint8Array[],
  nextTurn?: () => Promise<void>
): Promise<StoredObject> {
  const hash = createHash('sha256')
  for (const part of parts) {
    await nextTurn?.()
    hash.update(part)
  }
  await store.put(name, parts)
  return { name, bytes: parts.reduce((sum, part) => sum + part.length, 0), sha256: hash.digest('hex') }
}

/** @throws BackupError  `damaged` if the object is missing or has changed */
export async function getObject (store: Store, { name, sha256 }: StoredObject): Promise<Uint8Array> {
  const bytes = await getPresent(store, name)
  if (sha256Of([bytes]) !== sha256) throw damaged(store, name)
  return bytes
}

/** Like {@link getObject}, with a cheaper check. @param spare  has the object's size, and may receive its bytes */
export async function getByCrc (store: Store, name: string, crc: number, spare: Uint8Array): Promise<Uint8Array> {
  const bytes = await getPresent(store, name, spare)
  if (bytes.length === spare.length && crc32c(bytes) === crc) return bytes
  throw damaged(store, name, 'its content does not match its CRC')
}

/** @throws BackupError  `damaged` if the object is missing */
export async function getPresent (store: Store, name: string, spare?: Uint8Array): Promise<Uint8Array> {
  const bytes = await store.get(name, undefined, spare)
  if (bytes === undefined) throw new BackupError('damaged', `${store.url}/${name} is missing`)
  return bytes
}

/** Stores a missing or damaged object again. @throws BackupError  `damaged` if it cannot be read back */
export async function replaceObject (store: Store, name: string, bytes: Uint8Array): Promise<void> {
  await store.put(name, [bytes], undefined, true)
  if (Buffer.compare(await getPresent(store, name), bytes) !== 0) throw damaged(store, name, 'the store has changed it')
}

export const sizeOf = (objects: ReadonlyArray<{ readonly bytes: number }>): number =>
  objects.reduce((sum, { bytes }) => sum + bytes, 0)

/**
 * Stores a value as JSON with its own checksum, for objects such as manifests whose hash no other object records.
 * It is compressed if the name ends with `.gz`.
 */
export async function putDocument (store: Store, name: string, content: object, format = 1): Promise<void> {
  const bytes = documentBytes(content, format)
  await store.put(name, [name.endsWith('.gz') ? gzipSync(bytes) : bytes])
}

export function documentBytes (content: object, format = 1): Uint8Array {
  const text = JSON.stringify(content)
  return Buffer.from(`{"format":${format},"sha256":"${sha256Of([text])}","content":${text}}\n`)
}

/**
 * Reads what {@link putDocument} has stored, or returns undefined if there is no such object. The checksum covers the
 * value and not its layout, so a document that an editor has reformatted is still valid.
 * @throws BackupError  `damaged`, or `rejected` if the document has a newer format
 */
export async function getDocument<Content> (store: Store, name: string): Promise<Content | undefined> {
  const bytes = await store.get(name)
  if (bytes === undefined) return undefined
  let document: { readonly format?: number, readonly sha256?: string, readonly content?: Content }
  try {
    const plain = name.endsWith('.gz') ? gunzipSync(bytes, { maxOutputLength: constants.MAX_STRING_LENGTH }) : bytes
    document = JSON.parse(new TextDecoder().decode(plain)) ?? {}
  } catch {
    throw damaged(store, name, 'it is not valid JSON')
  }
  if ((document.format ?? 0) > formatMax) {
    throw new BackupError(
      'rejected',
      `${store.url}/${name} was written by a newer version of RingMQ, in backup format ${document.format}; ` +
        `this version reads format ${formatMax}, so upgrade it`
    )
  }
  if (sha256Of([JSON.stringify(document.content ?? null)]) !== document.sha256) throw damaged(store, name)
  const problem = unsafeNameIn(document.content)
  if (problem !== undefined) throw damaged(store, name, problem)
  return document.content
}

export function damaged (store: Store, name: string, reason = 'its content does not match its SHA-256'): BackupError {
  return new BackupError('damaged', `${store.url}/${name} is damaged: ${reason}`)
}
