/** Keeps a reactor thread in step with the main thread's measurements, and sets its gauges of memory. */
import { memoryUses } from '../../runtime/metrics/memory-uses.ts'
import { type MetricRow, metrics } from '../../runtime/metrics/metrics.ts'
import { MemoryBoard } from '../../runtime/memory-board.ts'
import type { ReactorInit } from '../actor-specs.ts'
import type { ReactorPorts } from './reactor-ports.ts'

/** What a replica typically takes at rest. */
const replicaBytes = 64 * 1024

interface Holders {
  readonly logs: { readonly cacheBytes: number, shrinkCache(): void }
  readonly partitions: { readonly count: number }
}

/** `tick` must be called once a second. The main thread wakes this one when that is not enough. */
export function followMemory (
  init: ReactorInit,
  { memory, memoryPressure }: ReactorPorts,
  row: MetricRow,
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
      for (const [index, use] of memoryUses.entries()) row.set(metrics.memoryUseBytes, uses.get(use) ?? 0, index)
      row.set(metrics.memoryClaimedBytes, memory.claimedBytes)
      row.set(metrics.memoryWaitingClaims, memory.waiting)
    },
    close: () => stopListening?.()
  }
}
