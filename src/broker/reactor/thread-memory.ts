/** Keeps a reactor thread in step with the main thread's measurements, and sets its gauges of memory. */
import { memoryUses } from '../../runtime/metrics/memory-uses.ts'
import { type ThreadCounters, metrics } from '../../runtime/metrics/metrics.ts'
import { MemoryBoard } from '../../runtime/memory-board.ts'
import type { ReactorInit } from '../actor-specs.ts'
import type { ReactorIo } from './reactor-io.ts'

/** What a replica typically takes at rest. */
const replicaBytes = 64 * 1024

interface Holders {
  readonly logs: { readonly cacheBytes: number, shrinkCache(): void }
  readonly partitions: { readonly count: number }
}

/** `tick` must be called once a second. The main thread wakes this one when that is not enough. */
export function followMemory (
  init: ReactorInit,
  { memory, memoryPressure }: ReactorIo,
  counters: ThreadCounters,
  { logs, partitions }: Holders
): { tick(): void, close(): void } {
  memory.onPressure(() => logs.shrinkCache())
  memory.report('caches', () => logs.cacheBytes)
  memory.report('partitions', () => partitions.count * replicaBytes)
  const follow = (): void => {
    memory.refresh()
    memoryPressure?.check()
  }
  const stopListening = memoryPressure && new MemoryBoard(init.memoryBoard).listen(follow)
  return {
    tick: () => {
      follow()
      const uses = memory.uses()
      for (const [index, use] of memoryUses.entries()) counters.set(metrics.memoryUseBytes, uses.get(use) ?? 0, index)
      counters.set(metrics.memoryClaimedBytes, memory.allocatedBytes)
      counters.set(metrics.memoryWaitingClaims, memory.waiting)
    },
    close: () => stopListening?.()
  }
}
