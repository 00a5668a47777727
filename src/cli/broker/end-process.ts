/** Ends a broker's process although a thread may hang in a system call, for which `process.exit` would wait. */
import { exitAtOnce } from '../../linux/exit-at-once.ts'

/** The code that shells and container runtimes report after SIGKILL. */
const killedCode = 137

/** Exits after the other listeners of `exit`, which flush the log. */
export function exitProcess (code: number): never {
  process.once('exit', exitAtOnce)
  process.exit(code)
}

export function killProcess (): void {
  process.kill(process.pid, 'SIGKILL')
  if (process.pid !== 1) return
  // Linux ignores that signal if process 1 of a container sends it to itself.
  try {
    // Replacing the program ends all other threads, and needs neither `node:ffi` nor another program in the image.
    const { execPath, env } = process
    process.execve?.(execPath, [execPath, '--eval', `process.exit(${killedCode})`], { ...env, NODE_OPTIONS: '' })
  } finally {
    process.abort()
  }
}
