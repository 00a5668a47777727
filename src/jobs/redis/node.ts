/**
 * The requests to one Redis server. Each new link gets all unanswered requests, in order.
 *
 * A silent link may just be slow, so it stays open while another one connects. The first link to respond is kept, and
 * the others are closed. All responses therefore come from one link, in the order of their requests.
 */
import { systemClock } from '../../base/clock.ts'
import { retryDelayMs, silenceMsMax, silenceMsOf, startDeadline } from '../../client/deadlines.ts'
import { RingMQError } from '../../client/errors/error.ts'
import { sleep, startTimer } from '../../client/timers.ts'
import { warnOnce } from '../../client/warnings.ts'
import { connectionFailure } from '../storage/connection-problems.ts'
import { endedError, type LinkOptions, RedisLink } from './link.ts'
import { failure, refusals, replyOf, type Request } from './request.ts'

export interface NodeEvents {
  /** The server has refused a request, which had no effect. */
  readonly onRefusal: (node: RedisNode, request: Request, error: RingMQError) => void
  /** The server is silent or unreachable. */
  readonly onProblem: () => void
}

/** A request may itself be what ends its connections, and it must not keep the others from their responses. */
const lossesMax = 4
const linksMax = 3

export class RedisNode {
  readonly address: string
  /** The unanswered requests, oldest first. */
  readonly requests = new Set<Request>()
  /** What has gone wrong since the server last responded. */
  problem: RingMQError | undefined
  readonly #options: LinkOptions
  readonly #events: NodeEvents
  /** Oldest first. */
  readonly #links = new Set<RedisLink>()
  /** When the server last responded, or the node began to wait for it. */
  #heardMs = 0
  /** When the newest link began its work, or will begin it. */
  #triedMs = 0
  #failures = 0
  #cancelWatchdog: (() => void) | undefined
  #cancelReconnect: (() => void) | undefined
  /** Takes the urgent requests while this node is busy, and has its own links to the same server. */
  #nextLane: RedisNode | undefined
  /** The lane whose `#nextLane` this is. */
  readonly #parent: RedisNode | undefined
  /** A lane that could not connect takes no requests until this time. */
  #restsUntilMs = 0

  constructor (options: LinkOptions, address: string, events: NodeEvents, parent?: RedisNode) {
    this.#parent = parent
    this.#options = options
    this.address = address
    this.#events = events
  }

