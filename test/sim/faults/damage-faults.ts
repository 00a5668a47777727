/** Damage that a broker finds when it starts after a kill. Only scripts use it, and only on one replica. */
import type { FaultKind } from './fault-kind.ts'

/** The lowest byte of the two fields of a batch that no checksum covers. */
const stamps = { offset: 7, term: 15 }

export const damageFaults: readonly FaultKind[] = Object.entries(stamps).map(([stamp, at]) => ({
  name: `flipped-${stamp}`,
  evidence: 'bit-flipped',
  lastsMs: 3000,
  begin: ({ partition }, broker) => {
    broker.kill()
    broker.flipLastBatch(partition!, at)
    return () => broker.start()
  }
}))
