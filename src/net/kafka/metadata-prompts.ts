/**
 * Gets clients to refresh their metadata when a silent broker has been fenced. Its connections stay open, so they would
 * otherwise wait for it, often for several timeouts in a row. Kafka's protocol cannot announce new metadata, but
 * clients ask for it after losing a connection. So this broker closes those whose loss does no harm.
 *
 * - librdkafka loses the connections of consumers and idempotent producers, except at the live broker with the highest
 *   id. It then drops the silent broker with all its requests.
 * - franz-go loses a connection only while that carries a request, because it reopens an idle one without a lookup.
 * - Java loses none. It would often ask the silent broker, and a timeout during a refresh makes it back off for longer
 *   than it takes to reconnect there (`NetworkClient.handleServerDisconnect`). It then tries no other for minutes.
 * - The SDK needs no help, and KafkaJS would fail calls.
 * A retriable error would not reach a client that sends nothing while it waits, and would stop a healthy partition in
 * franz-go. A client may still ask the frozen broker, as it would in Kafka. `npm run trial half-failures` measures the
 * pauses in both.
 */
import type { MemberId } from '../../base/ids.ts'
import type { AnyApi, RequestOf } from '../../protocol/api.ts'
import type { produce } from '../../protocol/apis/produce.ts'
import type { RequestContext } from './request-context.ts'
import type { Promptable, Session } from './session.ts'

/** The shortest time between two prompts, however often brokers are fenced. */
const pauseMs = 60_000
/** The offset of the int64 `producerId` in a record batch. The id is negative without idempotence. */
const producerIdAt = 43
const reason = 'another broker is silent, so the client should refresh its metadata'

/** Called for the ApiVersions request that opens a connection. Returns undefined if the connection must stay open. */
export function promptable (session: Session, software: string): Promptable | undefined {
  const state = { retriesSafely: false, closesAtNextRequest: false }
  if (session.isLibrdkafka) return { client: 'librdkafka', ...state }
  return software === 'kgo' ? { client: 'franz-go', ...state } : undefined
}

/** Learns from a request whether its connection may be closed. Returns true if it has closed the connection. */
export function promptsAtRequest (session: Session, api: AnyApi, request: unknown): boolean {
  const state = session.promptable!
  switch (api.name) {
    case 'metadata':
    case 'listOffsets':
    case 'offsetForLeaderEpoch':
      return false
    case 'findCoordinator':
    case 'initProducerId':
      // franz-go ignores the loss of the connection that it uses for these.
      state.retriesSafely ||= state.client !== 'franz-go'
      return false
  }
  if (api.name !== 'fetch' && !(api.name === 'produce' && isIdempotent(request as RequestOf<typeof produce>))) {
    session.promptable = undefined
    return false
  }
  state.retriesSafely = true
  if (state.closesAtNextRequest) session.end(reason)
  return state.closesAtNextRequest
}

/** One batch decides, because idempotence is a setting of the whole client. */
function isIdempotent ({ acks, topics }: RequestOf<typeof produce>): boolean {
  const signByte = topics[0]?.partitions[0]?.records?.[producerIdAt]
  return acks === -1 && signByte !== undefined && signByte < 0x80
}

export class MetadataPrompts {
  /** The brokers that were not fenced at the last sweep. */
  #live = new Set<MemberId>()
  #pausedMs = 0

  /** Prompts the clients if a silent broker has been fenced in the `elapsedMs` since the last call. */
  sweep (sessions: Iterable<Session>, elapsedMs: number, { metadata, options, gateway }: RequestContext): void {
    const { live, cluster: { brokers, self } } = metadata
    // If the broker has refused a connection since it went down, its clients have noticed that too.
    const isNeeded = brokers.some(({ member, fenced }) =>
      fenced && this.#live.has(member) && options.outages?.get(member) === 'silent'
    )
    this.#live = new Set(live.map(({ member }) => member))
    this.#pausedMs -= elapsedMs
    if (!isNeeded || metadata.isInDoubt || this.#pausedMs > 0) return
    this.#pausedMs = pauseMs
    const isLast = live.at(-1)?.nodeId === self
    // A client that has only just connected may still need its bootstrap connection.
    for (const session of sessions) if (gateway.now - session.openedAt >= elapsedMs) prompt(session, isLast)
  }
}

function prompt (session: Session, isLastBroker: boolean): void {
  const state = session.promptable
  switch (state?.client) {
    case 'librdkafka':
      // It needs one working connection to ask on. Without any, it would also report all brokers as down.
      if (state.retriesSafely && !isLastBroker) session.end(reason)
      break
    case 'franz-go':
      // It refreshes its metadata only if it loses a request with the connection.
      if (state.retriesSafely && session.openExchanges > 0) session.end(reason)
      else state.closesAtNextRequest = state.retriesSafely
      break
    case undefined:
  }
}
