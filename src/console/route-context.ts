/**
 * The context of a route for one request: the caller, and clients that act as the caller. Brokers check, count and
 * audit the requests of these clients like those of any other, so no route checks rights itself.
 */
import type { Cluster } from '../client/cluster/cluster.ts'
import { JobClient } from '../client/jobs/job-client.ts'
import { clientOn, type OpenClient } from '../client/open-client.ts'
import { RingMQ } from '../client/ringmq.ts'
import type { AnyApi, RequestToWrite, ResponseToRead } from '../protocol/api.ts'
import type { Caller } from '../security/caller.ts'
import type { ConsoleStart } from '../security/delegation.ts'

/** The clients of one caller. They share one pool of connections and outlive a request, so no route may close them. */
export interface Clients {
  readonly client: RingMQ
  /** The cluster's metadata and connection pool. A long poll must open its own connection with `openTo`. */
  readonly cluster: Cluster
  /** The SDK's internal components, for operations that the public `client` does not offer. */
  readonly dependencies: OpenClient
  readonly jobs: JobClient
  /** Sends one request, without retries. @param broker  the id of the broker to ask; any broker by default */
  request<A extends AnyApi>(
    api: A,
    version: number,
    request: RequestToWrite<A>,
    broker?: number
  ): Promise<ResponseToRead<A>>
}

export interface RouteContext extends Clients, Pick<ConsoleStart, 'registry'> {
  readonly caller: Caller
  /** The request's body. Reading it from the `Request` would make a copy that no limit counts. */
  readonly body: Buffer
  /** Whether the caller is authenticated by a cookie from the console's login form. */
  readonly hasCookie?: boolean
  readonly clusterId?: string
  /** The path prefix under which a proxy serves the console, taken from the setting `http.public_url`. */
  readonly pathPrefix?: string | undefined
  /** The id of the broker that received the HTTP request. */
  readonly nodeId: number
  /** Aborted when the response is complete, the client has left, or its login has ended. */
  readonly signal: AbortSignal
}

/** The environment type for the Hono router. Handlers find the caller and its clients at `env.context`. */
export interface RouteEnv {
  readonly Bindings: { readonly context: RouteContext }
}

export function clientsOn (cluster: Cluster): Clients {
  return {
    client: RingMQ.on(cluster),
    cluster,
    dependencies: clientOn(cluster),
    jobs: new JobClient(cluster),
    request: async (api, version, request, broker) =>
      await (await (broker === undefined ? cluster.any() : cluster.to(broker))).request(api, version, request)
  }
}
