/**
 * Measures how many more cores this process could use: the idle time of the cores that its affinity allows, but no more
 * than the CPU quotas of its cgroup and of that group's ancestors leave. See proc_stat(5) and cgroups(7).
 */
import { readFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { systemClock } from '../../base/clock.ts'
import { cpuGroupFolders, readQuota } from './cpu-quotas.ts'

export interface Machine {
  /** Returns a file's text, which is empty if the file cannot be read. */
  read(path: string): string
  nowMs(): number
  /** Returns the CPU time that this process has used. */
  usedMs(): number
  cores(): number
}

const thisMachine: Machine = {
  read (path) {
    try {
      return readFileSync(path, 'utf8')
    } catch {
      return ''
    }
  },
  nowMs: () => systemClock.monotonicMs(),
  usedMs () {
    const { user, system } = process.cpuUsage()
    return (user + system) / 1000
  },
  cores: availableParallelism
}

/** A CPU limit and its usage. Between two samples, cores in use = change in `used` / change in `elapsed`. */
interface Limit {
  readonly cores: number
  readonly used: number
  readonly elapsed: number
  readonly throttledPeriods?: number
}

export class IdleCores {
  readonly #machine: Machine
  #folders: string[] | undefined
  #last = new Map<string, Limit>()

  constructor (machine = thisMachine) {
    this.#machine = machine
  }

  /** Returns the mean number of idle cores since the last call; 0 at the first call, or if a CPU limit has changed. */
  measure (): number {
    const before = this.#last
    this.#last = this.#readLimits()
    return Math.min(...Array.from(this.#last, ([name, limit]) => idleBetween(before.get(name), limit)))
  }

  #readLimits (): Map<string, Limit> {
    const { read, nowMs, usedMs, cores } = this.#machine
    // If the system does not report the CPU time of all processes, fall back to that of this process.
    const own = { used: usedMs(), elapsed: nowMs() }
    const limits = new Map([['cores', readAllowedCores(read) ?? { ...own, cores: cores() }]])
    for (const folder of this.#folders ??= cpuGroupFolders(read)) {
      const quota = readQuota(read, folder)
      if (quota !== undefined) limits.set(folder, { ...quota, used: quota.usedMs ?? own.used, elapsed: own.elapsed })
    }
    return limits
  }
}

function idleBetween (before: Limit | undefined, after: Limit): number {
  if (before?.cores !== after.cores || after.elapsed <= before.elapsed) return 0
  if (after.throttledPeriods !== before.throttledPeriods) return 0
  // Count at least one core as used: the caller is a busy thread, which needs a whole core even if it got less.
  return Math.max(0, after.cores - Math.max(1, (after.used - before.used) / (after.elapsed - before.elapsed)))
}

/** Each core has a line `cpuN user nice system idle iowait irq softirq steal`. Some sandboxes show only zeros. */
function readAllowedCores (read: Machine['read']): Limit | undefined {
  const ranges = /^Cpus_allowed_list:\s*(\S+)/m.exec(read('/proc/self/status'))?.[1]!.split(',')
    .map(range => range.split('-').map(Number))
  // Programs with a positive nice value yield their cores, unless this process has one too. That is its 19th field.
  const isNice = Number(read('/proc/self/stat').split(') ').at(-1)!.split(' ')[16]) > 0
  let [cores, total, idle] = [0, 0, 0]
  for (const [, line] of read('/proc/stat').matchAll(/^cpu(\d.*)/gm)) {
    const [core, ...ticks] = line!.split(/ +/, 9).map(Number)
    if (ranges?.some(range => range[0]! <= core! && core! <= range.at(-1)!) === false) continue
    cores++
    total += ticks.reduce((sum, one) => sum + one, 0)
    idle += ticks[3]! + (ticks[4] ?? 0) + (isNice ? 0 : ticks[1]!)
  }
  return total > 0 ? { cores, used: total - idle, elapsed: total / cores } : undefined
}
