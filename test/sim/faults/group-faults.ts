/** A fault that `groups/group-tuning.ts` carries out. */
import type { FaultKind } from './fault-kind.ts'

export const groupFaults: readonly FaultKind[] = [
  {
    // The broker's leaders are deposed without learning of it, and still reach the coordinators.
    name: 'lost-raft-messages',
    multi: true,
    lastsMs: 8000,
    begin: (_field, broker) => {
      broker.raftCuts++
      return () => {
        broker.raftCuts--
      }
    }
  }
]
