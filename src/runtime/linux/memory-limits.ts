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

/** Returns the lowest limit that the process may exceed, or Infinity. */
export const softMemoryLimit = (read = readText): number => Math.min(...readLimits(read, 'high', 'soft_limit_in_bytes'))

/** Returns the lowest limit at which the kernel kills, or Infinity. */
export function hardMemoryLimit (read = readText): number {
  const { folders, isVersion1 } = memoryGroups(read)
  // Only version 1 tells the limits of ancestors that a container cannot see, such as that of a task in Amazon's ECS.
  // That file is slow to read where it sums up many cgroups. Only the true root has `cgroup.sane_behavior`.
  const hasHidden = isVersion1 && read(`${folders[0]}/cgroup.sane_behavior`) === ''
  const stat = hasHidden ? folders.reduceRight((text, folder) => text || read(`${folder}/memory.stat`), '') : ''
  const inherited = field(stat, 'hierarchical_memory_limit') || Infinity
  return Math.min(inherited, ...readLimits(read, 'max', 'limit_in_bytes'))
}

/**
 * Returns the lowest `memory.high`, and how much the process can swap out when it gets there. Beyond their sum, the
 * kernel all but stops it. The soft limit of version 1 throttles nothing. See the kernel's "Control Group v2".
 */
export function throttlingLimit (read = readText): { highBytes: number, swapBytes: number } {
  const highBytes = Math.min(...readLimits(read, 'high'))
  // With a swappiness of 0, the kernel swaps only when the whole machine is short of memory.
  if (highBytes === Infinity || read('/proc/sys/vm/swappiness').trim() === '0') return { highBytes, swapBytes: 0 }
  const machineBytes = 1024 * field(read('/proc/meminfo'), 'SwapTotal')
  return { highBytes, swapBytes: Math.min(machineBytes, ...readLimits(read, 'swap.max')) }
}

/** Returns the folder of each cgroup from the root, where a container sees its own, down to that of the process. */
function memoryGroups (read: typeof readText): { folders: string[], isVersion1: boolean } {
  const groups = read('/proc/self/cgroup')
  const version1 = /^\d+:memory:(.*)$/m.exec(groups)?.[1]
  const root = version1 === undefined ? '/sys/fs/cgroup' : '/sys/fs/cgroup/memory'
  const path = (version1 ?? /^0::(.*)$/m.exec(groups)?.[1] ?? '').split('/')
  return {
    folders: path.map((_, depth) => root + path.slice(0, depth + 1).join('/')),
    isVersion1: version1 !== undefined
  }
}

function readLimits (read: typeof readText, version2Name: string, version1Name?: string): number[] {
  const { folders, isVersion1 } = memoryGroups(read)
  const name = isVersion1 ? version1Name : version2Name
  if (name === undefined) return []
  return folders.map(folder => Number.parseInt(read(`${folder}/memory.${name}`)))
    // A swap limit of 0 forbids swapping. No budget fits into any other limit of 0, so that is ignored.
    .map(bytes => bytes > 0 || (bytes === 0 && name === 'swap.max') ? bytes : Infinity)
}

/** Returns the number in the line that begins with `name`, or 0. */
export const field = (text: string, name: string): number =>
  Number(new RegExp(`^${name}:?\\s+(\\d+)`, 'm').exec(text)?.[1] ?? 0)

/** Returns '' for a file that is absent or forbidden, but throws if a passing shortage prevents the read. */
export function readOrThrow (path: string): string {
  try {
    return readFileSync(path, 'latin1')
  } catch (error) {
    if (['EMFILE', 'ENFILE', 'ENOMEM'].includes((error as NodeJS.ErrnoException).code!)) throw error
    return ''
  }
}

export function readText (path: string): string {
  try {
    return readOrThrow(path)
  } catch {
    return ''
  }
}
