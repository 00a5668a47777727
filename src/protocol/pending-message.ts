/** The fields that the APIs for pending messages share, to identify a message and to describe it. */
import { array, bool, byteString, type Fields, int16, int32, int64, int8, string, uuid, zeroUuid } from './schema.ts'

/** A topic is identified by its name or, if the name is empty, by its id. */
export const topicName = { name: string().or(''), topicId: uuid().or(zeroUuid) }

/** The error fields of one partition's result. */
export const partitionError = { errorCode: int16(), errorMessage: string().nullable().or(null) }

/**
 * Identifies a message by the offset in its id or, if that is -1, by its idempotency key, which is unique in the
 * partition.
 */
export const pendingName = {
  offset: int64().or(-1),
  ownId: string().nullable().or(null),
  /** If not 0, a change fails with INVALID_UPDATE_VERSION unless the message has this `dueMs`. */
  ifDueMs: int64().tagged(0)
}

export const messagesRequest = {
  topics: array({
    ...topicName,
    partitions: array({ index: int32(), messages: array(pendingName) })
  })
}

/** Describes a pending message. `state` is a `PendingStatus`; see domain/pending-status.ts. */
export const pendingMessage = {
  errorCode: int16().or(0),
  offset: int64().or(-1),
  ownId: string().nullable().or(null),
  state: int8().or(0),
  dueMs: int64().or(-1),
  attempts: int32().or(0),
  bytes: int32().or(0),
  /**
   * The offset at which consumers find the message, or -1 if it is not delivered or the broker has forgotten the
   * offset.
   */
  deliveredOffset: int64().or(-1),
  /** -1 if the message has the default priority. */
  priority: int32().or(-1).tagged(0),
  /** For a message on hold: the delay that starts when it is released. Until then, `dueMs` is when it expires. */
  afterReleaseMs: int64().or(-1).tagged(1),
  /** The idempotency key of the message that this one cancels or releases when it is delivered. */
  cancels: string().or('').tagged(2),
  releases: string().or('').tagged(3),
  /** Whether a request to cancel or release this message cannot take effect until an open transaction ends. */
  awaitsTransaction: bool().or(false).tagged(4)
}

/** A response with an error or these fields for each partition. */
export const partitionResults = <const F extends Fields>(fields: F) => ({
  throttleTimeMs: int32().or(0),
  topics: array({ ...topicName, partitions: array({ index: int32(), ...partitionError, ...fields }) })
})

export const messagesResponse = partitionResults({ messages: array(pendingMessage).or([]) })

/** The request fields shared by the APIs that store messages for later delivery. */
export const batchesStored = {
  timeoutMs: int32(),
  topics: array({
    ...topicName,
    partitions: array({
      index: int32(),
      records: byteString().nullable(),
      keyPartitions: int32().or(0).tagged(0),
      partitionCount: int32().or(0).tagged(1)
    })
  })
}

export const batchesResponse = {
  throttleTimeMs: int32().or(0),
  topics: array({
    ...topicName,
    partitions: array({
      index: int32(),
      errorCode: int16(),
      errorMessage: string().nullable(),
      /**
       * The index of the record that caused the batch to be rejected, or -1. The client may resend the other records
       * without it.
       */
      badRecord: int32().or(-1),
      /** The offset in a delayed message's id is this base offset plus the message's index in the batch. */
      baseOffset: int64().or(-1),
      /** A `Match` for each record, if any cancels, releases or replaces a message now; see domain/conditions.ts. */
      matches: array(int64()).nullable().tagged(0)
    })
  })
}
