/**
 * Returns the brokers, the topics, and the leader of each partition.
 *
 * A null `topics` requests all topics; in version 0, which has no null, an empty list does. Version 4 adds automatic
 * creation, 10 topic ids in responses, 12 topic ids in requests (`name` is then null), and 13 a top-level error code.
 * Authorized operations are bit fields, and -2^31 means "not requested".
 *
 * A client that sets RingMQ's own field `comparesBrokers` gets `isInDoubt` from a broker that is unfit, fenced or
 * behind in the metadata, and should then ask another. Such a broker closes the connections of other clients instead.
 * That client also gets a topic's `ringmq.delay.key.partitions` as `keyPartitions`, if it is below the partition count.
 * `idTtlMs` tells it for how long the topic drops messages with a known `ringmq-id`, or 0, without DescribeConfigs.
 * Its `responderId` is the id of the broker that responds, which shows whether an address leads to the right one.
 * Its `originId` names the first cluster from which restores have led to this one. It is null if there was no restore,
 * and empty while the broker has not loaded its metadata.
 *
 * `nameFilter` narrows the list of all topics. An entry is a whole name, `STEM.` for any last part of a name, or
 * `TOPIC/` for the topics that hold the failed messages of that one. Other brokers ignore it. Unlike a request by name,
 * a list is never denied.
 */
import { defineApi } from '../api.ts'
import { array, bool, int16, int32, int64, string, uuid, zeroUuid } from '../schema.ts'

export const metadata = defineApi({
  key: 3,
  name: 'metadata',
  versions: [0, 13],
  flexibleSince: 9,
  request: {
    topics: array({
      topicId: uuid().since(10).or(zeroUuid),
      name: string().nullable(10)
    }).nullable(1),
    allowAutoTopicCreation: bool().since(4).or(true),
    includeClusterAuthorizedOperations: bool().since(8).until(10).or(false),
    includeTopicAuthorizedOperations: bool().since(8).or(false),
    comparesBrokers: bool().since(9).or(false).tagged(10000),
    nameFilter: array(string()).since(9).or([]).tagged(10001)
  },
  response: {
    throttleTimeMs: int32().since(3).or(0),
    brokers: array({
      nodeId: int32(),
      host: string(),
      port: int32(),
      rack: string().since(1).nullable(1)
    }),
    clusterId: string().since(2).nullable(2),
    controllerId: int32().since(1).or(-1),
    topics: array({
      errorCode: int16(),
      name: string().nullable(12),
      topicId: uuid().since(10).or(zeroUuid),
      isInternal: bool().since(1).or(false),
      partitions: array({
        errorCode: int16(),
        index: int32(),
        leaderId: int32(),
        leaderEpoch: int32().since(7).or(-1),
        replicaNodes: array(int32()),
        isrNodes: array(int32()),
        offlineReplicas: array(int32()).since(5).or([])
      }),
      topicAuthorizedOperations: int32().since(8).or(-0x80000000),
      keyPartitions: int32().since(9).or(0).tagged(10000),
      idTtlMs: int64().since(9).or(-1).tagged(10001)
    }),
    clusterAuthorizedOperations: int32().since(8).until(10).or(-0x80000000),
    errorCode: int16().since(13).or(0),
    isInDoubt: bool().since(9).or(false).tagged(10000),
    responderId: int32().since(9).or(-1).tagged(10001),
    originId: string().since(9).nullable(9).tagged(10002)
  }
})
