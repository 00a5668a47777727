/**
 * Waits for the outcomes of any number of jobs, with long polls on one dedicated connection. The leader stores the
 * awaited job ids under a token, so each id is sent once. A request that adds ids ends the previous poll, so at most
 * two are in flight. After any failure the connection is closed, and all ids are sent again with a new token.
 */
import { systemClock } from '../../base/clock.ts'
import { cryptoRandom, uint53 } from '../../base/prng.ts'
import { realTimers } from '../../base/host/real-timers.ts'
import { jobWait } from '../../protocol/apis/jobs.ts'
import { requestJobsMax } from '../../protocol/jobs.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { Connection } from '../cluster/connection.ts'
import { check } from '../errors/broker-error.ts'
import type { JobRequests } from './job-requests.ts'
import { type JobStatus, statusOf } from './job-status.ts'
import { JobWaits } from './job-waits.ts'

/** After this long without a request, resend all awaited job ids. The leader forgets them after twice this time. */
const idleMsMax = 5000

interface Waiter {
  readonly resolve: (status: JobStatus) => void
  readonly reject: (error: unknown) => void
}

/** A subscription to the outcomes of a set of jobs. The leader remembers their ids under `token`. */
interface Subscription {
  readonly connection: Connection
  readonly token: number
  isNew: boolean
  /** The job ids that were added to or removed from the awaited set, and are not yet sent to the leader. */
  readonly added: Set<number>
  readonly removed: Set<number>
  /** The requests in flight, oldest first. A failed request stays in the list, so that `#round` reports its error. */
  readonly inFlight: Array<Promise<void>>
  respondedMs: number
}

export class JobWatcher {
  readonly #cluster: Cluster
  readonly #requests: JobRequests
  /** A separate pool, because a connection may be returned with a long poll still open, which would delay `reserve`. */
  readonly #connections: JobWaits
  readonly #waiters = new Map<number, Set<Waiter>>()
  #subscription: Subscription | undefined
  #isRunning = false
  #isFlushDue = false

  constructor (cluster: Cluster, requests: JobRequests) {
    this.#cluster = cluster
    this.#requests = requests
    this.#connections = new JobWaits(cluster)
  }

  /** Resolves with the job's status once it is no longer pending, or with undefined if the signal is aborted. */
  wait (id: number, signal: AbortSignal): Promise<JobStatus | undefined> {
    return new Promise((resolve, reject) => {
      if (signal.aborted) return resolve(undefined)
      const abort = (): void => {
        this.#leave(id, waiter)
        resolve(undefined)
      }
      const waiter: Waiter = {
        resolve: status => {
          signal.removeEventListener('abort', abort)
          resolve(status)
        },
        reject: error => {
          signal.removeEventListener('abort', abort)
          reject(error)
        }
      }
      signal.addEventListener('abort', abort, { once: true })
      this.#join(id, waiter)
    })
  }

  close (): void {
    this.#connections.close()
  }

  #join (id: number, waiter: Waiter): void {
    const others = this.#waiters.get(id)
    this.#waiters.set(id, (others ?? new Set<Waiter>()).add(waiter))
    if (others !== undefined) return
    this.#subscription?.added.add(id)
    if (this.#isFlushDue) return
    // Defer the request, so that all job ids added in this event loop turn are sent together.
    this.#isFlushDue = true
    realTimers.setImmediate(() => {
      this.#isFlushDue = false
      if (!this.#isRunning) this.#run()
      else if (this.#subscription !== undefined) this.#sendAdded(this.#subscription)
    })
  }

  /** Removes a waiter. If it was the job's last, the leader is told with the next request that is sent anyway. */
  #leave (id: number, waiter: Waiter): void {
    const waiters = this.#waiters.get(id)!
    waiters.delete(waiter)
    if (waiters.size > 0) return
    this.#waiters.delete(id)
    if (this.#subscription?.added.delete(id) === false) this.#subscription.removed.add(id)
  }

  /** Polls while any caller waits. It never rejects. */
  async #run (): Promise<void> {
    this.#isRunning = true
    while (this.#waiters.size > 0) {
      try {
        await this.#connections.with(async connect => {
          while (this.#waiters.size > 0) {
            await this.#requests.withLeader(connection => this.#round(connection), { connect })
          }
        })
      } catch (error) {
        for (const waiters of this.#waiters.values()) for (const { reject } of waiters) reject(error)
        this.#waiters.clear()
        this.#subscription = undefined
      }
    }
    this.#isRunning = false
  }

  /** Makes sure that a long poll is in flight, and resolves when the oldest request gets its response. */
  #round (connection: Connection): Promise<void> {
    let subscription = this.#subscription
    const isExpired = subscription?.inFlight.length === 0 &&
      systemClock.monotonicMs() - subscription.respondedMs > idleMsMax
    if (subscription?.connection !== connection || isExpired) {
      const token = uint53(cryptoRandom) || 1
      const added = new Set(this.#waiters.keys())
      subscription = this.#subscription = {
        connection,
        token,
        isNew: true,
        added,
        removed: new Set(),
        inFlight: [],
        respondedMs: 0
      }
    }
    if (subscription.inFlight.length === 0) this.#send(subscription)
    this.#sendAdded(subscription)
    return subscription.inFlight[0]!
  }

  #sendAdded (subscription: Subscription): void {
    if (subscription.inFlight.length === 1 && subscription.added.size > 0) this.#send(subscription)
  }

  #send (subscription: Subscription): void {
    const { connection, token, isNew, inFlight } = subscription
    subscription.isNew = false
    const removedIds = takeFrom(subscription.removed)
    // Removals may take several requests. Send them all before any additions, or an id that was removed and then added
    // again could be dropped by its late removal.
    const ids = subscription.removed.size === 0 ? takeFrom(subscription.added) : []
    // Each poll is shorter than the response timeout, so that only a frozen broker causes a timeout.
    const maxWaitMs = Math.ceil(Math.min(this.#cluster.responseTimeoutMs / 2, 60_000))
    const request = connection.request(jobWait, 0, { token, isNew, removedIds, ids, maxWaitMs }).then(response => {
      check(response.errorCode, response.errorMessage)
      inFlight.shift()
      subscription.respondedMs = systemClock.monotonicMs()
      for (const job of response.jobs) this.#settle(statusOf(job))
    })
    request.catch(() => connection.close())
    inFlight.push(request)
  }

  #settle (status: JobStatus): void {
    for (const { resolve } of this.#waiters.get(status.id) ?? []) resolve(status)
    this.#waiters.delete(status.id)
  }
}

/** Removes one request's worth of ids from the set, and returns them. */
function takeFrom (ids: Set<number>): number[] {
  const taken = ids.values().take(requestJobsMax).toArray()
  if (taken.length === ids.size) ids.clear()
  else for (const id of taken) ids.delete(id)
  return taken
}
