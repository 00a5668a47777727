/**
 * Before a partition takes part in a transaction, it registers with the transaction's coordinator. One produce request
 * can make many partitions do so at once. Merging their requests saves the coordinator a log write per partition.
 */
import type { JoinTransaction } from '../../actors/coordinator/transactions/messages.ts'
import type { TopicId } from '../../base/ids.ts'
import type { AskLeader } from '../../replication/replica/link-messages.ts'
import { forward, type Router } from './leader-requests.ts'

const joinOf = ({ body }: AskLeader): JoinTransaction => body as JoinTransaction

export class MergedJoins {
  readonly #router: Router
  /** The requests to send at the end of this event loop turn. Each inner list is one producer's, and is merged. */
  #queued: AskLeader[][] = []

  constructor (router: Router) {
    this.#router = router
  }

  /**
   * Queues a request for merging in {@link send}, if it adds partitions to a transaction. Requests that only verify a
   * partition are not merged, because their replies can differ from one partition to the next.
   * @returns false for any other request
   */
  take (request: AskLeader): boolean {
    const join = joinOf(request)
    if (request.body.kind !== 'join-transaction' || !join.adds) return false
    const last = this.#queued.at(-1)
    if (last !== undefined && isSameProducer(joinOf(last[0]!), join)) last.push(request)
    else this.#queued.push([request])
    return true
  }

  /** Merges the queued requests and sends them to their coordinators. Call it at the end of the event loop turn. */
  send (): void {
    if (this.#queued.length === 0) return
    const queued = this.#queued
    this.#queued = []
    for (const requests of queued) {
      forward(this.#router, merge(requests), reply => {
        for (const { replyTo, correlation } of requests) this.#router.tell(replyTo, { ...reply, correlation })
      })
    }
  }
}

const isSameProducer = (a: JoinTransaction, b: JoinTransaction): boolean =>
  a.producerId === b.producerId && a.epoch === b.epoch && a.transactionalId === b.transactionalId

/** Returns one request for all partitions, which waits no longer than any of the requests would. */
function merge (requests: readonly AskLeader[]): AskLeader {
  const first = requests[0]!
  if (requests.length === 1) return first
  const topics: Array<[TopicId, number[]]> = []
  let waitMs = Infinity
  let coordinatorMs = Infinity
  for (const request of requests) {
    waitMs = Math.min(waitMs, request.waitMs)
    coordinatorMs = Math.min(coordinatorMs, joinOf(request).waitMs)
    for (const [id, partitions] of joinOf(request).topics) {
      if (topics.at(-1)?.[0] !== id) topics.push([id, []])
      topics.at(-1)![1].push(...partitions)
    }
  }
  const body: JoinTransaction = { ...joinOf(first), topics, waitMs: coordinatorMs }
  return { ...first, body, waitMs }
}
