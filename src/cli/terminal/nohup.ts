/**
 * Recognizes a start by `nohup`. Node.js undoes the ignoring of SIGHUP before any script runs. But GNU's `nohup` leaves
 * another trace: it replaces a terminal on stdin with /dev/null, which it opens only for writing.
 */
import { fstatSync, readSync, statSync } from 'node:fs'

function isStdinUnreadable (): boolean {
  try {
    const stdin = fstatSync(0)
    if (stdin.isCharacterDevice() && stdin.rdev === statSync('/dev/null').rdev) readSync(0, new Uint8Array(1))
    return false
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EBADF'
  }
}

export const isUnderNohup = process.platform !== 'win32' && isStdinUnreadable()

/** Whether this signal must not stop the process. */
export const isIgnored = (signal: NodeJS.Signals): boolean => signal === 'SIGHUP' && isUnderNohup
