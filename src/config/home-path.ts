/** Expands a leading `~` in paths. The shell leaves it unexpanded in config files, variables and `--flag=~/path`. */
import { existsSync } from 'node:fs'
import { homedir } from 'node:os'
import { join, resolve } from 'node:path'

const beginsWithHome = (path: string): boolean => /^~([/\\]|$)/.test(path)

/**
 * Replaces a leading `~` by the user's home folder. Version 0.1 did not, and so stored data in a folder named `~`. If
 * the path exists in such a folder, it is returned as an absolute path, so that the data stays in use.
 */
export function expandHome (path: string): string {
  if (!beginsWithHome(path)) return path
  return existsSync(path) ? resolve(path) : join(homedir(), path.slice(1))
}

/** Returns a warning if {@link expandHome} keeps the path in a folder named `~`. */
export function homeWarning (path: string): string | undefined {
  if (!beginsWithHome(path) || !existsSync(path)) return undefined
  return `${resolve(path)} is used because it exists; to use ${join(homedir(), path.slice(1))}, move it there`
}
