/** Asks who coordinates one group or one transactional id, whoever that is at the moment. */
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import type { AnyApi, RequestToWrite } from '../../../src/protocol/api.ts'
import { findCoordinator } from '../../../src/protocol/apis/find-coordinator.ts'
import type { Server } from '../client-network.ts'
import type { Response, SimClient } from './sim-client.ts'

export const CoordinatorKey = { group: 0, transaction: 1 } as const

const findVersion = 4
/** The first one who asks waits until there is a topic for what is asked about. */
const findMs = 8000
const retryMs = 200
const lateMsMax = 4000
/** The client's timeout for a request that is held up: short, so that much happens before the request arrives. */
const givenUpMs = 100
/** Longer than any broker is silent, shorter than a session. */
const requestMs = 3000

export class Coordinator {
  readonly #client: SimClient
  readonly #keyType: number
  readonly #key: string
  readonly #lateShare: number
  #server: Server | undefined

  /** @param lateShare  the share of requests that are held up in the network until long after the client gave up */
  constructor (client: SimClient, keyType: number, key: string, lateShare = 0) {
    this.#lateShare = lateShare
    this.#client = client
    this.#keyType = keyType
    this.#key = key
  }

  get server (): Server | undefined {
    return this.#server
  }

  /** Asks when it has found the coordinator, however long that takes. `done` may be told that there is no answer. */
  ask<A extends AnyApi> (
    api: A,
    version: number,
    request: () => RequestToWrite<A>,
    errorOf: (response: NonNullable<Response<A>>) => number,
    done: (response: Response<A>) => void,
    timeoutMs = requestMs
  ): void {
    const server = this.#server
    if (server === undefined) return this.#find(() => this.ask(api, version, request, errorOf, done, timeoutMs))
    const isLate = this.#client.random.next() < this.#lateShare
    if (isLate) this.#client.holdUp(server, lateMsMax * this.#client.random.next())
    this.#client.call(server, api, version, request(), response => {
      const errorCode = response === undefined ? ErrorCode.NOT_COORDINATOR : errorOf(response)
      if (errorCode === ErrorCode.NOT_COORDINATOR || errorCode === ErrorCode.COORDINATOR_NOT_AVAILABLE) {
        this.#server = undefined
      }
      done(response)
    }, isLate ? givenUpMs : timeoutMs)
  }

  #find (done: () => void): void {
    const client = this.#client
    client.call(client.anyServer(), findCoordinator, findVersion, {
      keyType: this.#keyType,
      coordinatorKeys: [this.#key]
    }, response => {
      const found = response?.coordinators[0]
      if (found?.errorCode === ErrorCode.NONE) {
        this.#server = client.servers.find(({ number }) => found.host === `b${number}`)
      }
      client.world.note(
        'coordinator',
        0,
        () => `${client.name}: ${this.#key} belongs to ${this.#server?.number ?? 'nobody'}`
      )
      if (this.#server === undefined) client.backOff(retryMs, done)
      else client.later(0, done)
    }, findMs)
  }
}
