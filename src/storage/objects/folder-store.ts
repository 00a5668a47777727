/**
 * A store in a folder. Only its owner can read it, because a backup holds all messages and password verifiers. The
 * folder itself may be a symbolic link, but nothing is written or removed behind a link in it.
 */
import { constants, type FileHandle, lstat, mkdir, open, readdir, rename, rm, rmdir, stat } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { realDelay } from '../../base/host/real-timers.ts'
import { cryptoRandom } from '../../base/prng.ts'
import { whenFree } from '../disk/busy-paths.ts'
import { errorCode, ignoreMissing, isDiskFull, isMissing, privateModes } from '../disk/disk.ts'
import { hasFileModes, ifFoldersSync } from '../disk/systems.ts'
import { BackupError, StoreFull } from './backup-error.ts'
import { DirectWrites } from './direct-writes.ts'
import { checkName, isForeign, type ListedObject, type NameSpan, type Store } from './store.ts'

/** Another run's {@link FolderStore.remove} can remove a folder just after it was made. It is then made again. */
const createAttemptsMax = 3
/** A folder is read again if one of its files vanishes during a listing, because that file may have a successor. */
const listPassesMax = 5
const rereadPauseMs = 250

export class FolderStore implements Store {
  readonly url: string
  readonly #direct = new DirectWrites()

  private constructor (root: string) {
    this.url = root
  }

  /** @param root  an absolute path */
  static async open (root: string, create: boolean): Promise<FolderStore> {
    const store = new FolderStore(root)
    const found = await store.#explained(orAbsent(stat(root)))
    if (found?.isDirectory() === false) throw new BackupError('usage', `the store ${root} is a file, not a folder`)
    if (found !== undefined) return store
    if (!create) throw new BackupError('notFound', `the store ${root} does not exist`)
    const firstMade = await store.#explained(makeFolders(root))
    await store.#explained(syncFolders(dirname(root), dirname(firstMade)))
    return store
  }

  async put (name: string, parts: readonly Uint8Array[]): Promise<void> {
    const path = await this.#changeablePathOf(name)
    await this.#explained(writeAtomically(path, parts, this.#direct))
    // The parents are synced too, because a put that is still in flight may have made them.
    await this.#explained(syncFolders(dirname(path), this.url))
  }

  async get (name: string, _signal?: AbortSignal, spare?: Uint8Array): Promise<Uint8Array | undefined> {
    const path = this.#pathOf(name)
    for (let isRetry = false;; isRetry = true) {
      try {
        await this.#checkFile(path)
        return await this.#explained(orAbsent(readAtOnce(path, spare)))
      } catch (error) {
        const { cause } = error as BackupError
        if (errorCode(cause) !== 'EIO') throw error
        // A bad sector, or a file system's own checksum, shows as EIO. New backups must stop using such a file.
        if (isRetry) throw new BackupError('damaged', `${path} is damaged: the disk cannot read it (EIO)`, { cause })
      }
      // So does a network mount's timeout, which either passes or affects the folder too.
      await realDelay(rereadPauseMs)
      await this.#explained(orAbsent(readdir(dirname(path))))
    }
  }

  /**
   * Also lists the temporary files of killed runs, so that pruning removes them like any other unused object. A link
   * below the folder is listed as an object, because it could lead in a circle.
   */
  async *list (folder: string, _signal?: AbortSignal, span?: NameSpan): AsyncIterable<ListedObject> {
    const path = this.#pathOf(folder)
    const seen = new Set<string>()
    for (let pass = 0, hasChanged = true; hasChanged && pass < listPassesMax; pass++) {
      hasChanged = false
      for (const entry of await this.#explained(orAbsent(readdir(path))) ?? []) {
        const name = folder + entry
        if (isForeign(name) || seen.has(entry) || (span && (name <= span.after || name >= span.before))) continue
        seen.add(entry)
        const found = await this.#explained(orAbsent(lstat(join(path, entry))))
        if (found === undefined) hasChanged = true
        else if (found.isDirectory()) yield* this.list(`${name}/`)
        else yield { name, bytes: found.size, modifiedMs: found.mtimeMs }
      }
    }
  }

  async remove (name: string): Promise<void> {
    const path = await this.#changeablePathOf(name)
    const folder = dirname(path)
    await this.#explained(whenFree([path], () => rm(path, { force: true })))
    await this.#explained(orAbsent(syncFolders(folder, folder)))
    // This fails unless the folder is now empty. Without it, each deleted topic would leave its folders behind.
    if (folder !== this.url) await rmdir(folder).catch(() => {})
  }

  close (): void {}

