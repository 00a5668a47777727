/**
 * Tracks the requests that this controller has forwarded to the active controller on another broker. Each has a
 * deadline, so a lost message only causes a retriable error. A reply is held until this broker has replayed the change
 * that it reports, so a client that creates a topic through this broker also finds the topic here.
 */
import { controllerRefusals } from '../../protocol/domain/refusal-texts.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import type { MemberId, Offset } from '../../base/ids.ts'
import type { Outbox } from '../../runtime/actor.ts'
import { rejection, type ActiveRequest, type Respond, type PlainReply } from './replies.ts'
import type { Forward, ForwardReply } from './peer-messages.ts'

/** The maximum number of forwarded requests in flight. */
const inFlightMax = 10_000
/** The timeout for a request that has none of its own. */
const defaultMs = 10_000
/** Extra wait beyond a request's timeout, so that the active controller's own timeout reply has time to arrive. */
const graceMs = 2500
const longestMs = 120_000

interface Open {
  readonly request: ActiveRequest
  readonly respond: Respond
  readonly to: MemberId
  readonly deadline: number
  /** The reply, which is withheld until this broker's own copy of the metadata has reached `endOffset`. */
  reply: { readonly reply: PlainReply, readonly endOffset: Offset } | undefined
}

export class Forwards {
  readonly #inFlight = new Map<number, Open>()
  readonly #incarnation: number
  #next = 1

  /** @param incarnation Differs at each controller start, to detect replies to requests from before a restart. */
  constructor (incarnation: number) {
    this.#incarnation = incarnation
  }

  get count (): number {
    return this.#inFlight.size
  }

  /** @returns the message to send to `to`, or undefined if the request was rejected because too many are in flight */
  add (request: ActiveRequest, respond: Respond, to: MemberId, out: Outbox, now: number): Forward | undefined {
    if (this.#inFlight.size >= inFlightMax) {
      respond(rejection(request, ErrorCode.NOT_CONTROLLER, controllerRefusals.tooMany), out)
      return undefined
    }
    const limitMs = 'timeoutMs' in request ? Math.min(Math.max(0, request.timeoutMs) + graceMs, longestMs) : defaultMs
    const number = this.#next++
    this.#inFlight.set(number, { request, respond, to, deadline: now + limitMs, reply: undefined })
    return { kind: 'forward', life: this.#incarnation, number, request }
  }

  /** Handles the active controller's reply. Drops it if the request predates a restart or has already failed. */
  onReply ({ life, number, reply, endOffset }: ForwardReply, replayedEnd: Offset, out: Outbox): void {
    const open = life === this.#incarnation ? this.#inFlight.get(number) : undefined
    if (open === undefined) return
    const response = reply as PlainReply
    open.reply = {
      reply: response.kind === 'not-known'
        ? rejection(open.request, response.errorCode, response.errorMessage)
        : response,
      endOffset
    }
    if (endOffset <= replayedEnd) this.#finish(number, open, open.reply.reply, out)
  }

  /** Releases the replies that were waiting for this broker to replay the log up to `replayedEnd`. */
  replayed (replayedEnd: Offset, out: Outbox): void {
    for (const [number, open] of this.#inFlight) {
      if (open.reply !== undefined && open.reply.endOffset <= replayedEnd) {
        this.#finish(number, open, open.reply.reply, out)
      }
    }
  }

  /** Fails the requests in flight to a broker whose link went down. Their outcome is unknown. */
  lost (member: MemberId, out: Outbox): void {
    for (const [number, open] of this.#inFlight) {
      if (open.to !== member || open.reply !== undefined) continue
      const text = 'lost the connection to the controller before it responded; the request may have taken effect'
      this.#finish(number, open, rejection(open.request, ErrorCode.NOT_CONTROLLER, text), out)
    }
  }

  /** @param isDiskStalled  whether this broker cannot replay the log, so that replies would wait for it in vain */
  expire (now: number, out: Outbox, isDiskStalled = false): void {
    for (const [number, open] of this.#inFlight) {
      if (open.deadline > now && !(isDiskStalled && open.reply !== undefined)) continue
      // A reply may have arrived in time, and only be waiting for this broker's metadata to catch up. Send it instead
      // of a timeout error, except for `read-metadata`, whose reply promises that this broker has caught up.
      const reply = open.request.kind === 'read-metadata' ? undefined : open.reply?.reply
      const text = 'the request to the controller timed out; it may have taken effect'
      this.#finish(number, open, reply ?? rejection(open.request, ErrorCode.REQUEST_TIMED_OUT, text), out)
    }
  }

  #finish (number: number, { respond }: Open, reply: PlainReply, out: Outbox): void {
    this.#inFlight.delete(number)
    respond(reply, out)
  }
}
