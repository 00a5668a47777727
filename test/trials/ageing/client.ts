/**
 * A client whose calls block: each runs the simulation until its response is there, so the workload reads as a script.
 */
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import type { AnyApi, RequestToWrite, ResponseToRead } from '../../../src/protocol/api.ts'
import { findCoordinator } from '../../../src/protocol/apis/find-coordinator.ts'
import { metadata } from '../../../src/protocol/apis/metadata.ts'
import type { Server } from '../../sim/client-network.ts'
import { type Response, SimClient } from '../../sim/clients/sim-client.ts'
import type { Machines } from './machines.ts'

const attemptsMax = 100
const retryMs = 300
const requestMs = 35_000

/** Finds the broker for a request; undefined if there is none at the moment. */
export type Route = () => Server | undefined

export class BlockingClient {
  readonly #machines: Machines
  readonly #client: SimClient

  constructor (machines: Machines) {
    const { world, network, brokers } = this.#machines = machines
    this.#client = new SimClient({ name: 'ageing', world, net: network, servers: brokers, topic: '' })
  }

  readonly anyBroker: Route = () => this.#client.anyServer()

  leader (name: string, partition = 0): Route {
    return () => {
      const response = this.#once(this.anyBroker(), metadata, 12, { topics: [{ name }], allowAutoTopicCreation: false })
      const leaderId = response?.topics[0]?.partitions[partition]?.leaderId
      // The topic of the job queue is created by the first request about jobs, which any broker takes.
      return this.#at(response?.brokers.find(({ nodeId }) => nodeId === leaderId)?.host) ?? this.anyBroker()
    }
  }

  coordinator (keyType: number, key: string): Route {
    return () => {
      return this.#at(
        this.#once(this.anyBroker(), findCoordinator, 4, { keyType, coordinatorKeys: [key] })?.coordinators[0]?.host
      )
    }
  }

  /** Retries until the response has no error at any level, or one that the caller expects. */
  call<A extends AnyApi> (
    route: Route,
    api: A,
    version: number,
    request: RequestToWrite<A>,
    isExpected?: (response: ResponseToRead<A>) => boolean
  ): ResponseToRead<A> {
    let response: Response<A>
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      response = this.#once(route(), api, version, request)
      if (response !== undefined && (!hasError(response) || isExpected?.(response))) return response
      this.#machines.run(retryMs)
    }
    throw new Error(`${api.name} keeps failing; its last response: ${JSON.stringify(response!)?.slice(0, 500)}`)
  }

  #once<A extends AnyApi> (
    server: Server | undefined,
    api: A,
    version: number,
    request: RequestToWrite<A>
  ): Response<A> {
    if (server === undefined) return undefined
    let result: { response: Response<A> } | undefined
    this.#client.call(server, api, version, request, response => {
      result = { response }
    }, requestMs)
    this.#machines.until(`${api.name} is answered`, () => result !== undefined)
    return result!.response
  }

  #at (host: string | undefined): Server | undefined {
    return this.#machines.brokers.find(({ number }) => host === `b${number}`)
  }
}

function hasError (value: unknown): boolean {
  if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value)) return false
  return Object.entries(value).some(([name, inner]) =>
    name === 'errorCode' ? inner !== ErrorCode.NONE : hasError(inner)
  )
}
