/** A cluster grows to nine brokers in three racks while clients work, is rebalanced, and then loses each rack. */
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import type { PlanInput } from '../../../src/protocol/domain/placement/layout.ts'
import { placeEvenly, placeOn, type Plan } from '../../../src/protocol/domain/placement/planner.ts'
import type { AnyApi, RequestToWrite, ResponseToRead } from '../../../src/protocol/api.ts'
import { clusterStatus } from '../../../src/protocol/apis/cluster-status.ts'
import { createTopics } from '../../../src/protocol/apis/create-topics.ts'
import { drainBroker } from '../../../src/protocol/apis/drain-broker.ts'
import { metadata } from '../../../src/protocol/apis/metadata.ts'
import { produce } from '../../../src/protocol/apis/produce.ts'
import { rebalance } from '../../../src/protocol/apis/rebalance.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import { drawStory, type Event, founderCount, placementFaults, rackNames } from '../../trials/racks/story.ts'
import type { Response, SimClient } from '../clients/sim-client.ts'
import type { Battlefield } from '../faults/fault-kind.ts'
import type { SimBroker } from '../sim-broker.ts'
import { producers } from './clients.ts'
import type { Scenario } from './scenario.ts'

const settleMsMax = 60_000
/** The time within which work must resume after the loss of a rack. */
const resumeMsMax = 15_000
const timeoutMs = 2000

export const racks = {
  'racks-rebalanced': {
    story: 'After random additions, drains and outages, a rebalance lets nine brokers survive the loss of any rack.',
    shape: { brokers: 9, founders: founderCount, partitions: 3, producers: producers(1, 500) },
    script: [],
    direct: field => {
      const { racks, events } = drawStory(field.random, 7)
      for (const [index, rack] of racks.entries()) field.brokers[index]!.configure({ rack })
      return client => new Director(field, client).run(events, racks)
    }
  }
} satisfies Record<string, Scenario>

/** A broker's number is also its node id, because the brokers join one after another. */
class Director {
  readonly #field: Battlefield
  readonly #client: SimClient

  constructor (field: Battlefield, client: SimClient) {
    this.#field = field
    this.#client = client
  }

