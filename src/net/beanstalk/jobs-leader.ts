/**
 * Brings the questions of clients of the job queue to whoever leads the jobs. It leads partition 0 of an internal topic, which is made when the
 * first client asks for something. Another broker that leads it is asked through the links of this thread; the topic is there only in clusters
 * whose brokers all understand that.
 *
 * A question that its leader refuses, because it does not lead any more, or that nobody gets, is asked again for a while: a change of leaders is
 * over within that. Whatever it did the first time, its token makes it do once. Puts and kicks have none: they are asked again only if they were not taken.
 *
 * A leader that loses power refuses nothing. Its requests count as undelivered soon after another one leads.
 */
import { isRepeatable, type JobDone, type UseTubes } from '../../actors/jobs/messages.ts'
import type { TopicsCreated } from '../../actors/controller/messages.ts'
import { ErrorCode } from '../../base/domain/error-code.ts'
import type { ActorId } from '../../base/domain/ids.ts'
import { jobsTopic } from '../../base/domain/internal-topics.ts'
import type { Logger } from '../../base/logging/logger.ts'
import { NumberMap } from '../../base/collections/number-map.ts'
import { type Chance, uint53 } from '../../base/prng.ts'
import type { JobAsker, JobNotice, JobQuestion, JobsPort } from './jobs-port.ts'
import type { Network } from '../kafka/kafka-server.ts'
import type { Asker } from '../gateway/requests-in-flight.ts'
import type { TimeWaiter } from '../kafka/request-context.ts'
import { addressTo, type Leader, leaderOf } from '../gateway/partition-leaders.ts'
import type { TellPartition } from '../../replica/link-messages.ts'
import { type Reply, type Undeliverable, undeliverable } from '../../runtime/actor.ts'

const makeTopicMs = 5000
/** Between two attempts to have it made. */
const makeTopicPauseMs = 1000
/** A leader that is to answer does so at once, or as soon as its disk has written; one that does not within this is gone. */
const answerMsMax = 30_000
const pauseMs = 50
const heldMs = 1000
/** From the first refusal on. */
const againMsMax = 10_000
/** How often the term is checked while another broker has requests. A leader that hands over responds within it. */
const watchMs = 250

export class JobsLeader implements JobsPort, TimeWaiter {
  readonly self: ActorId
  readonly #network: Network
  readonly #links: ActorId
  readonly #logger: Logger
  #token: number
  /** Of the leader that knows {@link #tubes}. */
  #term = 0
  #tubes: UseTubes | undefined
  /** Not before that is the topic wanted again. */
  #makeTopicAtMs = -Infinity
  /** Why the topic could not be made, as the log says already. */
  #problem: string | null = null
  /** Refused ones and those that came behind them, to be asked in this order. */
  #waiting: JobAttempt[] = []
  /** Requests that another broker has, by their correlation. */
  readonly #remote = new NumberMap<JobAttempt>()
  readonly #watcher: TimeWaiter = { timeUp: () => this.#watch() }
  #isWatching = false
  /** The term at the last check, and the term before which no request is in flight any more. */
  #watchedTerm = 0
  #movedTerm = 0
  #attempts = 0

  /** @param links  to other brokers, of the network actor's thread; a broker that is alone has none, and needs none */
  constructor (network: Network, links: ActorId, chance: Chance, logger: Logger) {
    this.#network = network
    this.#links = links
    this.#logger = logger
    // Among so many numbers no two runs of brokers meet.
    this.self = chance.uint32() as ActorId
    this.#token = uint53(chance)
  }

  get now (): number {
    return this.#network.now
  }

  nextToken (): number {
    this.#token = this.#token % Number.MAX_SAFE_INTEGER + 1
    return this.#token
  }

  turnEnd (): void {
    this.#network.turnEnd()
  }

