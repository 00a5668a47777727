import { fsyncSync } from 'node:fs'

/** Returns why this process may not sync files, or undefined if it may. That differs between patch releases of Node. */
export function syncProblem (): string | undefined {
  try {
    // Node checks the permission before the descriptor, so this touches no file.
    if (process.permission !== undefined) fsyncSync(-1)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ERR_ACCESS_DENIED') {
      return "Node's permission model forbids syncing files to disk; run Node without --permission"
    }
  }
  return undefined
}
