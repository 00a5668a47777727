/** Measures the CPU time of tests, and whether the machine has any to spare. */
import { readFileSync } from 'node:fs'
import { cpus } from 'node:os'

/** The CPU seconds of all ended descendants that their parents waited for. Only Linux reports them. */
export function childrenCpuSeconds (): number {
  if (process.platform !== 'linux') return 0
  const [user, system] = readFileSync('/proc/self/stat', 'latin1').split(') ').at(-1)!.split(' ').slice(13, 15)
  return (Number(user) + Number(system)) / 100
}

export function cpuSecondsWithChildren (): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1e6 + childrenCpuSeconds()
}

/** Returns a function that says how much `read` has grown since its last call. */
export function growthOf (read: () => number): () => number {
  let last = read()
  return () => {
    const before = last
    last = read()
    return last - before
  }
}

export const idleMs = (): number => cpus().reduce((sum, { times }) => sum + times.idle, 0)
