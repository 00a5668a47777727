/**
 * The state of one beanstalkd client: the tube it uses, the tubes it watches, the jobs it has reserved and its commands
 * in flight.
 *
 * beanstalkd runs a client's commands one at a time. Here, commands run concurrently if the client cannot tell the
 * difference: puts, deletes of jobs that the client has reserved, and a reserve that follows such deletes. Any other
 * command waits for the responses to the commands before it.
 */
import type { ClaimedJob, JobDone, JobsClaimed, RetryToken } from '../../actors/partition/jobs/messages.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import { metrics } from '../../runtime/metrics/metrics.ts'
import type { Reply } from '../../runtime/actor.ts'
import { ResponseQueue, type OpenCommand } from './response-queue.ts'
import { responses, words, type ResponseText } from './response-text.ts'
import type { CommandRights } from './command-rights.ts'
import type { Command } from './command.ts'
import type { JobRequester, JobRequestBody } from './jobs-io.ts'
import type { Line } from './line.ts'
import { Reservations } from './reservations.ts'
import type { ClientHost } from './client-host.ts'
import { dependsOnReferences } from './tube-references.ts'
import { isMemoryShortage, isQuotaRefusal } from '../../protocol/domain/refusal-texts.ts'

/** The most commands that one client may have in flight; further commands wait. A power of two. */
const commandsMax = 64
/**
 * The longest that one request for a job waits at the leader. For a longer reserve the request is sent again, and goes
 * to the end of the leader's queue.
 */
const claimMsMax = 300_000

/** The most tubes that a client may watch. Each request for a job lists all of them. */
const watchedMax = 1000

/** One bit for each kind of command. The kinds decide which commands may run concurrently. */
const put = 1
const ownDelete = 2
const other = 4

/** The commands that return a job or visit all tubes, and do not wait. */
const lookups = new Set(['peek', 'peek-ready', 'peek-delayed', 'peek-buried', 'reserve-job', 'list-tubes', 'stats'])

const defaultTube = 'default'
const initiallyWatched: readonly string[] = [defaultTube]

export interface ClientLine {
  /** Announces that a job body follows; see {@link Client.takeBody}. */
  expectBody(bytes: number): void
  /** Announces a job body that must be discarded; see {@link Client.takeSkipped}. */
  skipBody(bytes: number): void
  /** Whether a command whose response may be large can begin. If not, it is offered again when it can. */
  admitsResponse(name: string, isLookup: boolean): boolean
  /** Whether there is memory for watching so many tubes. */
  keepsTubes(count: number): boolean
  /** Signals that there are responses to send. */
  dirty(): void
  /** Signals that the client has sent `quit`. */
  quit(): void
}

export class Client implements JobRequester {
  readonly #host: ClientHost
  readonly #connection: ClientLine
  /** Undefined if security is off. */
  readonly #rights: CommandRights | undefined
  readonly #queue = new ResponseQueue(commandsMax)
  readonly #reservations = new Reservations()
  #used = defaultTube
  /** The tube whose statistics count this client as a user. It differs from {@link #used} after a denied `use`. */
  #referenced = defaultTube
  /** The watched tubes. The array is replaced, never mutated, because requests in flight refer to it. */
  #watched = initiallyWatched
  /** A bit mask of the kinds of all commands that began since the client last had no command in flight. */
  #kinds = 0
  /** The parameters of the put whose body is being received. */
  #putCommand!: Command
  #priority = 0
  #delayMs = 0
  #ttrMs = 0
  #isProducer = false
  #isWorker = false
  /** Whether a put was refused for lack of memory since the last reserve. If not, it may be a worker that puts. */
  #wasRefused = false
  /** Whether `reserve` commands may wait for a job. False once the client has stopped sending or has disconnected. */
  #mayWait = true
  #hasLeft = false
  #isShutdown = false

  constructor (host: ClientHost, connection: ClientLine, rights: CommandRights | undefined) {
    this.#rights = rights
    this.#host = host
    this.#connection = connection
    host.tubes.change(defaultTube, 1, 1)
  }

