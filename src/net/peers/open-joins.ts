/** Who wants to become a member of the cluster and waits for the controller's word, over connections of one thread. */
import type { BrokerRegistration, Join } from '../../actors/controller/messages.ts'
import type { ActorId } from '../../base/domain/ids.ts'
import type { Outbox, Reply, Undeliverable } from '../../runtime/actor.ts'
import { RejectReason } from './frames.ts'
import type { Incoming } from './reception.ts'

/** A leader must be found, and write. */
const joinMs = 30_000
const joinsMax = 64

/** `correlation` is the caller's. */
interface OpenJoin {
  readonly from: Incoming
  readonly correlation: number
}

export class OpenJoins {
  readonly #open = new Map<number, OpenJoin>()

  /** Asks the controller. Each question is answered once, or refused. */
  ask (from: Incoming, correlation: number, body: object, controller: ActorId, out: Outbox): void {
    if (this.#open.size >= joinsMax) {
      return from.reject(correlation, RejectReason.full, `${joinsMax} others are joining`)
    }
    // The controller checks what a stranger says.
    this.#open.set(out.ask<Join>(controller, { kind: 'join', body: body as BrokerRegistration }, joinMs), {
      from,
      correlation
    })
  }

  /** The controller's answer, whatever it is, goes back as it is but for the correlation, which was ours. */
  respond (reply: Reply): void {
    const join = this.#open.get(reply.correlation)
    if (join === undefined) return
    this.#open.delete(reply.correlation)
    if (reply.kind === 'undeliverable') {
      join.from.reject(
        join.correlation,
        RejectReason.unavailable,
        `the controller does not answer (${(reply as Undeliverable).reason})`
      )
      return
    }
    const { correlation, ...body } = reply
    join.from.joined(join.correlation, body)
  }
}