  ask (asker: JobAsker, part: number, question: JobQuestion, waitMs: number): void {
    const attempt = new JobAttempt(this.#network, this, asker, part, question, waitMs)
    attempt.number = ++this.#attempts
    if (this.#waiting.length > 0) this.#waiting.push(attempt)
    else attempt.ask()
  }

  tell (notice: JobNotice): void {
    if (notice.kind === 'use-tubes') this.#tubes = notice
    const leader = this.#findLeader()
    if (leader !== undefined) this.#tellTo(leader, notice)
  }

  /** Asks whoever leads now. @returns false: nobody does */
  askLeader (attempt: JobAttempt, question: JobQuestion, answerMs: number): boolean {
    const leader = this.#findLeader()
    if (leader === undefined) return false
    const addressed = addressTo(leader, this.#links, question, answerMs)
    attempt.term = this.#term
    const correlation = this.#network.ask(attempt, 0, addressed.target, addressed.question, 0, answerMs)
    // The response may have come already.
    if (typeof leader === 'number' || attempt.term === 0) return true
    attempt.correlation = correlation
    this.#remote.set(correlation, attempt)
    this.#keepWatching()
    return true
  }

  /** The attempt has its response, or will get none. */
  settled (attempt: JobAttempt): void {
    if (attempt.correlation !== 0) this.#remote.delete(attempt.correlation)
    attempt.term = attempt.correlation = 0
  }

  #keepWatching (): void {
    if (this.#isWatching || this.#remote.size === 0) return
    this.#isWatching = true
    this.#network.onTimer(watchMs, this.#watcher)
  }

  #watch (): void {
    this.#isWatching = false
    this.#findLeader()
    const term = this.#watchedTerm
    this.#watchedTerm = this.#term
    if (term !== this.#movedTerm) {
      this.#movedTerm = term
      const stale = this.#remote.values().filter(attempt => attempt.term < term).sort((a, b) => a.number - b.number)
      for (const attempt of stale) {
        this.#network.forget(attempt.correlation)
        attempt.answered(0, undeliverable(attempt.correlation, 'expired'))
      }
    }
    this.#keepWatching()
  }

  /** Returns whom to ask, who then knows the tubes of this edge. Undefined: nobody leads now, or the topic is not there. */
  #findLeader (): Leader | undefined {
    const { metadata } = this.#network
    const topic = metadata.byName(jobsTopic.name)
    const leader = leaderOf(metadata, topic, 0)
    if (leader === undefined) return undefined
    const { term } = topic!.partitions[0]!
    if (term !== this.#term) {
      this.#term = term
      if (this.#tubes !== undefined) this.#tellTo(leader, this.#tubes)
    }
    return leader
  }

  #tellTo (leader: Leader, notice: JobNotice): void {
    if (typeof leader === 'number') this.#network.tell(leader, notice)
    else this.#network.tell<TellPartition>(this.#links, { kind: 'tell-partition', ...leader, message: notice })
  }

  askAgain (attempt: JobAttempt): void {
    this.#waiting.push(attempt)
    if (this.#waiting.length === 1) this.#network.onTimer(pauseMs, this)
  }

  timeUp (): void {
    const waiting = this.#waiting
    this.#waiting = []
    for (const attempt of waiting) attempt.ask()
  }

  /** Has the topic made, if it is not there. */
  makeTopic (): void {
    const { metadata, controller, now } = this.#network
    if (now < this.#makeTopicAtMs || metadata.byName(jobsTopic.name) !== undefined) return
    this.#makeTopicAtMs = now + 2 * makeTopicMs
    const asker: Asker = {
      answered: (_part, reply) => {
        this.#makeTopicAtMs = this.#network.now + makeTopicPauseMs
        const problem = reply.kind === 'topics-created' ? (reply as TopicsCreated).results[0]!.errorMessage : null
        if (problem !== null && problem !== this.#problem) {
          this.#logger.warn({ reason: problem }, 'the topic of the job queue cannot be made')
        }
        this.#problem = problem
      }
    }
    this.#network.ask(
      asker,
      0,
      controller,
      { kind: 'create-internal-topic', name: jobsTopic.name, timeoutMs: makeTopicMs },
      0,
      2 * makeTopicMs
    )
  }
}

/** Nothing was done, and another leader may do it, or this one in a moment. */
const refused: ReadonlySet<number> = new Set([
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.LEADER_NOT_AVAILABLE,
  ErrorCode.THROTTLING_QUOTA_EXCEEDED
])

/** One question until it has its answer. */
class JobAttempt implements Asker {
  /** Gives the order in which attempts are repeated. */
  number = 0
  /** The term of the leader that has the request; 0: it is not in flight. */
  term = 0
  /** 0 unless it is in flight to another broker. */
  correlation = 0
  readonly #network: Network
  readonly #jobs: JobsLeader
  readonly #asker: JobAsker
  readonly #part: number
  readonly #question: JobQuestion
  /** Until then the leader may wait. */
  readonly #waitEndMs: number
  /** When it is given up; 0: nobody has refused it. */
  #endMs = 0
  /** When it was given to a leader last. */
  #askedMs = 0

  constructor (
    network: Network,
    jobs: JobsLeader,
    asker: JobAsker,
    part: number,
    question: JobQuestion,
    waitMs: number
  ) {
    this.#network = network
    this.#jobs = jobs
    this.#asker = asker
    this.#part = part
    this.#question = question
    this.#waitEndMs = network.now + waitMs
  }

  ask (): void {
    if (this.#question.kind === 'claim-jobs') {
      const claim = this.#question as { waitMs: number }
      claim.waitMs = Math.max(0, Math.ceil(this.#waitEndMs - this.#network.now))
    }
    this.#askedMs = this.#network.now
    if (this.#jobs.askLeader(this, this.#question, Math.max(0, this.#waitEndMs - this.#network.now) + answerMsMax)) {
      return
    }
    this.#jobs.makeTopic()
    this.#askAgain()
  }

  answered (_part: number, reply: Reply): void {
    this.#jobs.settled(this)
    if (reply.kind === 'undeliverable') {
      if (!isRepeatable(this.#question) && (reply as Undeliverable).reason !== 'mailbox-full') {
        this.#asker.answered(this.#part, undefined)
      } else this.#askAgain()
    } else if (refused.has((reply as JobDone).errorCode)) this.#askAgain()
    else this.#asker.answered(this.#part, reply)
  }

  #askAgain (): void {
    const { now } = this.#network
    // A leader that had it for a while was there: this is another change of leaders.
    if (this.#endMs === 0 || now - this.#askedMs > heldMs) this.#endMs = now + againMsMax
    if (now < this.#endMs) this.#jobs.askAgain(this)
    else this.#asker.answered(this.#part, undefined)
  }
}
