/**
 * A commit stores one leader epoch, of either of two kinds. Kafka's kind proves nothing about the log, because Sarama
 * commits the epoch that it found at its start with all later offsets. The SDK's kind, a *fetched epoch*, is that of
 * the batch before the offset. It is stored as a number below -1, and other clients never see it, so they cannot carry
 * it over to their own offsets.
 */

export const storedEpoch = (committedLeaderEpoch: number, fetchedEpoch: number): number =>
  fetchedEpoch >= 0 && fetchedEpoch < 2 ** 31 - 1 ? -2 - fetchedEpoch : Math.max(committedLeaderEpoch, -1)

/** Returns the fields of an OffsetFetch response. */
export const epochsOf = (
  stored: number,
  includesFetched: boolean
): { committedLeaderEpoch: number, fetchedEpoch?: number } =>
  stored < -1 && includesFetched
    ? { committedLeaderEpoch: -1, fetchedEpoch: -2 - stored }
    : { committedLeaderEpoch: Math.max(stored, -1) }
