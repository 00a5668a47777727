/**
 * The order in which producers retry. The Java client, librdkafka and the SDK all hold a retry back while an earlier
 * batch of the partition is in flight to another broker, and `ReturningProducers` relies on that.
 */
import type { Server } from '../client-network.ts'

export interface Attempts {
  /** How often the batch was sent. */
  attempts: number
  /** The broker whose response it awaits, if any. */
  inFlightTo: Server | undefined
}

/** @param lane  the unacknowledged batches of the partition, in sequence order */
export function mustWait (lane: readonly Attempts[], batch: Attempts, leader: Server): boolean {
  return batch.attempts > 0 &&
    lane.slice(0, lane.indexOf(batch)).some(({ inFlightTo }) => inFlightTo !== undefined && inFlightTo !== leader)
}