  #pathOf (name: string): string {
    checkName(this, name)
    return join(this.url, name)
  }

  /** Checks the folders that lead to a name. Its last part needs no check, because a write or removal replaces it. */
  async #changeablePathOf (name: string): Promise<string> {
    const path = this.#pathOf(name)
    let folder = this.url
    for (const part of name.split('/').slice(0, -1)) {
      folder = join(folder, part)
      if ((await this.#explained(orAbsent(lstat(folder))))?.isSymbolicLink() !== true) continue
      const remedy = 'nothing is written or removed behind one, so move or mount its target there'
      throw new BackupError('damaged', `${folder} is a symbolic link; ${remedy}`)
    }
    return path
  }

  /** Reading a pipe or a device may never end. */
  async #checkFile (path: string): Promise<void> {
    const found = await this.#explained(orAbsent(stat(path)))
    if (found === undefined || found.isFile() || found.isDirectory()) return
    throw new BackupError('damaged', `${path} is a special file, but a store may hold only plain files and folders`)
  }

  async #explained<Result> (work: Promise<Result>): Promise<Result> {
    return await work.catch((cause: Error) => {
      if (isDiskFull(cause)) throw new StoreFull(`the store ${this.url} is full (${errorCode(cause)})`, { cause })
      const isDenied = errorCode(cause) === 'EACCES' || errorCode(cause) === 'EPERM'
      const id = hasFileModes ? ` (id ${process.getuid!()})` : ''
      const advice = isDenied ? `; the store must belong to the user of this process${id}` : ''
      const message = `cannot use the store ${this.url}: ${cause.message}${advice}`
      throw new BackupError(isDenied ? 'denied' : 'failed', message, { cause })
    })
  }
}

/** Node's `readFile` needs a turn of the event loop for every 512 KiB, so it stalls while another object is hashed. */
async function readAtOnce (path: string, spare: Uint8Array | undefined): Promise<Uint8Array> {
  const file = await open(path, 'r')
  try {
    const { size } = await file.stat()
    const { buffer, bytesRead } = await file.read(spare?.length === size ? spare : Buffer.allocUnsafeSlow(size))
    return bytesRead === buffer.length ? buffer : Buffer.concat([buffer.subarray(0, bytesRead), await file.readFile()])
  } finally {
    await file.close()
  }
}

async function writeAtomically (path: string, parts: readonly Uint8Array[], direct: DirectWrites): Promise<void> {
  const temporary = `${path}.${cryptoRandom.uint32().toString(16)}.tmp`
  try {
    const file = await createFile(temporary)
    try {
      const bytes = parts.reduce((sum, part) => sum + part.length, 0)
      if (!await direct.write(parts, bytes, () => open(temporary, constants.O_WRONLY | constants.O_DIRECT))) {
        const { bytesWritten } = await file.writev(parts)
        // `writev` stops early without an error when the disk fills. Writing a copy of the rest reveals the error.
        if (bytesWritten < bytes) await file.writeFile(Buffer.concat(parts).subarray(bytesWritten))
      }
      await file.datasync()
    } finally {
      await file.close()
    }
    await whenFree([path], () => rename(temporary, path))
  } catch (error) {
    await rm(temporary, { force: true }).catch(() => {})
    throw error
  }
}

async function createFile (path: string): Promise<FileHandle> {
  for (let attempt = 1;; attempt++) {
    try {
      await makeFolders(dirname(path))
      return await open(path, 'wx', privateModes.file)
    } catch (error) {
      if (!isMissing(error) || attempt === createAttemptsMax) throw error
    }
  }
}

/**
 * Makes a folder and its missing parents, and returns the highest of them. The recursive `mkdir` of Node.js would
 * report a read-only disk or a full quota as ENOENT.
 */
async function makeFolders (path: string): Promise<string> {
  const parent = dirname(path)
  // On Windows even the root can be missing, if the path names a drive that does not exist.
  const highest = parent !== path && await orAbsent(stat(parent)) === undefined ? await makeFolders(parent) : path
  await mkdir(path, privateModes.folder).catch((error: unknown) => {
    if (errorCode(error) !== 'EEXIST') throw error
  })
  return highest
}

/** Syncs a folder and its parents, up to and including `top`. */
async function syncFolders (folder: string, top: string): Promise<void> {
  await ifFoldersSync(async () => {
    const handle = await open(folder, 'r')
    await handle.sync().finally(() => handle.close())
  })
  if (folder !== top) await syncFolders(dirname(folder), top)
}

const orAbsent = <Result>(work: Promise<Result>): Promise<Result | undefined> => work.catch(ignoreMissing)
