/**
 * In a run without faults, nobody may notice the moves between threads, except as a short delay.
 *
 * MovesKeepTerms: while partitions move between threads without faults, no Raft group begins a new term.
 *
 * MovesFailNothing: the leaders of the main topic answer every request, and none with an error that says they cannot
 * serve.
 *
 * MovesDelayLittle: a waiting consumer, with or without a fetch session, has each message within 300 ms of its commit.
 */
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { fetch } from '../../../src/protocol/apis/fetch.ts'
import { splitBatches } from '../../storage/log/kit.ts'
import { SimClient } from '../clients/sim-client.ts'
import type { GroupView } from '../group-view.ts'
import type { Cluster } from '../health/cluster.ts'
import { override } from '../mutations/mutation.ts'
import { visibleEndOf } from '../offset-view.ts'
import { topicsOfSubjects } from '../topics.ts'

/** By then, the preferred leaders lead, and the clients know them. */
const settleMs = 1500
/** A waiting consumer has each message this long after its commit. Its fetches wait far longer. */
const lateMsMax = 300
const maxWaitMs = 2500
const checkMs = 50
const fetchVersion = 12
/** The errors with which a partition says that it cannot serve. Others are answers, such as a fenced producer's. */
const failures: readonly number[] = [
  ErrorCode.UNKNOWN_SERVER_ERROR,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.LEADER_NOT_AVAILABLE,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.REQUEST_TIMED_OUT,
  ErrorCode.NOT_ENOUGH_REPLICAS,
  ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
  ErrorCode.KAFKA_STORAGE_ERROR,
  ErrorCode.FENCED_LEADER_EPOCH,
  ErrorCode.UNKNOWN_LEADER_EPOCH,
  ErrorCode.OFFSET_NOT_AVAILABLE
]

interface ByPartition {
  readonly topics?: ReadonlyArray<{ readonly partitions?: ReadonlyArray<{ index: number, errorCode?: number }> }>
}

const termOf = ({ replicas }: GroupView): number => Math.max(...replicas.values().map(({ term }) => term))

export class Calm {
  /** Ends the watch of the clients' requests. */
  readonly end: () => void
  readonly #cluster: Cluster
  readonly #readers: Reader[]
  readonly #terms: ReadonlyMap<GroupView, number>
  #isOver = false

  /** Lets the cluster settle first. */
  constructor (cluster: Cluster) {
    const { world, brokers: servers, clients: net, shape, watch } = this.#cluster = cluster
    net.lateShare = 0
    this.#readers = Array.from(
      { length: 2 * shape.partitions },
      (_, i) =>
        new Reader(
          new SimClient({ name: `reader-${i}`, world, net, servers, topic: topicsOfSubjects.main }),
          i >> 1,
          i % 2 === 0
        )
    )
    world.run(world.nowMs + settleMs)
    this.#terms = new Map(watch.groups.map(group => [group, termOf(group)]))
    const calm = this
    this.end = override(
      SimClient.prototype,
      'call',
      call =>
        function (this: SimClient, server, api, version, request, done, timeoutMs) {
          call.call(this, server, api, version, request, response => {
            if (!calm.#isOver && this.topic === topicsOfSubjects.main) {
              calm.#judge(this, server.number, api.name, response)
            }
            done(response as never)
          }, timeoutMs)
        }
    )
    this.#check()
  }

  /** Waits for the effects of the last moves. */
  finish (): void {
    const { world } = this.#cluster
    world.run(world.nowMs + 2 * lateMsMax)
    this.#isOver = true
    for (const reader of this.#readers) reader.isStopped = true
  }

  #judge ({ name, topicId }: SimClient, broker: number, api: string, response: unknown): void {
    const { world, watch } = this.#cluster
    const fail = (what: string): void =>
      world.violate('MovesFailNothing', `${name} at broker ${broker}: ${api} ${what}`)
    if (response === undefined) return fail('has no response')
    for (const { index, errorCode = 0 } of (response as ByPartition).topics?.[0]?.partitions ?? []) {
      // Some clients ask a follower on purpose.
      const group = watch.groupIn(`${topicId}-${index}`)
      if (failures.includes(errorCode) && group?.leaders.get(termOf(group)) === broker) {
        fail(`gets error ${errorCode} for partition ${index}`)
      }
    }
  }

  #check (): void {
    if (this.#isOver) return
    const { world, watch } = this.#cluster
    for (const [group, term] of this.#terms) {
      // A group that had no leader yet still needs its first election.
      if (termOf(group) > Math.max(1, term)) world.violate('MovesKeepTerms', `${group.name} has left term ${term}`)
    }
    for (const reader of this.#readers) {
      const { client, index } = reader
      const group = watch.groupIn(`${client.topicId}-${index}`)!
      const end = visibleEndOf(group, group.committedEnd)
      client.later(lateMsMax, () => {
        if (reader.isStopped || reader.position >= end) return
        const what = `lacks offset ${reader.position} of partition ${index} for ${lateMsMax} ms`
        world.violate('MovesDelayLittle', `${client.name} ${what}`)
      })
    }
    world.plan(checkMs, 'check', undefined, () => this.#check())
  }
}

/** Always waits at the end of one partition, with or without a fetch session. */
class Reader {
  readonly client: SimClient
  readonly index: number
  position = 0
  isStopped = false
  readonly #hasSession: boolean

  constructor (client: SimClient, index: number, hasSession: boolean) {
    this.client = client
    this.index = index
    this.#hasSession = hasSession
    this.#open()
  }

  #open (): void {
    this.client.refresh(() => this.#fetch(0, this.#hasSession ? 0 : -1, true))
  }

  #fetch (sessionId: number, sessionEpoch: number, hasAdvanced: boolean): void {
    if (this.isStopped) return
    const { client, index, position: fetchOffset } = this
    const server = client.leaderOf(index)
    if (server === undefined) return this.#open()
    const partitions = [{ index, fetchOffset, partitionMaxBytes: 65_536 }]
    const topics = hasAdvanced || sessionId === 0 ? [{ name: client.topic, partitions }] : []
    const request = { sessionId, sessionEpoch, maxWaitMs, minBytes: 1, maxBytes: 65_536, topics }
    client.call(server, fetch, fetchVersion, request, response => {
      const reply = response?.topics[0]?.partitions[0]
      if (response?.errorCode !== ErrorCode.NONE || reply?.errorCode) return this.#open()
      this.position = splitBatches(reply?.records ?? new Uint8Array(0)).at(-1)?.next ?? fetchOffset
      this.#fetch(response.sessionId, this.#hasSession ? sessionEpoch + 1 : -1, this.position > fetchOffset)
    })
  }
}
