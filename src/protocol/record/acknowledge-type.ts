/**
 * What a share consumer says about an offset. `gap` means that the offset has no record. `giveBack` is RingMQ's own: it
 * releases a record on which no work has begun, without counting the delivery. So is `isolate`: it renews the lock
 * of a suspect, and says that the consumer now works on nothing else. `accompany` renews it, and takes that back.
 */
export const AcknowledgeType = {
  gap: 0,
  accept: 1,
  release: 2,
  reject: 3,
  renew: 4,
  giveBack: 64,
  isolate: 65,
  accompany: 66
} as const
export type AcknowledgeType = typeof AcknowledgeType[keyof typeof AcknowledgeType]

export const renews = (type: number): boolean =>
  type === AcknowledgeType.renew || type === AcknowledgeType.isolate || type === AcknowledgeType.accompany
