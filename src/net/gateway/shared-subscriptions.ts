/**
 * The requests of this thread that wait at partitions for a change; see docs/internals/network.md. Equal ones are sent
 * once. Idle consumers all wait at the end of the log, so a thousand of them need as many requests as one.
 */
import type { Fetch, Unwatch } from '../../actors/partition/messages.ts'
import type { ActorId } from '../../base/ids.ts'
import type { Message, Reply, RequestBody, Undeliverable } from '../../runtime/actor.ts'
import type { Requester } from './requests-in-flight.ts'

/** Subscriptions may exceed the thread's budget for long polls by this many requests. */
const overdraftMax = 16_384
/** The number of a partition's newest subscriptions that can be joined. It bounds the search for an equal one. */
const joinableMax = 32
/** Subscriptions of one period expire together at the end of the next, because each expiry scans all open requests. */
const periodMs = 300_000

export interface Subscriber {
  /** The subscription that it has joined, and its index among the subscribers. Only this file changes them. */
  subscription: Subscription | undefined
  subscriberIndex: number
  /** Gets the one reply, after which it has no subscription. */
  woken(reply: Reply): void
}

/** The part of the gateway that this file needs. */
interface Sender {
  readonly self: ActorId
  readonly now: number
  readonly pollBudget: number
  readonly tally: { count(target: ActorId): void } | undefined
  request(from: Requester, part: number, to: ActorId, body: RequestBody<Fetch>, bytes: 0, deadlineMs: number): number
  forget(correlation: number): void
  tell<M extends Message>(target: ActorId, message: NoInfer<M>): void
}

export class SharedSubscriptions {
  readonly #gateway: Sender
  /** By actor id, which the runtime bounds and reuses. */
  readonly #joinable = new Map<ActorId, Subscription[]>()

  constructor (gateway: Sender) {
    this.#gateway = gateway
  }

  /** Returns false if the thread has no room for another request. The subscriber may be woken before this returns. */
  join (subscriber: Subscriber, actor: ActorId, fetch: RequestBody<Fetch>): boolean {
    const gateway = this.#gateway
    let joinable = this.#joinable.get(actor)
    if (joinable === undefined) this.#joinable.set(actor, joinable = [])
    for (const subscription of joinable) {
      if (!areEqual(subscription.fetch, fetch)) continue
      gateway.tally?.count(actor)
      subscription.add(subscriber)
      return true
    }
    if (gateway.pollBudget <= -overdraftMax) return false
    new Subscription(gateway, actor, fetch, joinable).send(subscriber)
    return true
  }
}

export class Subscription implements Requester {
  readonly fetch: RequestBody<Fetch>
  readonly #gateway: Sender
  readonly #actor: ActorId
  readonly #joinable: Subscription[]
  readonly #subscribers: Subscriber[] = []
  #correlation = 0

  constructor (gateway: Sender, actor: ActorId, fetch: RequestBody<Fetch>, joinable: Subscription[]) {
    this.fetch = fetch
    this.#gateway = gateway
    this.#actor = actor
    this.#joinable = joinable
  }

  send (first: Subscriber): void {
    this.add(first)
    if (this.#joinable.push(this) > joinableMax) this.#joinable.shift()
    const deadlineMs = 2 * periodMs - this.#gateway.now % periodMs
    this.#correlation = this.#gateway.request(this, 0, this.#actor, this.fetch, 0, deadlineMs)
  }

  add (subscriber: Subscriber): void {
    subscriber.subscription = this
    subscriber.subscriberIndex = this.#subscribers.push(subscriber) - 1
  }

  /** Removes a subscriber. The request is cancelled when the last one leaves. */
  leave (subscriber: Subscriber): void {
    subscriber.subscription = undefined
    const last = this.#subscribers.pop()!
    if (last !== subscriber) this.#subscribers[last.subscriberIndex = subscriber.subscriberIndex] = last
    if (this.#subscribers.length > 0) return
    this.#unlist()
    this.#gateway.forget(this.#correlation)
    this.#unsubscribe()
  }

  handleResponse (_part: number, reply: Reply): void {
    this.#unlist()
    if (reply.kind === 'undeliverable' && (reply as Undeliverable).reason === 'expired') this.#unsubscribe()
    for (let subscriber; (subscriber = this.#subscribers.pop()) !== undefined;) {
      subscriber.subscription = undefined
      subscriber.woken(reply)
    }
  }

  #unlist (): void {
    const index = this.#joinable.indexOf(this)
    if (index < 0) return
    for (let i = index + 1; i < this.#joinable.length; i++) this.#joinable[i - 1] = this.#joinable[i]!
    this.#joinable.pop()
  }

  #unsubscribe (): void {
    const gateway = this.#gateway
    gateway.tell<Unwatch>(this.#actor, { kind: 'unwatch', replyTo: gateway.self, correlation: this.#correlation })
  }
}

function areEqual (a: RequestBody<Fetch>, b: RequestBody<Fetch>): boolean {
  return a.offset === b.offset && a.beyond === b.beyond && a.bytesMax === b.bytesMax &&
    a.leaderEpoch === b.leaderEpoch && a.lastFetchedEpoch === b.lastFetchedEpoch &&
    a.committedOnly === b.committedOnly && a.replicaOk === b.replicaOk &&
    a.knownStart === b.knownStart && a.knownEnd === b.knownEnd && a.passed === b.passed
}
