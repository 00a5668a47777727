/**
 * An ext4 file system on a loop device, which can lose its power, reject writes and fill up. Its image is a sparse file
 * in a tmpfs, the pool. While the pool has no space, a write to a hole of the image fails, as on a full thin volume.
 */
import { execFile, spawnSync } from 'node:child_process'
import fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { ffiProblem, loadFfi } from '../../../src/runtime/linux/ffi.ts'
import { until } from '../../support/until.ts'

/** The image begins with ext4's own tables and journal. They stay writable, or ext4 would turn read-only for good. */
const tablesBytes = 8 << 20
const layout = '-q -b 4096 -m 0 -N 4096 -J size=4 -E packed_meta_blocks=1,lazy_itable_init=0,nodiscard'.split(' ')
/** `EXT4_IOC_SHUTDOWN` with `EXT4_GOING_FLAGS_NOLOGFLUSH` writes neither dirty pages nor the open transaction. */
const shutdown = { request: 0x8004587dn, flags: new Uint32Array(new ArrayBuffer(4)).fill(2) }
/** `SYNC_FILE_RANGE_WRITE` does not wait, and so leaves an error for the file's owner to find. */
const startWriting = 2
/** `POSIX_FADV_DONTNEED` */
const dontNeed = 4

const run = async (command: string, ...words: Array<string | number>): Promise<string> =>
  (await promisify(execFile)(command, words.map(String))).stdout

export class LoopDisk implements Disposable {
  /** A folder outside the disk, which is removed with it. */
  readonly scratch = fs.mkdtempSync(join(tmpdir(), 'ringmq-loop-'))
  readonly folder = join(this.scratch, 'disk')
  /** This exists only while the disk is mounted, so a command that is given it cannot hit the machine's own disk. */
  readonly #inside = join(this.folder, 'lost+found')
  readonly #pool = join(this.scratch, 'pool')
  readonly #image = join(this.#pool, 'image')
  readonly #filler = join(this.folder, 'filler')
  readonly #calls = loadFfi().dlopen(null, {
    ioctl: { return: 'i32', arguments: ['i32', 'u64', 'u64'] },
    posix_fadvise: { return: 'i32', arguments: ['i32', 'i64', 'i64', 'i32'] },
    sync_file_range: { return: 'i32', arguments: ['i32', 'i64', 'i64', 'i32'] }
  }).functions
  readonly #imageBytes: number

  constructor (imageBytes = 256 << 20) {
    this.#imageBytes = imageBytes
  }

  /** Returns why this machine provides no such disk; undefined if it does. */
  static async problem (): Promise<string | undefined> {
    if (ffiProblem() !== undefined) return ffiProblem()
    using disk = new LoopDisk()
    return await disk.format().then(() => undefined, (error: Error) => error.message.replace(/\s+/g, ' '))
  }

  async format (): Promise<void> {
    process.once('exit', this[Symbol.dispose])
    fs.mkdirSync(this.#pool)
    await run('mount', '-t', 'tmpfs', '-o', `size=${2 * this.#imageBytes}`, 'tmpfs', this.#pool)
    fs.writeFileSync(this.#image, '')
    fs.truncateSync(this.#image, this.#imageBytes)
    await run('mkfs.ext4', ...layout, this.#image)
    await run('fallocate', '--length', tablesBytes, this.#image)
    await this.#mount()
  }

  /** From now until {@link remount}, nothing reaches the disk. */
  cutPower (): void {
    const flags = loadFfi().getRawPointer(shutdown.flags)
    const result = withFile(this.#inside, fd => this.#calls.ioctl(fd, shutdown.request, flags))
    if (result !== 0) throw new Error('ext4 refused to shut down')
  }

  /** Empties the page cache, so that files show what the disk holds. */
  async remount (): Promise<void> {
    // The kernel closes the files of a killed process, and detaches the device, a moment later.
    await until(async () => await run('umount', this.folder).then(() => true, () => false))
    // Removing the folder also unmounts it in any mount namespace that another test has made meanwhile.
    fs.rmdirSync(this.folder)
    await until(async () => await run('losetup', '--associated', this.#image) === '')
    await this.#mount()
  }

  /** Starts to write a part of a file, as the kernel may at any time. With 0 `bytes`, that is all from `start` on. */
  writeBack (path: string, start = 0, bytes = 0): void {
    withFile(path, fd => this.#calls.sync_file_range(fd, BigInt(start), BigInt(bytes), startWriting))
  }

  /** Drops the clean pages of a file, which include those that the kernel has failed to write. */
  evict (path: string): void {
    withFile(path, fd => this.#calls.posix_fadvise(fd, 0n, 0n, dontNeed))
  }

  /** Commits ext4's journal, as its timer does every five seconds. That saves names and sizes, but no dirty pages. */
  async commit (): Promise<void> {
    await using file = await fs.promises.open(this.folder)
    await file.utimes(new Date(), new Date())
    await file.sync()
  }

  /** Lets writes to new blocks fail. @param includesZeros  so do writes to space that files have filled with zeros */
  async rejectWrites (includesZeros: boolean): Promise<void> {
    await run('fstrim', this.#inside)
    if (includesZeros) {
      await run('fsfreeze', '--freeze', this.#inside)
      await run(
        'fallocate',
        '--dig-holes',
        '--offset',
        tablesBytes,
        '--length',
        this.#imageBytes - tablesBytes,
        this.#image
      )
        .finally(async () => await run('fsfreeze', '--unfreeze', this.#inside))
    }
    // The pool cannot shrink below its content, which may grow meanwhile.
    await until(async () => {
      const { blocks, bfree, bsize } = fs.statfsSync(this.#pool)
      return await this.#resizePool((blocks - bfree) * bsize).then(() => true, () => false)
    })
  }

  /**
   * Whether ext4 has given up until the next {@link remount}. It does so if it cannot write a new block of a folder or
   * of an extent tree, and these lie among the data.
   */
  get isReadOnly (): boolean {
    try {
      fs.utimesSync(this.#inside, new Date(), new Date())
      return false
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EROFS') throw error
      return true
    }
  }

  async turnReadOnly (): Promise<void> {
    await run('mount', '-o', 'remount,abort', this.folder)
  }

  async acceptWrites (): Promise<void> {
    await this.#resizePool(2 * this.#imageBytes)
  }

  /** Takes all free space, including what has been freed since the last call. */
  async fill (): Promise<void> {
    // The call fails, and keeps the space that it got.
    await run('fallocate', '--length', this.#imageBytes, this.#filler).catch(() => {})
  }

  empty (): void {
    fs.rmSync(this.#filler, { force: true })
  }

  readonly [Symbol.dispose] = (): void => {
    process.off('exit', this[Symbol.dispose])
    spawnSync('fsfreeze', ['--unfreeze', this.#inside])
    spawnSync('umount', ['--lazy', this.folder, this.#pool])
    fs.rmSync(this.scratch, { recursive: true, force: true })
  }

  async #mount (): Promise<void> {
    fs.mkdirSync(this.folder)
    await run('mount', '-t', 'ext4', '-o', 'loop', this.#image, this.folder)
  }

  async #resizePool (bytes: number): Promise<void> {
    await run('mount', '-o', `remount,size=${bytes}`, this.#pool)
  }
}

/** Returns undefined if the file is gone. */
function withFile<T> (path: string, use: (fd: number) => T): T | undefined {
  let fd: number | undefined
  try {
    fd = fs.openSync(path, 'r')
    return use(fd)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
    return undefined
  } finally {
    if (fd !== undefined) fs.closeSync(fd)
  }
}
