/** Reads and writes files that hold keys and passwords. A crash never leaves one of them half written. */
import {
  closeSync,
  existsSync,
  mkdirSync,
  openSync,
  readSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync
} from 'node:fs'
import { dirname } from 'node:path'
import { decodeText } from '../base/text/text-encoding.ts'
import { whenFreeNow } from '../storage/disk/busy-paths.ts'
import { syncProblem } from '../storage/disk/sync-permission.ts'
import { CliError, usageError } from './failure.ts'

export interface NewFile {
  readonly path: string
  readonly text: string
  /** Other users of the machine may read the file. By default only its owner may. */
  readonly isPublic?: boolean
}

/** Keys, passwords and profiles are small. The limit stops a wrong path before it fills the memory. */
const fileBytesMax = 4 * 2 ** 20

/**
 * @param path  a file, or 0 for stdin
 * @param what  names the file's content in an error message
 */
export const readText = (path: string | 0, what: string): string => readAs(path, what, decodeText)

/** Reads a file and decodes it. @throws CliError  also if `decode` throws */
export function readAs<T> (path: string | 0, what: string, decode: (bytes: Buffer) => T): T {
  try {
    return decode(readBounded(path))
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    const reason = code === 'ENOENT' ? 'there is no such file' : code === 'EISDIR' ? 'it is a folder' : message
    throw new CliError(`cannot read ${what} from ${path === 0 ? 'stdin' : path}: ${reason}`)
  }
}

/** Reads a file of up to 4 MiB. It cannot check the size first, because a pipe like `<(vault read …)` has none. */
function readBounded (path: string | 0): Buffer {
  const descriptor = path === 0 ? 0 : openSync(path, 'r')
  try {
    const buffer = Buffer.allocUnsafeSlow(fileBytesMax + 1)
    for (let end = 0; end < buffer.length;) {
      const bytes = readSync(descriptor, buffer, end, buffer.length - end, null)
      if (bytes === 0) return buffer.subarray(0, end)
      end += bytes
    }
    throw new Error('it is larger than 4 MiB')
  } finally {
    if (path !== 0) closeSync(descriptor)
  }
}

/**
 * Reads a password or token: the only line of a file.
 * @throws CliError  the file is ambiguous; the message never quotes it
 */
export function readSecret (path: string | 0, what: string): string {
  const lines = readText(path, `the ${what}`).split('\n').filter(line => line.trim() !== '')
  const [line = ''] = lines
  if (lines.length === 1 && line === line.trim()) return line
  // Surrounding spaces are rejected, because some programs trim them and others take them as part of the secret.
  const problem = lines.length === 1
    ? `has a space before or after the ${what}; remove it, or use a variable if it belongs to the ${what}`
    : `must have the ${what} as its only line, but has ${lines.length} lines`
  throw usageError(`${path === 0 ? 'stdin' : path} ${problem}`)
}

/**
 * Creates all of the files, or none.
 * @param remedy  what to do if one of them exists
 */
export function createFiles (files: readonly NewFile[], remedy: string): void {
  const existing = files.find(({ path }) => existsSync(path))
  if (existing !== undefined) throw new CliError(`${existing.path} exists already, so nothing was written; ${remedy}`)
  requireSyncs()
  const created: string[] = []
  for (const { path, text, isPublic = false } of files) {
    try {
      mkdirSync(dirname(path), { recursive: true, mode: 0o700 })
      writeFileSync(path, text, { flag: 'wx', mode: isPublic ? 0o644 : 0o600, flush: true })
      created.push(path)
    } catch (error) {
      // If the write failed, we created this file, so remove it too. If the open failed, the file may not be ours.
      if ((error as NodeJS.ErrnoException).syscall === 'write') created.push(path)
      for (const path of created) rmSync(path)
      throw new CliError(`cannot write ${path}: ${(error as Error).message}`)
    }
  }
}

/**
 * Replaces files by renaming, so that a broker reads either the old or the new content of each. All are written before
 * the first is renamed. A file keeps its mode, and a symbolic link keeps its target.
 */
export function replaceFiles (files: readonly NewFile[]): void {
  requireSyncs()
  const moves: Array<[from: string, to: string]> = []
  try {
    for (const { path, text, isPublic = false } of files) {
      const old = statSync(path, { throwIfNoEntry: false })
      const target = old === undefined ? path : realpathSync(path)
      const temporary = `${target}.${process.pid}.new`
      mkdirSync(dirname(target), { recursive: true, mode: 0o700 })
      moves.push([temporary, target])
      writeFileSync(temporary, text, { flag: 'wx', mode: old?.mode ?? (isPublic ? 0o644 : 0o600), flush: true })
    }
    for (const [from, to] of moves) whenFreeNow(() => renameSync(from, to))
  } catch (error) {
    for (const [from] of moves) if (existsSync(from)) rmSync(from)
    throw new CliError(`cannot write ${files.map(({ path }) => path).join(' and ')}: ${(error as Error).message}`)
  }
}

function requireSyncs (): void {
  const problem = syncProblem()
  if (problem !== undefined) throw new CliError(`nothing was written, because ${problem}`)
}
