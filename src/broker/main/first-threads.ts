/** Decides how many threads start with the broker. The others start on demand; see docs/internals/actors.md. */
import { join } from 'node:path'
import type { ReactorInit } from '../actor-specs.ts'

/** A thread's start costs about as much as opening this many partitions, or loading or checking this many bytes. */
export const openedPerThread = 100
const stateBytesPerThread = 16 * 2 ** 20
const checkedBytesPerThread = 256 * 2 ** 20
/** The other partitions are assumed to be like these. */
const sampledMax = 128
/** If sockets cannot pass between threads, clients that connect together stay on the threads that listen then. */
const fixedSocketsThreads = 4

/** The partitions that are about to open may need the memory, so few threads start for them in a small broker. */
export const openingThreadsMax = (memoryBytes = Infinity): number => Math.max(1, Math.floor(memoryBytes / 2 ** 28))

/** Whether the broker packs its partitions. Clients of thread addresses expect every thread to have some. */
export const isPacking = ({ config, threads }: Pick<ReactorInit, 'config' | 'threads'>): boolean =>
  threads > 1 && config.threadPlacement === 'packed' && !config.threadAddresses

export async function firstThreadsOf (
  init: Pick<ReactorInit, 'config' | 'threads' | 'memoryBytes'>,
  movesConnections: boolean
) {
  const { config: { dataDir, threadsMin }, threads } = init
  const least = isPacking(init) ? Math.max(threadsMin, movesConnections ? 1 : fixedSocketsThreads) : threads
  if (least >= threads) return threads
  // If this fails, the folder is new, or the start itself reports what is wrong with it.
  const toOpen = await threadsToOpen(dataDir).catch(() => 1)
  return Math.max(least, Math.min(threads, toOpen, openingThreadsMax(init.memoryBytes)))
}

/** Returns how many threads the stored partitions keep busy while they open. */
async function threadsToOpen (dataDir: string): Promise<number> {
  const { diskQuotas, RealDisk } = await import('../../storage/disk/real-disk.ts')
  const [disk, topics] = [new RealDisk(diskQuotas(4, 1)), join(dataDir, 'topics')]
  const wasUnclean = await disk.stat(join(dataDir, 'meta', 'running')) !== undefined
  const folders = (await disk.list(topics)).filter(name => !name.includes('.'))
  const sampled = folders.filter((_, at) => at % Math.ceil(folders.length / sampledMax) === 0)
  const shares = await Promise.all(sampled.map(async folder => {
    const names = (await disk.list(join(topics, folder))).sort()
    const newestBytes = async (suffix: string): Promise<number> => {
      const name = names.findLast(name => name.endsWith(suffix))
      return name === undefined ? 0 : (await disk.stat(join(topics, folder, name)))?.size ?? 0
    }
    const stateBytes = await newestBytes('.rows') + await newestBytes('.snapshot')
    const checkedBytes = wasUnclean ? await newestBytes('.log') : 0
    return Math.min(1, 1 / openedPerThread + stateBytes / stateBytesPerThread + checkedBytes / checkedBytesPerThread)
  }))
  return Math.ceil(shares.reduce((sum, share) => sum + share, 0) * folders.length / Math.max(1, sampled.length))
}
