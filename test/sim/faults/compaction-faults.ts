/** What holds up compaction at one broker. `compaction-tuning.ts` carries it out. */
import type { FaultKind } from './fault-kind.ts'

export const compactionFaults: readonly FaultKind[] = [
  {
    name: 'late-cleaner',
    evidence: 'round-waits',
    lastsMs: 20_000,
    begin: (_field, { compactionFaults }) => {
      compactionFaults.lateCleaners++
      return () => {
        compactionFaults.lateCleaners--
      }
    }
  },
  {
    name: 'stalled-copy',
    evidence: 'copy-stalled',
    lastsMs: 20_000,
    begin: (_field, { compactionFaults }, strength) => {
      compactionFaults.copyShareMax = 1 - strength
      return () => {
        compactionFaults.copyShareMax = Infinity
      }
    }
  }
]
