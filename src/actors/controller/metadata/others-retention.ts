/** Reads from the metadata how long the other brokers would keep the messages of a tiered topic. */
import type { MemberId } from '../../../base/ids.ts'
import { type BrokerRetention, longestRetention } from '../../../config/agreed-retention.ts'
import type { MetadataState } from './state.ts'

/** Brokers count until they are removed, also while they are down. So do founders that have not registered yet. */
export function othersRetention (state: MetadataState, self: MemberId): BrokerRetention {
  const others = [...state.brokers.values(), ...state.awaitedFounders()].filter(({ member }) => member !== self)
  return longestRetention(others.map(({ nodeId }) => state.brokers.get(nodeId)?.retention))
}
