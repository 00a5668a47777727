/**
 * Finds and reads the CPU quotas that bind this process, in both versions of cgroups. See proc_pid_mountinfo(5), and
 * the kernel's "CFS Bandwidth Control" and "Control Group v2".
 */
import { availableParallelism } from 'node:os'
import { readText } from './memory-limits.ts'

/** Returns a file's text, which is empty if the file cannot be read. */
type Read = (path: string) => string

export interface Quota {
  readonly cores: number
  /** The CPU time of all processes in the cgroup. Undefined if cgroup v1 has `cpuacct` in another hierarchy. */
  readonly usedMs: number | undefined
  /** The number of periods in which the group has used up its quota. */
  readonly throttledPeriods: number
}

/**
 * Returns the whole cores that the affinity and the quotas allow, and at least one. Node.js rounds down too, but it
 * misses some quotas, such as those of cgroup v1.
 */
export function usableCores (read: Read = readText, allowed = availableParallelism()): number {
  const quotas = cpuGroupFolders(read).map(folder => readQuota(read, folder)?.cores ?? Infinity)
  return Math.max(1, Math.floor(Math.min(allowed, ...quotas)))
}

/** Returns the folders of this process's cgroup and of all ancestor cgroups that it can see. */
export function cpuGroupFolders (read: Read): string[] {
  const groups = read('/proc/self/cgroup')
  // A system may mount both cgroup versions, but the CPU controller belongs to v2 only if v1 does not have it.
  const firstVersionPath = /^\d+:(?:[^:]*,)?cpu(?:,[^:]*)?:(.*)/m.exec(groups)?.[1]
  const path = firstVersionPath ?? /^0::(.*)/m.exec(groups)?.[1]
  if (path === undefined) return []
  const type = firstVersionPath === undefined ? / - cgroup2 / : / - cgroup \S+ (\S*,)?cpu(,|$)/
  const names = namesOf(path)
  return read('/proc/self/mountinfo').split('\n').filter(line => type.test(line)).flatMap(line => {
    const [root, mountPoint] = line.split(' ').slice(3, 5).map(unescapeOctal)
    // In a container, only the cgroups under `root` are mounted, so remove that prefix from this process's cgroup path.
    const hidden = namesOf(root!)
    if (hidden.some((name, depth) => name !== names[depth])) return []
    const visible = [mountPoint!, ...names.slice(hidden.length)]
    return visible.map((_, depth) => visible.slice(0, depth + 1).join('/'))
  })
}

/** Reads a cgroup's CPU quota and usage. Returns undefined if it has no quota (-1 in cgroup v1, `max` in v2). */
export function readQuota (read: Read, folder: string): Quota | undefined {
  const file = (name: string): string => read(`${folder}/${name}`).trim()
  const [quota, period] = (file('cpu.max') || `${file('cpu.cfs_quota_us')} ${file('cpu.cfs_period_us')}`).split(' ')
  const cores = Number(quota) / Number(period)
  if (!(cores > 0)) return undefined
  const stat = file('cpu.stat')
  const usedMs = Number(/^usage_usec (\d+)/m.exec(stat)?.[1] ?? Number.parseInt(file('cpuacct.usage')) / 1000) / 1000
  return {
    cores,
    usedMs: Number.isNaN(usedMs) ? undefined : usedMs,
    throttledPeriods: Number(/^nr_throttled (\d+)/m.exec(stat)?.[1] ?? 0)
  }
}

const namesOf = (path: string): string[] => path.split('/').filter(name => name !== '')

const unescapeOctal = (text: string): string =>
  text.replaceAll(/\\([0-7]{3})/g, (_, digits: string) => String.fromCharCode(Number.parseInt(digits, 8)))
