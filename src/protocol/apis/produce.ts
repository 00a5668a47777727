/**
 * Appends record batches. With acks 0 there is no response.
 *
 * Versions 0 to 2 carry older record formats, and the broker rejects them with UNSUPPORTED_VERSION. They are still
 * advertised, because librdkafka compresses only if it sees them. Version 3 adds the transactional id, 7 allows zstd, 8
 * reports which record was invalid, 10 reports the new leader, and 13 names topics by id.
 *
 * Tags from 10000 on are RingMQ's own. A response has one only if the request asks for it, because not every client
 * skips unknown tags.
 */
import { defineApi } from '../api.ts'
import { leaderEndpoints, newLeader } from '../common-fields.ts'
import { array, bool, byteString, int16, int32, int64, int8, string, uuid, zeroUuid } from '../schema.ts'

export const produce = defineApi({
  key: 0,
  name: 'produce',
  versions: [3, 13],
  advertisedFrom: 0,
  flexibleSince: 9,
  request: {
    transactionalId: string().since(3).nullable(3),
    acks: int16(),
    timeoutMs: int32(),
    topics: array({
      name: string().until(12).or(''),
      topicId: uuid().since(13).or(zeroUuid),
      partitions: array({
        index: int32(),
        records: byteString().nullable(),
        /** Cancels (1) or releases (2) delayed messages as these records are stored. The indexes must ascend. */
        signals: array({ index: int32(), action: int8(), target: string() }).since(9).nullable(9).tagged(10000),
        /** Lets the batch's delay headers act whatever the topic's settings are. */
        delays: bool().since(9).or(false).tagged(10001)
      })
    }),
    countsDuplicates: bool().since(9).or(false).tagged(10000)
  },
  response: {
    topics: array({
      name: string().until(12).or(''),
      topicId: uuid().since(13).or(zeroUuid),
      partitions: array({
        index: int32(),
        errorCode: int16(),
        baseOffset: int64(),
        logAppendTimeMs: int64().since(2).or(-1),
        logStartOffset: int64().since(5).or(-1),
        recordErrors: array({
          batchIndex: int32(),
          message: string().nullable()
        }).since(8).or([]),
        errorMessage: string().since(8).nullable(8),
        currentLeader: newLeader.since(10).nullable().tagged(0),
        /** The number of messages in the batch that `ringmq.dedup` dropped as duplicates. */
        duplicateCount: int32().since(9).or(0).tagged(10000),
        /** A `Match` for each record, if the broker has stored the `signals`; see domain/conditions.ts. */
        matches: array(int64()).since(9).nullable(9).tagged(10001)
      })
    }),
    throttleTimeMs: int32().since(1).or(0),
    nodeEndpoints: leaderEndpoints.since(10).tagged(0)
  }
})
