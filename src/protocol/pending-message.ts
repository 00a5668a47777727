/** What the APIs about pending messages have in common: how they name a message, and what they say of it. */
import { array, byteString, int16, int32, int64, int8, string, uuid, zeroUuid } from './schema.ts'

/** A topic is named, or has an empty name and an id. */
export const topicName = { name: string().or(''), topicId: uuid().or(zeroUuid) }

/** Why a partition did not do what it was asked. */
export const partitionError = { errorCode: int16(), errorMessage: string().nullable().or(null) }

/** Names one message: by the offset in its id, or, with -1, by its own id, which is unique in its partition. */
const name = {
  offset: int64().or(-1),
  ownId: string().nullable().or(null)
}

export const messagesRequest = {
  topics: array({
    ...topicName,
    partitions: array({ index: int32(), messages: array(name) })
  })
}

/** `state`: see `PendingStatus` of base/domain/pending-status.ts. */
export const pendingMessage = {
  errorCode: int16().or(0),
  offset: int64().or(-1),
  ownId: string().nullable().or(null),
  state: int8().or(0),
  dueMs: int64().or(-1),
  attempts: int32().or(0),
  bytes: int32().or(0),
  /** Where consumers find the message; -1: it is not delivered, or that is forgotten. */
  deliveredOffset: int64().or(-1)
}

export const messagesResponse = {
  throttleTimeMs: int32().or(0),
  topics: array({
    ...topicName,
    partitions: array({
      index: int32(),
      ...partitionError,
      messages: array(pendingMessage).or([])
    })
  })
}

/** Batches with messages that become pending. */
export const batchesStored = {
  timeoutMs: int32(),
  topics: array({
    ...topicName,
    partitions: array({ index: int32(), records: byteString().nullable() })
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
      /** Of a batch that was refused for one of its messages: the place of that one. The others may be sent again without it. */
      badRecord: int32().or(-1),
      /** The offset in the id of a delayed message is this one plus its place in the batch. */
      baseOffset: int64().or(-1)
    })
  })
}
