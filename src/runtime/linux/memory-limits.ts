/**
 * Reads the memory limits of cgroups. `process.constrainedMemory()` mixes the soft limit with the hard one, and misses
 * the limits of ancestors, such as a slice of systemd.
 */
import { readFileSync } from 'node:fs'

/** Returns the limit that Node.js reports, or a lower hard one. Without any, the result is near 2^63 or above. */
export const memoryLimit = (read = readText, reportedBytes = process.constrainedMemory()): number =>
  Math.min(reportedBytes || Infinity, hardMemoryLimit(read))

/** Whether `bytes` is only a soft limit, which the process may exceed. */
export const isSoftMemoryLimit = (bytes: number, read = readText): boolean =>
  readLimits(read, 'high', 'soft_limit_in_bytes').includes(bytes) && bytes < hardMemoryLimit(read)

/** Returns the lowest limit at which the kernel kills, or Infinity. */
export const hardMemoryLimit = (read = readText): number => Math.min(...readLimits(read, 'max', 'limit_in_bytes'))

/** Reads a limit of each cgroup from the root, where a container sees its own, down to that of the process. */
function readLimits (read: typeof readText, version2Name: string, version1Name: string): number[] {
  const groups = read('/proc/self/cgroup')
  const version1 = /^\d+:memory:(.*)$/m.exec(groups)?.[1]
  const [root, name] = version1 === undefined ? ['', version2Name] : ['/memory', version1Name]
  const path = (version1 ?? /^0::(.*)$/m.exec(groups)?.[1] ?? '').split('/')
  return path.map((_, depth) => `/sys/fs/cgroup${root}${path.slice(0, depth + 1).join('/')}/memory.${name}`)
    .map(file => Number.parseInt(read(file)) || Infinity)
}

export function readText (path: string): string {
  try {
    return readFileSync(path, 'latin1')
  } catch {
    return ''
  }
}
