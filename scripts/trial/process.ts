/** Runs one trial with its output in a file, and ends the processes that it has started. */
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, openSync } from 'node:fs'

/** The time in which a stopped trial may unmount its disks and remove its data. */
const killAfterMs = 10_000

/** Returns the exit code, or the signal that has ended the trial. */
export async function runLogged (args: readonly string[], log: string, stop: AbortSignal): Promise<number | string> {
  const output = openSync(log, 'w')
  const child = spawn(process.execPath, args, { stdio: ['ignore', output, output], detached: true })
  closeSync(output)
  const groups = new Set([child.pid!])
  const signalAll = (signal: NodeJS.Signals): void => {
    for (const group of groups) {
      try {
        process.kill(-group, signal)
      } catch {} // The group has no process left.
    }
  }
  const kill = (): void => signalAll('SIGKILL')
  let killer: NodeJS.Timeout | undefined
  const terminate = (): void => {
    for (const group of groupsBelow(child.pid!)) groups.add(group)
    signalAll('SIGTERM')
    killer = setTimeout(kill, killAfterMs)
  }
  stop.addEventListener('abort', terminate)
  process.on('exit', kill)
  const [code, signal] = await once(child, 'exit') as [number | null, string]
  process.off('exit', kill)
  stop.removeEventListener('abort', terminate)
  clearTimeout(killer)
  kill()
  return code ?? signal
}

/** Browsers, shells and test files run in process groups of their own. */
function groupsBelow (root: number): number[] {
  const { stdout } = spawnSync('ps', ['-A', '-o', 'pid=,ppid=,pgid='], { encoding: 'utf8' })
  const rows = (stdout ?? '').split('\n').map(line => line.trim().split(/ +/).map(Number))
  const below = (parent: number): number[] =>
    rows.filter(([, ppid]) => ppid === parent).flatMap(([pid, , group]) => [group!, ...below(pid!)])
  return below(root)
}
