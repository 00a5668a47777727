/** Reads the soft memory limit of the cgroup, which `process.constrainedMemory()` mixes with the hard one. */
import { readFileSync } from 'node:fs'

/** Whether `bytes` is only a soft limit, which the process may exceed. */
export const isSoftMemoryLimit = (bytes: number, read = readText): boolean =>
  readLimits(read).some(({ soft, hard }) => soft === bytes && hard !== bytes)

/** Returns the hard limit that a lower soft one hides, or Infinity. */
export const hardMemoryLimit = (read = readText): number =>
  Math.min(...readLimits(read).map(({ hard }) => hard || Infinity))

/** Looks at the same files as libuv. A missing limit is NaN. */
function readLimits (read: typeof readText): Array<{ soft: number, hard: number }> {
  const groups = read('/proc/self/cgroup')
  const version1 = /^\d+:memory:(.*)$/m.exec(groups)?.[1]
  const limitsOf = (folder: string, soft: string, hard: string) => {
    const limit = (name: string): number => Number.parseInt(read(`/sys/fs/cgroup${folder}/memory.${name}`))
    return { soft: limit(soft), hard: limit(hard) }
  }
  if (version1 === undefined) return [limitsOf(/^0::(.*)$/m.exec(groups)?.[1] ?? '', 'high', 'max')]
  // Also try the root folder, because that is where a container sees its own cgroup.
  return [version1, ''].map(group => limitsOf(`/memory${group}`, 'soft_limit_in_bytes', 'limit_in_bytes'))
}

export function readText (path: string): string {
  try {
    return readFileSync(path, 'latin1')
  } catch {
    return ''
  }
}