  run (events: readonly Event[], racks: readonly string[]): void {
    for (const event of events) this.#play(event)
    for (const { number } of this.#field.brokers) this.#insist(drainBroker, { brokerId: number, drain: false })
    this.#insist(rebalance, { moves: this.#plan(placeEvenly) })
    const controller = [this.#insist(clusterStatus, {}).controllerId - 1]
    for (const kind of ['kill', 'restart'] as const) this.#play({ kind, brokers: controller })
    const rest = this.#plan(placeEvenly)
    const { brokers, voters } = this.#insist(clusterStatus, {})
    this.#reject([
      ...rest.map(move => `a second plan has ${JSON.stringify(move)}`),
      ...placementFaults('the metadata', [voters.map(({ nodeId }) => nodeId)], brokers),
      ...this.#topics().flatMap(({ name, partitions }) =>
        placementFaults(name!, partitions.map(({ replicaNodes }) => replicaNodes), brokers)
      )
    ])
    for (const rack of rackNames) {
      const lost = [...racks.keys()].filter(index => racks[index] === rack)
      this.#play({ kind: 'kill', brokers: lost })
      this.#until(`all partitions take writes without rack ${rack}`, resumeMsMax, () => {
        this.#play({ kind: 'create', topic: `without-${rack}`, partitions: 1 })
        return this.#topics().some(({ name }) => name === `without-${rack}`) && this.#writesToAll()
      })
      this.#play({ kind: 'restart', brokers: lost })
      this.#settle()
    }
  }

  #play (event: Event): void {
    const { world, brokers, random } = this.#field
    if (event.kind === 'create') {
      const topics = [{ name: event.topic, numPartitions: event.partitions, replicationFactor: 3 }]
      this.#call(createTopics, 7, { topics, timeoutMs })
    } else if ('brokers' in event) {
      const action = event.kind === 'kill' ? 'kill' : 'start'
      for (const index of event.brokers) world.plan(0, action, undefined, () => brokers[index]![action]())
      // Some outages outlast a session, so that the brokers are fenced.
      const isLong = action === 'kill' && event.brokers.length > 0 && random.next() < 0.25
      world.run(world.nowMs + (isLong ? 7500 : 1 + 1000 * random.next()))
    } else if (event.kind === 'join') {
      brokers[event.broker]!.start()
      const hasJoined = (): boolean => this.#insist(clusterStatus, {}).brokers[event.broker]?.fenced === false
      this.#until('a broker joins', settleMsMax, hasJoined)
    } else if (event.kind === 'add') {
      this.#insist(rebalance, { moves: this.#plan(input => placeOn(event.broker + 1, input)) })
    } else {
      this.#call(drainBroker, 0, { brokerId: event.broker + 1, drain: event.kind === 'drain' })
    }
  }

  #settle (): void {
    this.#until('the moves end, and all replicas are in sync', settleMsMax, () => {
      const { brokers, reassigning, underReplicated } = this.#insist(clusterStatus, {})
      return brokers.every(({ fenced }) => !fenced) && reassigning + underReplicated === 0 &&
        this.#insist(rebalance, {}).left === 0
    })
    // The controller changes voters, and starts the moves of a drain, at its next tick.
    this.#field.world.run(this.#field.world.nowMs + 1500)
  }

  #plan (place: (input: PlanInput) => Plan): Array<{ topic: string, partition: number, replicas: readonly number[] }> {
    this.#settle()
    const topics = this.#topics()
    const plan = place({
      brokers: this.#insist(clusterStatus, {}).brokers.map(({ nodeId, rack, draining }) => {
        return { id: nodeId, rack, bytes: 0, state: draining ? 'draining' : 'live' }
      }),
      // The replicas that a move is removing are listed last.
      topics: topics.map(({ partitions }) => ({
        partitions: partitions.map(({ replicaNodes }) => ({ replicas: replicaNodes.slice(0, 3) }))
      }))
    })
    return topics.flatMap(({ name, partitions }, index) =>
      plan[index]!.map((replicas, partition) => ({ topic: name!, partition, replicas }))
        .filter(({ partition, replicas }) => String(replicas) !== String(partitions[partition]!.replicaNodes))
    )
  }

  /** The clients' own topic only needs leaders, because its history accounts for every record. */
  #writesToAll (): boolean {
    return this.#topics().every(({ name, partitions }) => partitions.every(({ leaderId }, index) => {
      const leader = this.#field.brokers[leaderId - 1]
      if (leader?.runs !== true) return false
      if (name === this.#client.topic) return true
      const records = buildBatch({ records: [{ value: Uint8Array.of(1) }] })
      const request = { acks: -1, timeoutMs, topics: [{ name: name!, partitions: [{ index, records }] }] }
      return this.#call(produce, 9, request, leader)?.topics[0]?.partitions[0]?.errorCode === ErrorCode.NONE
    }))
  }

  #topics (): ResponseToRead<typeof metadata>['topics'] {
    return this.#insist(metadata, { topics: null }, 12).topics
  }

  #insist<A extends AnyApi> (api: A, request: RequestToWrite<A>, version = 0): ResponseToRead<A> {
    let response: Response<A>
    this.#until(`${api.name} succeeds`, settleMsMax, () => {
      response = this.#call(api, version, request)
      return response !== undefined && !(response as { errorCode?: number }).errorCode
    })
    return response!
  }

  #call<A extends AnyApi> (api: A, version: number, request: RequestToWrite<A>, broker?: SimBroker): Response<A> {
    const { world, brokers } = this.#field
    const responses: Array<Response<A>> = []
    broker ??= this.#client.pick(...brokers.filter(({ runs }) => runs))
    this.#client.call(broker, api, version, request, response => responses.push(response))
    world.run(Infinity, () => responses.length > 0)
    return responses[0]
  }

  #until (what: string, withinMs: number, holds: () => boolean): void {
    const { world } = this.#field
    for (const endMs = world.nowMs + withinMs; !holds(); world.run(world.nowMs + 250)) {
      if (world.nowMs > endMs) this.#reject([`waited ${withinMs} ms in vain until ${what}`])
    }
  }

  #reject (faults: readonly string[]): void {
    const { world } = this.#field
    if (faults.length > 0) world.violate('ScriptPlayed', faults.join('; '))
    world.run(world.nowMs)
  }
}
