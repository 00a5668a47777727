/** Writes and reads a store's objects with their checksums, so that a reader never uses one that has changed. */
import { constants } from 'node:buffer'
import { createHash } from 'node:crypto'
import { crc32c } from '../base/encoding/crc32c.ts'
import { gunzipSync, gzipSync } from 'node:zlib'
import { BackupError } from './backup-error.ts'
import { archivedChunks, type Manifest, type PartitionCopy, type StoredObject } from './manifest.ts'
import { dataFolder } from './names.ts'
import type { Store } from './stores/store.ts'
import { unsafeNameIn } from './unsafe-names.ts'

/** The newest version of the store's layout and of its JSON documents. */
const formatMax = 2

/** Only documents with archived history have format 2. It stops older versions, whose pruning would remove that. */
export const formatFor = (copies: ReadonlyArray<Pick<PartitionCopy, 'history'>>): number =>
  copies.some(({ history }) => history !== undefined) ? 2 : 1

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

async function getPresent (store: Store, name: string, spare?: Uint8Array): Promise<Uint8Array> {
  const bytes = await store.get(name, undefined, spare)
  if (bytes === undefined) throw new BackupError('damaged', `${store.url}/${name} is missing`)
  return bytes
}

export function objectsOf ({ metadata, partitions }: Manifest): StoredObject[] {
  return [metadata, ...partitions.flatMap(copy => [copy.state, ...copy.chunks, ...archivedChunks(copy)])]
}

export const sizeOf = (objects: ReadonlyArray<{ readonly bytes: number }>): number =>
  objects.reduce((sum, { bytes }) => sum + bytes, 0)

/** Returns the size of a backup, including the objects that it shares with others. */
export const bytesOf = (manifest: Manifest): number => sizeOf(objectsOf(manifest))

/**
 * Checks that the store lists every object of a backup with the right size. It downloads at most one.
 * @throws BackupError  `damaged`, or `ObjectArchived`
 */
export async function checkPresent (store: Store, manifest: Manifest, objects = objectsOf(manifest)): Promise<void> {
  const missing = new Map(objects.map(({ name, bytes }) => [name, bytes]))
  let archived: string | undefined
  for await (const { name, bytes, isArchived } of store.list(dataFolder(manifest.clusterId))) {
    const expected = missing.get(name) ?? bytes
    if (bytes !== expected) throw damaged(store, name, `it has ${bytes} bytes instead of ${expected}`)
    if (missing.delete(name) && isArchived === true) archived = name
  }
  // An object that has been brought back is still listed as archived, so only a read can tell.
  if (archived !== undefined) await store.get(archived)
  const [first] = missing.keys()
  if (first === undefined) return
  const others = missing.size > 1 ? `, and ${missing.size - 1} more of its objects` : ''
  throw new BackupError('damaged', `backup ${manifest.id} is incomplete: ${store.url}/${first} is missing${others}`)
}

/**
 * Stores a value as JSON with its own checksum, for objects such as manifests whose hash no other object records.
 * It is compressed if the name ends with `.gz`.
 */
export async function putDocument (store: Store, name: string, content: object, format = 1): Promise<void> {
  const text = JSON.stringify(content)
  const bytes = Buffer.from(`{"format":${format},"sha256":"${sha256Of([text])}","content":${text}}\n`)
  await store.put(name, [name.endsWith('.gz') ? gzipSync(bytes) : bytes])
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

function damaged (store: Store, name: string, reason = 'its content does not match its SHA-256'): BackupError {
  return new BackupError('damaged', `${store.url}/${name} is damaged: ${reason}`)
}