  /** This node, and the one that has taken its urgent requests. */
  get lanes (): RedisNode[] {
    return [this, ...this.#nextLane?.lanes ?? []]
  }

  laneFor (isUrgent: boolean): RedisNode {
    if (!isUrgent || this.requests.size === 0) return this
    const lane = this.#nextLane ??= new RedisNode(this.#options, this.address, this.#events, this)
    return systemClock.monotonicMs() < lane.#restsUntilMs ? this : lane
  }

  /** Connects, with a single attempt. @throws RingMQError  UNAVAILABLE, STORAGE_FAILED */
  async open (): Promise<RedisLink> {
    const link = await this.#connect()
    if (link.eviction !== undefined) throw link.eviction
    return link
  }

  /** Closes the links. The caller takes care of the requests. */
  close (): void {
    this.#keepOnly(undefined)
    this.#cancelWatchdog?.()
    this.#nextLane?.close()
  }

  add (request: Request): void {
    for (const link of this.#links) if (link.isDead) this.#drop(link, endedError())
    if (this.requests.size === 0) this.#heardMs = systemClock.monotonicMs()
    request.among = this.requests.add(request)
    for (const link of this.#links) if (link.isServing) this.#send(link, request)
    if (this.#links.size === 0) this.#reconnect()
    if (this.#cancelWatchdog === undefined) this.#watch()
  }

  /** Closes the links that were made before this time. The requests on them are not at fault. */
  dropLinks (error: RingMQError, beforeMs = Infinity): void {
    for (const link of this.#links) if (link.createdMs < beforeMs) this.#drop(link, error, false)
  }

  #send (link: RedisLink, request: Request): void {
    const { turn } = request
    const isWanted = (): boolean => request.turn === turn && this.#links.has(link) && this.requests.has(request)
    const onError = (error: unknown): void => {
      if (isWanted()) this.#onError(link, request, link.failure(error))
    }
    const onResponse = (response: unknown): void => {
      if (!isWanted()) return
      if (this.#options.minReplicas === 0 || request.kind === 'read') request.resolve(response)
      else this.#awaitReplicas(link, request, isWanted).then(() => isWanted() && request.resolve(response), onError)
    }
    request.sends++
    link.send(request).then(onResponse, onError)
  }

  async #awaitReplicas (link: RedisLink, request: Request, isWanted: () => boolean): Promise<void> {
    while (!await link.isReplicated() && isWanted()) {
      request.refusal = failure(new Error(`fewer than ${this.#options.minReplicas} replicas have confirmed the change`))
    }
  }

  #onError (link: RedisLink, request: Request, error: RingMQError): void {
    const reply = replyOf(error)
    if (reply === '' && error !== link.eviction) return this.#drop(link, error)
    if (refusals.test(reply)) return this.#events.onRefusal(this, request, error)
    // The server rejects such a script before it can find the receipt of an earlier copy.
    const isDoubtful = request.sends > 1 && (error.code === 'QUEUE_FULL' || error === link.eviction)
    const { message, canRetry, cause } = error
    request.reject(isDoubtful ? new RingMQError('UNAVAILABLE', message, { canRetry, cause }) : error)
  }

  #watch (): void {
    const silenceMs = silenceMsOf(this.#options.timeoutMs)
    const sinceMs = Math.max(this.#heardMs, this.#triedMs)
    this.#cancelWatchdog = startDeadline(sinceMs + silenceMs, () => {
      this.#cancelWatchdog = undefined
      if (this.requests.size === 0) return
      if (Math.max(this.#heardMs, this.#triedMs) <= sinceMs) {
        this.problem ??= failure(new Error(`${this.address} is silent`))
        if (!this.#links.values().some(link => link.isServing)) this.#handBack()
        this.#connectLater(0)
        this.#triedMs = systemClock.monotonicMs()
      }
      this.#watch()
    })
  }

  #reconnect (): void {
    if (this.#cancelReconnect !== undefined) return
    this.#connectLater(this.#failures === 0 ? 0 : retryDelayMs(this.#failures))
  }

  #connectLater (ms: number): void {
    this.#cancelReconnect?.()
    this.#cancelReconnect = startTimer(ms, () => {
      this.#cancelReconnect = undefined
      if (this.requests.size === 0) return
      if (this.problem !== undefined) this.#events.onProblem()
      this.#connect().then(({ eviction }) => eviction && warnOnce(eviction.message), () => {})
    })
  }

  async #connect (): Promise<RedisLink> {
    const [oldest, second] = this.#links
    if (this.#links.size === linksMax && this.#links.delete(second!)) second!.close()
    const link = new RedisLink(this.#options, this.address)
    this.#links.add(link)
    this.#triedMs = link.createdMs
    try {
      await link.open()
      link.ended.catch(error => this.#drop(link, error))
      if (oldest?.isServing === true) await this.#awaitUpload(oldest, link)
    } catch (error) {
      const [problem, isCurrent] = [link.failure(error), this.#links.has(link)]
      if (isCurrent) this.#handBack()
      this.#drop(link, problem)
      if (isCurrent && this.#parent === undefined && problem.code === 'UNAVAILABLE') {
        this.#options.onConnectionFailed?.(connectionFailure(this.address, problem))
      }
      throw problem
    }
    if (!this.#links.has(link)) return link
    this.#triedMs = systemClock.monotonicMs()
    link.serve(() => this.#onData(link))
    for (const request of this.requests) this.#send(link, request)
    return link
  }

  /** Moves the requests of a lane that cannot connect to a healthy one. The server may only refuse new clients. */
  #handBack (): void {
    const parent = this.#parent
    if (parent === undefined || parent.problem !== undefined) return
    this.#restsUntilMs = systemClock.monotonicMs() + silenceMsMax
    this.#failures = 0
    for (const request of this.requests) parent.add(request)
    this.requests.clear()
  }

  /** Waits until the oldest request should have reached the server on the silent link, or either link has ended. */
  async #awaitUpload (silent: RedisLink, link: RedisLink): Promise<void> {
    const [request] = this.requests
    if (request === undefined) return
    const endMs = this.#heardMs + await link.uploadMsOf(request, silent.roundTripMs)
    if (endMs <= systemClock.monotonicMs() || !this.#links.has(link)) return
    this.#triedMs = endMs
    const ended = new AbortController()
    Promise.race([silent.ended, link.ended]).catch(() => ended.abort())
    await sleep(endMs - systemClock.monotonicMs(), ended.signal)
  }

  #onData (link: RedisLink): void {
    if (!this.#links.has(link)) return
    this.#heardMs = systemClock.monotonicMs()
    this.#triedMs = this.#failures = 0
    this.problem = undefined
    if (this.#links.size > 1 || this.#cancelReconnect !== undefined) this.#keepOnly(link)
  }

  #keepOnly (kept: RedisLink | undefined): void {
    for (const link of this.#links) if (link !== kept && this.#links.delete(link)) link.close()
    this.#cancelReconnect?.()
    this.#cancelReconnect = undefined
  }

  /**
   * Gives up a link. The requests, which may have had their effect, wait for the next.
   * @param isLost  whether it has ended by itself under the requests. The next one then follows at once.
   */
  #drop (link: RedisLink, error: RingMQError, isLost = link.isServing): void {
    if (!this.#links.delete(link)) return
    link.close()
    this.problem = error
    for (const request of this.requests) {
      if (isLost) request.losses++
      if (request.losses === lossesMax || (!error.canRetry && this.#links.size === 0)) request.reject(error)
    }
    if (!isLost) this.#failures++
    if (this.requests.size > 0) this.#reconnect()
  }
}