  get hasCapacity (): boolean {
    return !this.#queue.isFull
  }
  get used (): string {
    return this.#used
  }
  get watched (): readonly string[] {
    return this.#watched
  }
  get openCommands (): number {
    return this.#queue.count
  }
  /** The responses that have not been sent yet. */
  get text (): ResponseText {
    return this.#queue.text
  }

  /** Ends the reserves that are waiting for a job, and keeps later reserves from waiting. */
  stopWaiting (): void {
    this.#mayWait = false
    this.#endClaims()
  }

  /** Restarts a waiting `reserve` command if an ACL change affects which of its tubes the client may read. */
  checkRights (): void {
    if (this.#queue.count > 0 && this.#rights?.hasOtherTubes(this.#watched) === true) this.#endClaims()
  }

  #endClaims (): void {
    this.#queue.eachOpen(({ command, token }) => {
      if (isReserve(command)) this.#host.io.tell({ kind: 'end-claim', token })
    })
  }

  /**
   * Releases the jobs of a client that has disconnected. Its commands in flight still complete, and any job that they
   * reserve is released too.
   * @param isShutdown  whether the broker is stopping; the interrupted reservations then do not count as attempts
   */
  leave (isShutdown = false): void {
    if (this.#hasLeft) return
    this.#hasLeft = true
    this.#mayWait = false
    this.#isShutdown = isShutdown
    const claims: number[] = []
    this.#queue.eachOpen(({ command, token }) => {
      if (isClaim(command)) claims.push(token)
    })
    this.#abandon(claims, false)
    this.#abandon(this.#reservations.tokens(), true)
    const { tubes, metrics: counters } = this.#host
    tubes.change(this.#referenced, -1, 0)
    for (const tube of this.#watched) tubes.change(tube, 0, -1)
    if (this.#isProducer) counters.add(metrics.jobProducers, -1)
    if (this.#isWorker) counters.add(metrics.jobWorkers, -1)
  }

  // ---- commands: each method returns false if its command must wait for the responses to earlier commands

  takeSkipped (): void {
    this.respondNow(responses.jobTooBig)
  }

  /** Sends a new job to the leader. Its body is at the start of `memory`, which this object must return to the pool. */
  takeBody (memory: Uint8Array, size: number, isEnded: boolean): void {
    const { pool, isDraining } = this.#host
    if (!isEnded || isDraining) {
      pool.release(memory)
      this.respondNow(isEnded ? responses.draining : responses.expectedCrlf)
      return
    }
    const part = this.#open(this.#putCommand)
    this.#queue.at(part).memory = memory
    const job = {
      tube: this.#used,
      priority: this.#priority,
      delayMs: this.#delayMs,
      ttrMs: this.#ttrMs,
      ownId: '',
      body: memory.subarray(0, size)
    }
    const origin = this.#reservations.count > 0 ? 'worker' : this.#wasRefused ? 'producer' : undefined
    this.#send(part, { kind: 'put-jobs', jobs: [job], ...origin && { origin } }, 0)
  }

  put (command: Command, line: Line): boolean {
    const priority = line.uint32()
    const delaySeconds = line.uint32()
    const ttrSeconds = line.uint32()
    const bytes = line.uint32()
    if (priority === -1 || delaySeconds === -1 || ttrSeconds === -1 || bytes === -1) {
      return this.badFormat()
    }
    const isTooBig = bytes > this.#host.jobBytesMax
    if (!isTooBig && !line.isOver) return this.badFormat()
    if (!this.#begin(command, put, put | ownDelete)) return false
    if (isTooBig) {
      this.#connection.skipBody(bytes)
      return true
    }
    if (!this.#isProducer) {
      this.#isProducer = true
      this.#host.metrics.add(metrics.jobProducers)
    }
    this.#putCommand = command
    this.#priority = priority
    this.#delayMs = delaySeconds * 1000
    this.#ttrMs = 1000 * Math.max(1, ttrSeconds)
    this.#connection.expectBody(bytes)
    return true
  }

  /** @param seconds  the timeout; negative for none */
  reserve (command: Command, seconds: number): boolean {
    if (Number.isNaN(seconds)) return this.badFormat()
    if (!this.#begin(command, other, ownDelete)) return false
    this.#countAsWorker()
    const { io, metrics: counters } = this.#host
    const part = this.#open(command)
    const open = this.#queue.at(part)
    open.token = io.nextToken()
    open.endsMs = seconds < 0 ? Infinity : io.now + seconds * 1000
    counters.add(metrics.jobWaits)
    this.#claim(part, open)
    return true
  }

  /**
   * Asks the leader for a job, and lets it wait until one is ready. The wait ends a second before one of the client's
   * reservations expires, so that the client can get `DEADLINE_SOON`.
   */
  #claim (part: number, { token, endsMs }: OpenCommand): void {
    const { io } = this.#host
    const waitMs = this.#mayWait ? Math.min(endsMs - io.now, this.#reservations.waitMs(io.now), claimMsMax) : 0
    const request: JobRequestBody = {
      kind: 'claim-jobs',
      tubes: this.#watched,
      limit: 1,
      token,
      waitMs: Math.max(0, Math.ceil(waitMs))
    }
    this.#send(part, request, request.waitMs)
  }

  delete (command: Command, id: number): boolean {
    if (id === -1) return this.badFormat()
    if (!this.#mayBegin(put | ownDelete)) return false
    const reservation = this.#reservations.get(id)
    const hasBegun = reservation === undefined
      ? this.#begin(command, other, 0)
      : this.#begin(command, ownDelete, put | ownDelete)
    if (!hasBegun) return false
    if (id === 0) return this.respondNow(responses.notFound)
    this.#finish(command, id, 'deleted', -1, 0)
    return true
  }

  /** Handles `release` and `bury`, which only the client that reserved the job may send. */
  releaseOrBury (command: Command, id: number, priority: number, delaySeconds: number): boolean {
    if (id === -1 || priority === -1 || delaySeconds === -1) return this.badFormat()
    if (!this.#begin(command, other, 0)) return false
    if (this.#reservations.get(id) === undefined) return this.respondNow(responses.notFound)
    this.#finish(command, id, command.name === 'bury' ? 'buried' : 'ready', priority, delaySeconds * 1000)
    return true
  }

  #finish (command: Command, id: number, to: 'deleted' | 'ready' | 'buried', priority: number, delayMs: number): void {
    const part = this.#open(command)
    const open = this.#queue.at(part)
    open.id = id
    open.reservation = this.#reservations.get(id)
    this.#reservations.remove(id)
    this.#send(part, {
      kind: 'finish-job',
      id,
      token: open.reservation?.token ?? 0,
      to,
      delayMs,
      priority,
      mayBeLate: true,
      retry: open.reservation === undefined ? this.retryToken() : undefined
    }, 0)
  }

  touch (command: Command, id: number): boolean {
    if (id === -1) return this.badFormat()
    if (!this.#begin(command, other, 0)) return false
    const reservation = this.#reservations.get(id)
    if (reservation === undefined) return this.respondNow(responses.notFound)
    const part = this.#open(command)
    this.#queue.at(part).reservation = reservation
    this.#send(part, { kind: 'extend-job', id, token: reservation.token }, 0)
    return true
  }

  askById (command: Command, id: number, requestOf: (id: number, client: Client) => JobRequestBody): boolean {
    if (id === -1) return this.badFormat()
    if (!this.#begin(command, other, 0)) return false
    return id === 0 ? this.respondNow(responses.notFound) : this.#ask(command, requestOf(id, this))
  }

  /** @param request  undefined if the command's arguments are malformed */
  ask (command: Command, request: JobRequestBody | undefined): boolean {
    if (request === undefined) return this.badFormat()
    if (!this.#begin(command, other, 0)) return false
    if (dependsOnReferences(request)) this.#host.tubes.tell()
    return this.#ask(command, request)
  }

  #ask (command: Command, request: JobRequestBody): true {
    const part = this.#open(command)
    if (request.kind === 'claim-job') this.#queue.at(part).token = request.token
    this.#send(part, request, 0)
    return true
  }

  #send (part: number, request: JobRequestBody, waitMs: number): void {
    if (this.#rights === undefined) this.#host.io.ask(this, part, request, waitMs)
    else this.#rights.ask(this.#queue.at(part).command, this, part, request, waitMs)
  }

  use (command: Command, tube: string | undefined): boolean {
    if (tube === undefined) return this.badFormat()
    if (!this.#begin(command, 0, put | ownDelete)) return false
    if (this.#rights?.allows(command, tube) === false) {
      // Switch tubes despite the denial: puts that the client has pipelined must not go to the previous tube.
      this.#used = tube
      return this.respondNow(responses.notPermitted)
    }
    if (!this.#host.tubes.hasCapacity(tube)) return this.respondNow(responses.outOfMemory)
    this.#host.tubes.change(tube, 1, 0)
    this.#host.tubes.change(this.#referenced, -1, 0)
    this.#used = this.#referenced = tube
    return this.respondNow(Buffer.from(`USING ${tube}\r\n`))
  }

  watch (command: Command, tube: string | undefined): boolean {
    if (tube === undefined) return this.badFormat()
    if (!this.#begin(command, 0, put | ownDelete)) return false
    if (this.#rights?.allows(command, tube) === false) return this.respondNow(responses.notPermitted)
    if (!this.#watched.includes(tube)) {
      const count = this.#watched.length + 1
      if (count > watchedMax || !this.#host.tubes.hasCapacity(tube) || !this.#connection.keepsTubes(count)) {
        return this.respondNow(responses.outOfMemory)
      }
      this.#watched = [...this.#watched, tube]
      this.#host.tubes.change(tube, 0, 1)
    }
    return this.#respondWatching()
  }

  ignore (command: Command, tube: string | undefined): boolean {
    if (tube === undefined) return this.badFormat()
    if (!this.#begin(command, 0, put | ownDelete)) return false
    const index = this.#watched.indexOf(tube)
    if (index !== -1) {
      if (this.#watched.length === 1) return this.respondNow(responses.notIgnored)
      // The last tube moves into the gap, so that `list-tubes-watched` shows the same order as in beanstalkd.
      const watched = this.#watched.with(index, this.#watched.at(-1)!)
      watched.pop()
      this.#watched = watched
      this.#connection.keepsTubes(watched.length)
      this.#host.tubes.change(tube, 0, -1)
    }
    return this.#respondWatching()
  }

  #respondWatching (): true {
    return this.respondNow(Buffer.from(`WATCHING ${this.#watched.length}\r\n`))
  }

  show (command: Command, responseOf: (client: Client) => Uint8Array): boolean {
    return this.#begin(command, 0, put | ownDelete) && this.respondNow(responseOf(this))
  }

  quit (): boolean {
    if (this.#queue.count > 0) return false
    this.#connection.quit()
    return true
  }

  #countAsWorker (): void {
    if (this.#isWorker) return
    this.#isWorker = true
    this.#host.metrics.add(metrics.jobWorkers)
  }

  // ---- command order

  /** Whether a command may begin now. `besides` is a bit mask of the command kinds that it may run alongside. */
  #mayBegin (besides: number): boolean {
    if (this.#queue.count === 0) this.#kinds = 0
    return (this.#kinds & ~besides) === 0
  }

  #begin (command: Command, kind: number, besides: number): boolean {
    if (!this.#mayBegin(besides)) return false
    const { name, index } = command
    const mayBeLarge = kind === other && (isReserve(command) || lookups.has(name))
    if (mayBeLarge && !this.#connection.admitsResponse(name, !isReserve(command))) return false
    this.#kinds |= kind
    this.#host.metrics.add(metrics.jobCommands, 1, index)
    return true
  }

  #open (command: Command): number {
    const part = this.#queue.open()
    this.#queue.at(part).command = command
    return part
  }

  /** Queues a response that needs no request to the leader. */
  respondNow (response: Uint8Array): true {
    this.#queue.add(response)
    this.#connection.dirty()
    return true
  }

  badFormat (): true {
    return this.respondNow(responses.badFormat)
  }

  // ---- replies from the leader

  onReply (part: number, reply: Reply | undefined): void {
    const open = this.#queue.at(part)
    const { command, memory } = open
    if (memory !== undefined) {
      this.#host.pool.release(memory)
      open.memory = undefined
    }
    const errorCode = reply === undefined ? ErrorCode.UNKNOWN_SERVER_ERROR : (reply as JobDone).errorCode
    if (errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED) this.#respond(part, responses.notPermitted)
    else if (errorCode !== ErrorCode.NONE) {
      this.#recover(open)
      const text = (reply as JobDone | undefined)?.errorMessage
      const lacksMemory = isMemoryShortage(text)
      this.#wasRefused ||= lacksMemory
      const isFull = lacksMemory || isQuotaRefusal(text) ||
        (command.name === 'put' && errorCode === ErrorCode.KAFKA_STORAGE_ERROR)
      this.#respond(part, isFull ? responses.outOfMemory : responses.internalError)
    } else if (reply!.kind === 'jobs-claimed') {
      this.#claimed(part, open, (reply as JobsClaimed).jobs[0])
    } else if (command.name === 'delete' && !(reply as JobDone).isDone && open.reservation !== undefined) {
      // The reservation had expired. beanstalkd still deletes such a job unless another client has reserved it, so
      // retry without the token. `isLate` says that the work was done, so the job's flow is not cancelled.
      open.reservation = undefined
      this.#send(part, {
        kind: 'finish-job',
        id: open.id,
        token: 0,
        to: 'deleted',
        delayMs: 0,
        priority: -1,
        isLate: true,
        retry: this.retryToken()
      }, 0)
    } else {
      if (command.name === 'touch' && (reply as JobDone).isDone) {
        this.#reservations.extend(open.reservation!, this.#host.io.now)
      }
      command.respond!(this.#queue.write(part), reply as never, this.#host)
      this.#close(part)
    }
  }

  #claimed (part: number, open: OpenCommand, job: ClaimedJob | undefined): void {
    const { now } = this.#host.io
    if (job !== undefined) {
      if (this.#hasLeft) this.#abandon([open.token], false)
      else this.#reservations.add(job.id, open.token, job.ttrMs, now)
      this.#wasRefused = false
      this.#queue.write(part).job(words.reserved, job.id, job.body)
      this.#close(part)
    } else if (open.command.name === 'reserve-job') this.#respond(part, responses.notFound)
    else if (!this.#mayWait) this.#respond(part, responses.timedOut)
    else if (this.#reservations.waitMs(now) <= 0) this.#respond(part, responses.deadlineSoon)
    else if (now >= open.endsMs) this.#respond(part, responses.timedOut)
    else this.#claim(part, open)
  }

  /**
   * Handles a command that failed or whose outcome is unknown: releases any job that the command may have reserved, and
   * restores the reservation that it may have ended.
   */
  #recover ({ command, token, reservation }: OpenCommand): void {
    if (isClaim(command)) this.#abandon([token], false)
    else if (reservation !== undefined && command.name !== 'touch') {
      if (this.#hasLeft) this.#abandon([reservation.token], true)
      else this.#reservations.restore(reservation)
    }
  }

  nextToken (): number {
    return this.#host.io.nextToken()
  }

  /** Returns a unique id by which a new leader recognizes a retry. Requests with a reservation token need none. */
  retryToken (): RetryToken {
    return { sender: 'beanstalkd', sequence: this.#host.io.nextToken(), ageMs: 0, timeoutMs: 0 }
  }

  #abandon (tokens: readonly number[], wasReceived: boolean): void {
    const postpone = !wasReceived || this.#isShutdown
    if (tokens.length > 0) {
      this.#host.io.ask(ignoreReply, 0, { kind: 'abandon-jobs', tokens, postpone, wasReceived }, 0)
    }
  }

  #respond (part: number, response: Uint8Array): void {
    this.#queue.write(part).bytes(response)
    this.#close(part)
  }

  #close (part: number): void {
    const open = this.#queue.at(part)
    if (isReserve(open.command)) this.#host.metrics.add(metrics.jobWaits, -1)
    open.reservation = undefined
    this.#queue.close(part)
    this.#connection.dirty()
  }
}

const isReserve = ({ name }: Command): boolean => name === 'reserve' || name === 'reserve-with-timeout'
const isClaim = (command: Command): boolean => isReserve(command) || command.name === 'reserve-job'
/** Discards a reply. Sending a request and ignoring its reply gives retries, which a one-way message would not get. */
const ignoreReply: JobRequester = { onReply: () => {} }
