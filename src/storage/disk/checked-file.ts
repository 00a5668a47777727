/**
 * Small files that are replaced atomically. After any crash a file has either its old or its new content, and a
 * checksum detects damage.
 *
 * ```
 * 0 magic 'RMQf' | 4 format version u32 | 8 length u32 | 12 crc32c of the content u32 | 16 content
 * ```
 */
import { crc32c } from '../../base/encoding/crc32c.ts'
import { briefly, type Disk, type DiskFile, ignoreMissing, withFile } from './disk.ts'
import { dirname } from 'node:path'

const magic = 0x524d5166
export const headerBytes = 16

/** A promise version of `DiskFile.read`, not for hot paths. Node's errors lack the file's path, so this adds it. */
export function readAt (file: DiskFile, into: Uint8Array, position: number): Promise<number> {
  return new Promise((resolve, reject) => {
    file.read(
      into,
      position,
      (error, bytes) => error === undefined ? resolve(bytes) : reject(Object.assign(error, { path: file.path }))
    )
  })
}

/** `DiskFile.write` as a promise. */
export function writeAt (file: DiskFile, parts: readonly Uint8Array[], position: number, sync: boolean): Promise<void> {
  return new Promise((resolve, reject) => {
    file.write(parts, position, sync, error => error === undefined ? resolve() : reject(error))
  })
}

export function syncFile (file: DiskFile): Promise<void> {
  return new Promise((resolve, reject) => {
    file.sync(error => error === undefined ? resolve() : reject(Object.assign(error, { syscall: 'fdatasync' })))
  })
}

/** Whether the error comes from {@link syncFile}. */
export function isFailedSync (error: unknown): boolean {
  return (error as NodeJS.ErrnoException).syscall === 'fdatasync'
}

/** Whether the kernel has failed to read a block. */
export function isFailedRead (error: unknown): boolean {
  const { syscall, code } = error as NodeJS.ErrnoException
  return syscall === 'read' && code === 'EIO'
}

/**
 * Returns a file's bytes, or undefined if it is missing. It tries to read `bytesMin` bytes even if the reported size is
 * smaller.
 */
export async function readWhole (disk: Disk, path: string, bytesMin = 0): Promise<Uint8Array<ArrayBuffer> | undefined> {
  const file = await disk.open(path, 'read', briefly).catch(ignoreMissing)
  if (file === undefined) return undefined
  return await withFile(file, async () => {
    const bytes = new Uint8Array(Math.max(bytesMin, (await file.stat()).size))
    return bytes.subarray(0, await readAt(file, bytes, 0))
  })
}

/**
 * Writes and syncs a file that does not exist yet. A crash may leave any part of it, and its name is durable only once
 * the folder is synced.
 */
export async function createWhole (disk: Disk, path: string, parts: readonly Uint8Array[]): Promise<void> {
  const file = await disk.open(path, 'write', { ...briefly, isSynced: true })
  try {
    await writeAt(file, parts, 0, true)
  } catch (error) {
    // Remove the partly written file, because on a full disk it would use up the last free space.
    await disk.remove(path).catch(() => {})
    throw error
  } finally {
    await file.close()
  }
}

/**
 * Replaces a file atomically: writes and syncs a temporary file, renames it over `path`, and syncs the folder.
 * A path may have only one writer at a time.
 */
export async function replaceWhole (disk: Disk, path: string, parts: readonly Uint8Array[]): Promise<void> {
  const fresh = `${path}.new`
  await disk.remove(fresh)
  await createWhole(disk, fresh, parts)
  await disk.rename(fresh, path)
  await disk.syncFolder(dirname(path))
}

/** Durably replaces a file with `content`, behind a header that has its checksum and its format `version`. */
export async function writeChecked (disk: Disk, path: string, version: number, content: Uint8Array): Promise<void> {
  await replaceWhole(disk, path, checkedParts(version, content))
}

/** Returns the bytes of a file for {@link readChecked}. */
export function checkedParts (version: number, content: Uint8Array): Uint8Array[] {
  const header = new Uint8Array(headerBytes)
  const view = new DataView(header.buffer)
  view.setUint32(0, magic)
  view.setUint32(4, version)
  view.setUint32(8, content.length)
  view.setUint32(12, crc32c(content))
  return content.length === 0 ? [header] : [header, content]
}

/** Reads a file from {@link writeChecked}. Returns undefined if it is missing, damaged or above `versionMax`. */
export async function readChecked (
  disk: Disk,
  path: string,
  versionMax: number
): Promise<Uint8Array<ArrayBuffer> | undefined> {
  const bytes = await readWhole(disk, path)
  return bytes && checkedContent(bytes, versionMax)
}

/** Like {@link readChecked}, for bytes that begin with the result of {@link checkedParts}. */
export function checkedContent (
  bytes: Uint8Array<ArrayBuffer>,
  versionMax: number
): Uint8Array<ArrayBuffer> | undefined {
  if (bytes.length < headerBytes) return undefined
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  const length = view.getUint32(8)
  if (view.getUint32(0) !== magic || view.getUint32(4) > versionMax || bytes.length < headerBytes + length) {
    return undefined
  }
  const content = bytes.subarray(headerBytes, headerBytes + length)
  return crc32c(content) === view.getUint32(12) ? content : undefined
}
