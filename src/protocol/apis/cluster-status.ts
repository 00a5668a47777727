/**
 * Describes the cluster as its active controller sees it. Kafka has parts of this in DescribeCluster and
 * DescribeQuorum. `silentMs` is the time since the last contact with a broker or member, or -1 if there was none.
 * `behind` counts a broker's replicas that are not in sync. If there is no controller, the response has an error
 * code, but still gives the brokers and the last backup as the responding broker knows them. `unfit` says why a
 * broker is unfit to lead: `disk`, `space`, `clock`, `archive`, `cut` or `flapping`. `isFull` says that its disk
 * refuses writes.
 * `waitingMoves` counts the moves that do not advance, by their cause and the broker that they wait for, or -1.
 */
import { defineApi } from '../api.ts'
import { responseHead } from '../common-fields.ts'
import { array, bool, int16, int32, int64, string, struct, uuid } from '../schema.ts'

const member = {
  memberId: int32(),
  nodeId: int32(),
  directoryId: uuid(),
  endOffset: int64(),
  silentMs: int64()
}

export const clusterStatus = defineApi({
  key: 10060,
  name: 'clusterStatus',
  versions: [0, 0],
  flexibleSince: 0,
  request: {},
  response: {
    ...responseHead,
    clusterId: string(),
    controllerId: int32().or(-1),
    term: int32().or(-1),
    highWatermark: int64().or(-1),
    featureLevel: int16().or(0),
    partitions: int32().or(0),
    leaderless: int32().or(0),
    underReplicated: int32().or(0),
    reassigning: int32().or(0),
    voters: array(member).or([]),
    observers: array(member).or([]),
    brokers: array({
      nodeId: int32(),
      memberId: int32(),
      name: string(),
      host: string(),
      port: int32(),
      raftHost: string(),
      raftPort: int32(),
      rack: string().nullable(),
      fenced: bool(),
      draining: bool(),
      leaving: bool(),
      replicas: int32(),
      leaders: int32(),
      behind: int32(),
      silentMs: int64(),
      unfit: string().nullable().tagged(0),
      isFull: bool().tagged(1)
    }).or([]),
    lastBackup: struct({ id: string(), createdMs: int64(), bytes: int64() }).nullable().tagged(0),
    waitingMoves: array({ cause: string(), broker: int32(), count: int32() }).tagged(1)
  }
})
