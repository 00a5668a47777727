/** Encodes the frequent messages of share groups for the ring buffers between threads. */
import {
  bytes,
  codec,
  flag,
  float64,
  int32,
  list,
  optional,
  reply,
  request,
  struct,
  text
} from '../../../runtime/declared-codec.ts'
import type {
  RecordsExpiry,
  ShareAcknowledge,
  ShareAcknowledged,
  ShareAcquire,
  ShareAcquired,
  ShareReady,
  ShareUnwatch,
  ShareWatch
} from './messages.ts'

const member = { ...request, groupId: text, memberId: text }
const ranges = list(float64)

export const shareCodecs = [
  codec<ShareAcknowledge>('share-acknowledge', 60, {
    ...member,
    ranges,
    closes: flag,
    opens: flag,
    waits: optional(ranges)
  }),
  codec<ShareAcknowledged>('share-acknowledged', 61, { ...reply, lockMs: int32 }),
  codec<ShareWatch>('share-watch', 62, { ...member, yields: flag, skipsRetries: flag }),
  codec<ShareReady>('share-ready', 63, { ...reply, count: int32 }),
  codec<ShareUnwatch>('share-unwatch', 64, { ...request, groupId: text }),
  codec<ShareAcquire>('share-acquire', 65, {
    ...member,
    recordsMax: float64,
    bytesMax: float64,
    openResponses: optional(int32),
    retriesMax: optional(int32),
    handlers: optional(int32)
  }),
  codec<ShareAcquired>('share-acquired', 66, {
    ...reply,
    lockMs: int32,
    ranges,
    lapses: list(int32),
    postponements: optional(list(int32)),
    suspectsMax: optional(int32),
    retryCount: optional(int32),
    lostCount: float64,
    unreadableOffset: optional(float64),
    expiry: optional(struct<RecordsExpiry>({ expiredMs: float64, writtenMs: float64 })),
    records: bytes
  })
]
