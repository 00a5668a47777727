/** The requests of brokers to join the cluster that arrived on this thread and await the controller's decision. */
import type { BrokerRegistration, Join } from '../../actors/controller/messages.ts'
import type { ActorId } from '../../base/ids.ts'
import type { Outbox, Reply, Undeliverable } from '../../runtime/actor.ts'
import { RejectReason } from './frames.ts'
import type { Incoming } from './reception.ts'

/** The timeout of a join, which may have to wait for an election and a commit. */
const joinMs = 30_000
const joinsMax = 64

/** A pending request to join the cluster. `correlation` is the id that the joining broker expects in the response. */
interface OpenJoin {
  readonly from: Incoming
  readonly correlation: number
}

export class OpenJoins {
  readonly #open = new Map<number, OpenJoin>()

  /** Forwards a join to the controller. Each join gets exactly one response or rejection. */
  ask (from: Incoming, correlation: number, body: object, controller: ActorId, out: Outbox): void {
    if (this.#open.size >= joinsMax) {
      return from.reject(correlation, RejectReason.full, `${joinsMax} other brokers are joining`)
    }
    // The body is untrusted; the controller validates it.
    this.#open.set(out.ask<Join>(controller, { kind: 'join', body: body as BrokerRegistration }, joinMs), {
      from,
      correlation
    })
  }

  /** Sends the controller's reply to the joining broker, unchanged except for the correlation. */
  respond (reply: Reply): void {
    const join = this.#open.get(reply.correlation)
    if (join === undefined) return
    this.#open.delete(reply.correlation)
    if (reply.kind === 'undeliverable') {
      join.from.reject(
        join.correlation,
        RejectReason.unavailable,
        `the controller does not respond (${(reply as Undeliverable).reason})`
      )
      return
    }
    const { correlation, ...body } = reply
    join.from.joined(join.correlation, body)
  }
}
