/**
 * Rotates a log file that several threads append to. One thread (the `keeper`) renames the file when it is full. Every
 * thread then notices that the path refers to another file, and reopens it. Lines written in between go to the rotated
 * file, so none is lost. A rotated file is compressed only after all threads have had time to reopen.
 */
import {
  appendFileSync,
  closeSync,
  createReadStream,
  createWriteStream,
  existsSync,
  mkdirSync,
  openSync,
  readSync,
  statSync
} from 'node:fs'
import { chmod, readdir, rename, stat, unlink } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { systemClock } from '../clock.ts'
import { realTimers } from '../host/real-timers.ts'

export interface LogFileOptions {
  readonly path: string
  /** The size at which the file is rotated. It can be exceeded, because the size is checked only once a second. */
  readonly maxBytes: number
  readonly maxBackups: number
  /** The age at which a rotated file is deleted; 0 means never. */
  readonly maxAgeMs: number
  readonly compress: boolean
}

const checkMs = 1000
const settledMs = 10 * checkMs

/**
 * Creates the file, and a private folder if there is none. Returns the mode for this file and its successors. A private
 * file is for its owner alone, unless the folder has the set-group-ID bit, with which operators share a folder with a
 * log collector.
 * @throws if either cannot be created, so that the user sees the error at startup
 */
export function prepareLogFile ({ path }: LogFileOptions, isPrivate = false): number {
  try {
    makeFolder(dirname(path), 0o700)
    const mode = !isPrivate ? 0o666 : (statSync(dirname(path)).mode & 0o2000) === 0 ? 0o600 : 0o640
    closeSync(openSync(path, 'a', mode))
    return mode
  } catch (error) {
    throw new Error(`cannot write the log ${path}: ${(error as Error).message}`)
  }
}

/** Ends the partial line or the zeros that a power loss may leave, which would make the next line invalid JSON. */
export function endTornLine (path: string): void {
  let file: number | undefined
  try {
    const found = statSync(path)
    if (!found.isFile() || found.size === 0) return
    const last = Buffer.alloc(1)
    file = openSync(path, 'r')
    readSync(file, last, 0, 1, found.size - 1)
    if (last.toString() !== '\n') appendFileSync(path, '\n')
  } catch {
    // A full disk or an unreadable log must not stop the broker.
  } finally {
    if (file !== undefined) closeSync(file)
  }
}

/** Gives a mode to the file and its rotated predecessors. A link is left alone, because it may lead to a device. */
export async function setLogFileModes (path: string, mode: number): Promise<void> {
  const files = (await readdir(dirname(path), { withFileTypes: true }))
    .filter(entry => entry.isFile() && (entry.name === basename(path) || isRotated(entry.name, path)))
  await Promise.all(files.map(async ({ name }) => await chmod(join(dirname(path), name), mode)))
}

/** Creates a folder and its parents one by one, because Node's `recursive` option loops for ever below /proc. */
function makeFolder (path: string, mode?: number): void {
  if (existsSync(path)) return
  if (dirname(path) !== path) makeFolder(dirname(path))
  mkdirSync(path, mode)
}

/**
 * Calls `reopen` whenever the path no longer refers to the file that was opened last. Returns a function that stops
 * watching.
 */
export function watchLogFile (
  options: LogFileOptions,
  keeper: boolean,
  reopen: () => void | Promise<void>
): () => Promise<void> {
  let opened: bigint | undefined
  let working = Promise.resolve()
  let busy = false
  let sweepAtMs = 0
  const check = async (): Promise<void> => {
    // The inodes of NTFS have too many bits for a number.
    let found = await stat(options.path, { bigint: true }).catch(() => undefined)
    if (keeper && found !== undefined && found.size >= options.maxBytes) {
      await rotate(options.path)
      sweepAtMs = systemClock.monotonicMs() + settledMs
      found = undefined
    }
    if (found === undefined || (opened !== undefined && opened !== found.ino)) await reopen()
    opened = found?.ino
    if (keeper && systemClock.monotonicMs() >= sweepAtMs) {
      sweepAtMs = Infinity
      await sweepLogFiles(options)
    }
  }
  const timer = realTimers.setInterval(() => {
    if (busy) return
    busy = true
    // A log folder that cannot be read or written must not stop the broker: the next check tries again.
    working = check().catch(() => {}).finally(() => {
      busy = false
    })
  }, checkMs)
  timer.unref()
  return async () => {
    realTimers.clearInterval(timer)
    await working
  }
}

async function rotate (path: string): Promise<void> {
  const time = new Date(systemClock.wallMs()).toISOString().replaceAll(':', '-')
  await rename(path, join(dirname(path), `${stem(path)}-${time}.log`))
}

/** Compresses the rotated files that are no longer written to, and deletes those beyond the count or age limit. */
export async function sweepLogFiles (options: LogFileOptions): Promise<void> {
  const { createGzip } = await import('node:zlib') // Imported lazily: most brokers never compress a log file.
  const folder = dirname(options.path)
  const names = (await readdir(folder)).filter(name => isRotated(name, options.path)).sort().reverse()
  const nowMs = systemClock.wallMs()
  for (const [index, name] of names.entries()) {
    const path = join(folder, name)
    const { mtimeMs, mode } = await stat(path)
    const ageMs = nowMs - mtimeMs
    if (index >= options.maxBackups || (options.maxAgeMs > 0 && ageMs > options.maxAgeMs)) {
      await unlink(path)
    } else if (options.compress && name.endsWith('.log') && ageMs >= checkMs) {
      await pipeline(createReadStream(path), createGzip(), createWriteStream(`${path}.gz`, { mode }))
      await unlink(path)
    }
  }
}

const stem = (path: string): string => basename(path).replace(/\.log$/, '')

const isRotated = (name: string, path: string): boolean =>
  name.startsWith(`${stem(path)}-`) && /\d{4}-\d{2}-\d{2}T[\d-]+\.\d+Z\.log(\.gz)?$/.test(name)
