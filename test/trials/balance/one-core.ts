/** Two ways to limit a running process to one core. */
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { cpuGroupFolders } from '../../../src/runtime/linux/cpu-quotas.ts'

const read = (path: string): string => readFileSync(path, 'utf8')

export function pinToOneCore (pid: number): void {
  const [, core] = /^Cpus_allowed_list:\s*(\d+)/m.exec(read('/proc/self/status'))!
  execFileSync('taskset', ['--all-tasks', '--cpu-list', '--pid', core!, String(pid)])
}

/**
 * Makes two nested cgroups below this process's own, of which the outer has a quota of one core. It needs root.
 * @param stack  removes them, which succeeds only after their processes have ended
 * @returns a function that puts a process into the inner group
 */
export function quotaOfOneCore (stack: AsyncDisposableStack): (pid: number) => void {
  const outer = join(cpuGroupFolders(read).at(-1)!, `ringmq-trial-${process.pid}`)
  const inner = join(outer, 'broker')
  for (const folder of [outer, inner]) {
    mkdirSync(folder)
    stack.defer(() => rmdirSync(folder))
  }
  const file = ['cpu.max', 'cpu.cfs_quota_us'].map(name => join(outer, name)).find(existsSync)
  if (file === undefined) throw new Error('this cgroup does not pass the cpu controller on to its children')
  // In both versions, the period of a new group is 100,000 µs.
  writeFileSync(file, '100000')
  return pid => writeFileSync(join(inner, 'cgroup.procs'), String(pid))
}
