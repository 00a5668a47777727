/** Ends a broker's process although a thread may hang in a system call, for which `process.exit` would wait. */
import { exitAtOnce } from '../../runtime/linux/exit-at-once.ts'

/** The code that shells and container runtimes report after SIGKILL. */
const killedCode = 137
/** The time in which the command prints its error and sets its exit code. */
const lastOutputMs = 250

/** Exits after the other listeners of `exit`, which flush the log. */
export function exitProcess (code: number): never {
  process.once('exit', exitAtOnce)
  process.exit(code)
}

/** Keeps a DNS lookup, which cannot be cancelled, from holding up the exit of a process whose broker has ended. */
export function exitDespiteLookups (): void {
  setTimeout(() => {
    if (process.getActiveResourcesInfo().includes('GetAddrInfoReqWrap')) exitProcess(Number(process.exitCode ?? 0))
  }, lastOutputMs).unref()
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
