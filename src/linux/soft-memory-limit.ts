/** Reads the soft memory limit of the cgroup, which `process.constrainedMemory()` mixes with the hard one. */
import { readFileSync } from 'node:fs'

/** Whether `bytes` is only a soft limit, which the process may exceed. Looks at the same files as libuv. */
export function isSoftMemoryLimit (bytes: number, read = readText): boolean {
  const groups = read('/proc/self/cgroup')
  const version1 = /^\d+:memory:(.*)$/m.exec(groups)?.[1]
  const isSoft = (folder: string, soft: string, hard: string): boolean => {
    const limit = (name: string): number => Number.parseInt(read(`/sys/fs/cgroup${folder}/memory.${name}`))
    return limit(soft) === bytes && limit(hard) !== bytes
  }
  if (version1 === undefined) return isSoft(/^0::(.*)$/m.exec(groups)?.[1] ?? '', 'high', 'max')
  // Also try the root folder, because that is where a container sees its own cgroup.
  return [version1, ''].some(group => isSoft(`/memory${group}`, 'soft_limit_in_bytes', 'limit_in_bytes'))
}

function readText (path: string): string {
  try {
    return readFileSync(path, 'latin1')
  } catch {
    return ''
  }
}
