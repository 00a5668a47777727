/**
 * Brokers below `levelFor.pending` cannot read the log entries of delayed and half messages. A topic can have
 * `ringmq.delay=true` only from that level on, so a partition with that setting needs no further check. Code that
 * accepts pending messages for other topics must call {@link pendingProblem}.
 */
import { levelFor } from './versions.ts'

/** Returns why a cluster at this feature level rejects pending messages, or undefined if it accepts them. */
export function pendingProblem (featureLevel: number): string | undefined {
  if (featureLevel >= levelFor.pending) return undefined
  return `delayed and half messages need feature level ${levelFor.pending}, and the cluster is at level ` +
    `${featureLevel}; after all brokers are upgraded, run: ringmq cluster upgrade`
}
