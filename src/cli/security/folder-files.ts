/** Reads and writes files that hold keys and passwords. A crash never leaves one of them half written. */
import { existsSync, mkdirSync, readFileSync, realpathSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { decodeText } from '../../base/text/text-encoding.ts'
import { CliError } from '../failure.ts'

export interface NewFile {
  readonly path: string
  readonly text: string
  /** Other users of the machine may read the file. By default only its owner may. */
  readonly isPublic?: boolean
}

/** @param what  names the file's content in an error message */
export function readText (path: string, what: string): string {
  try {
    return decodeText(readFileSync(path))
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    throw new CliError(`cannot read ${what} ${path}: ${code === 'ENOENT' ? 'there is no such file' : message}`)
  }
}

/**
 * Creates all of the files, or none.
 * @param remedy  what to do if one of them exists
 */
export function createFiles (files: readonly NewFile[], remedy: string): void {
  const existing = files.find(({ path }) => existsSync(path))
  if (existing !== undefined) throw new CliError(`${existing.path} exists already, so nothing was written; ${remedy}`)
  const created: string[] = []
  for (const { path, text, isPublic = false } of files) {
    try {
      mkdirSync(dirname(path), { recursive: true, mode: 0o700 })
      writeFileSync(path, text, { flag: 'wx', mode: isPublic ? 0o644 : 0o600, flush: true })
      created.push(path)
    } catch (error) {
      // A full disk leaves an empty file, whereas a file that appeared meanwhile belongs to another process.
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
    for (const [from, to] of moves) renameSync(from, to)
  } catch (error) {
    for (const [from] of moves) if (existsSync(from)) rmSync(from)
    throw new CliError(`cannot write ${files.map(({ path }) => path).join(' and ')}: ${(error as Error).message}`)
  }
}
