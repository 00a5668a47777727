/**
 * A transaction coordinator on one thread with virtual time. The test controls when its entries are committed, and how
 * participants and the controller reply.
 */
import type { ActorId, TopicId } from '../../../../src/base/ids.ts'
import {
  TransactionCoordinator,
  type TransactionCoordinatorOptions
} from '../../../../src/actors/coordinator/transactions/transaction-coordinator.ts'
import type {
  EndTransaction,
  InitProducer,
  JoinTransaction,
  TransactionMarker,
  TransactionMessage,
  TransactionReply,
  TransactionRequest,
  WriteMarkers
} from '../../../../src/actors/coordinator/transactions/messages.ts'
import type {
  Identity,
  Participants,
  TransactionEntry
} from '../../../../src/actors/coordinator/transactions/transaction-entry.ts'
import { TransactionTable } from '../../../../src/actors/coordinator/transactions/transaction-table.ts'
import type { AskLeader } from '../../../../src/replication/replica/link-messages.ts'
import type { Message, Outbox, Reply } from '../../../../src/runtime/actor.ts'
import { TestLog } from '../../../replication/replica/test-log.ts'

const requester = 7 as ActorId
const controller = 8 as ActorId
const network = 9 as ActorId

type Fields<M> = M extends TransactionRequest ? Omit<M, 'replyTo' | 'correlation'> : never
type ReplyOf<K extends TransactionReply['kind']> = Extract<TransactionReply, { kind: K }>
export type Coordinators = Partial<
  Pick<TransactionCoordinatorOptions, 'config' | 'stateMemory' | 'limits' | 'dueMs' | 'expiryMs'>
>

/** A request to a participant that has no reply yet. */
export interface MarkerRequest {
  readonly correlation: number
  readonly to: string
  readonly markers: readonly TransactionMarker[]
}

export class TransactionKit {
  readonly log = new TestLog<TransactionEntry, TransactionTable>(() => new TransactionTable())
  coordinator!: TransactionCoordinator
  now = 1000
  /** False: nothing is committed until {@link commitAll}. */
  commits = true
  /** Produces the participants' immediate replies. If it is undefined, the test replies itself. */
  participant: ((to: string, markers: readonly TransactionMarker[]) => Omit<Reply, 'correlation'>) | undefined = written
  /** False: the controller is away. */
  hasController = true
  nextProducerId = 100
  readonly replies = new Map<number, TransactionReply>()
  readonly timers = new Map<number, { dueMs: number, message: Message }>()
  /** The requests to participants that have no reply yet, in order. */
  requests: MarkerRequest[] = []
  /** All markers that were sent, as `topic-partition number commit|abort producerId/epoch`. */
  readonly sent: string[] = []
  term = 0
  /** The invariants are checked after this many steps. A test with a large state raises it. */
  checkInterval = 1
  #steps = 0
  readonly #options: Coordinators
  #requested = 0
  #timerId = 0
  #isTurnEndRequested = false
  #replies: Reply[] = []
  readonly outbox: Outbox

  constructor (options: Coordinators = {}) {
    this.#options = options
    this.outbox = {
      self: 1 as ActorId,
      tell: (to, message: Message) => {
        const reply = message as TransactionReply
        if (to !== requester || this.replies.has(reply.correlation)) throw new Error('an answer that nobody asked for')
        this.replies.set(reply.correlation, reply)
      },
      ask: (to, request: Message, deadlineMs) => {
        if (to === network && deadlineMs <= (request as AskLeader).waitMs) throw new Error('no time for the reply')
        const correlation = ++this.#requested
        if (to === controller) this.#respondAsController(correlation)
        else if (to === network) this.#askParticipant(correlation, request as AskLeader)
        else throw new Error('a question to nobody')
        return correlation
      },
      timer: (delayMs, message) => {
        if (!(delayMs >= 0)) throw new Error(`a timer of ${delayMs} ms`)
        this.timers.set(++this.#timerId, { dueMs: this.now + delayMs, message })
        return this.#timerId
      },
      tick: () => {
        throw new Error('the coordinator has no pace')
      },
      cancel: timer => {
        this.timers.delete(timer)
      },
      reportProgress: () => {},
      turnEnd: () => {
        this.#isTurnEndRequested = true
      },
      effect: () => {
        throw new Error('the coordinator has no effects')
      }
    }
    this.#lead()
  }

  #lead (): void {
    const wallMs = (now: number): number => 1e12 + now
    this.coordinator = new TransactionCoordinator({
      ...this.#options,
      table: this.log.table,
      decisions: this.log,
      term: ++this.term,
      controller,
      network,
      wallMs
    })
    this.coordinator.led(this.outbox, this.now)
    this.#goOn()
  }

  #respondAsController (correlation: number): void {
    const errorCode = this.hasController ? 0 : 15
    this.#replies.push(
      {
        kind: 'producer-id-allocated',
        correlation,
        errorCode,
        producerId: this.hasController ? this.nextProducerId++ : -1
      } as Reply
    )
  }

  #askParticipant (correlation: number, { place, body }: AskLeader): void {
    const { topicId, partition } = place as { topicId: TopicId, partition: number }
    const { markers } = body as WriteMarkers
    const to = `${topicId}-${partition}`
    for (const { number, isCommit, producerId, epoch } of markers) {
      this.sent.push(`${to} ${number} ${isCommit ? 'commit' : 'abort'} ${producerId}/${epoch}`)
    }
    if (this.participant === undefined) this.requests.push({ correlation, to, markers })
    else this.#replies.push({ ...this.participant(to, markers), correlation })
  }

  /** Delivers replies, commits entries and ends the turn, until nothing more happens. */
  #goOn (): void {
    for (let left = 100_000; left > 0; left--) {
      this.#check()
      const reply = this.#replies.shift()
      if (reply !== undefined) this.coordinator.onReply(reply, this.outbox, this.now)
      else if (this.commits && this.log.pending.length > 0) this.#commit()
      else if (this.#isTurnEndRequested) {
        this.#isTurnEndRequested = false
        this.coordinator.turnEnd(this.outbox)
      } else return
    }
    throw new Error('it never ends')
  }

  #check (): void {
    if (++this.#steps % this.checkInterval !== 0) return
    this.log.table.checkInvariants()
    this.coordinator.checkInvariants(this.log.pending.length === 0)
  }

  deliver (message: TransactionMessage): void {
    this.coordinator.receive(message, this.outbox, this.now)
    this.#goOn()
  }

  /** Sends a request and returns its correlation. */
  send (fields: Fields<TransactionRequest>): number {
    const correlation = ++this.#requested
    this.deliver({ ...fields, replyTo: requester, correlation } as TransactionRequest)
    return correlation
  }

  respond<K extends TransactionReply['kind']> (kind: K, correlation: number): ReplyOf<K> {
    const reply = this.replies.get(correlation)
    if (reply === undefined) throw new Error(`request ${correlation} waits for its answer`)
    if (reply.kind !== kind) throw new Error(`${reply.kind} where ${kind} was expected`)
    return reply as ReplyOf<K>
  }

  waits (correlation: number): boolean {
    return !this.replies.has(correlation)
  }

  /** Returns whether the request was redirected, because its coordinator could not serve it. */
  isSentOn (correlation: number): boolean {
    return (this.replies.get(correlation)?.kind as string) === 'undeliverable'
  }

  /** Replies to a request that was sent to a participant. */
  reply ({ correlation, markers }: MarkerRequest, reply: Omit<Reply, 'correlation'> = written('', markers)): void {
    this.requests = this.requests.filter(request => request.correlation !== correlation)
    this.#replies.push({ ...reply, correlation })
    this.#goOn()
  }

  #commit (): void {
    this.log.commitOne(this.outbox)
    this.coordinator.settle(this.outbox, this.now)
  }

  commitOne (): void {
    this.#commit()
    this.#goOn()
  }

  commitAll (): void {
    while (this.log.pending.length > 0) {
      this.#commit()
      this.#check()
    }
    this.#goOn()
  }

  /**
   * The coordinator is deposed, and the next one begins. @param kept  so many of its decisions are committed
   * nevertheless
   */
  takeOver (kept = 0): void {
    const lost = this.log.lose(this.outbox)
    this.coordinator.deposed(this.outbox)
    this.requests = []
    this.#replies = []
    this.#isTurnEndRequested = false
    this.log.succeed(lost.slice(0, kept))
    this.#lead()
  }

  /** Moves time on; timers fire in their order, each at its moment. */
  advance (ms: number): void {
    const end = this.now + ms
    for (let fired = 0; fired < 100_000; fired++) {
      const next =
        [...this.timers].filter(([, { dueMs }]) => dueMs <= end).toSorted(([, a], [, b]) => a.dueMs - b.dueMs)[0]
      if (next === undefined) break
      this.timers.delete(next[0])
      this.now = Math.max(this.now, next[1].dueMs)
      this.deliver(next[1].message as TransactionMessage)
    }
    this.now = end
  }

  // ---- as a producer

  sendInit (fields: Partial<Fields<InitProducer>> = {}): number {
    return this.send({
      kind: 'init-producer',
      transactionalId: 't',
      producerId: -1,
      epoch: -1,
      connection: 0,
      timeoutMs: 60_000,
      ...fields
    })
  }

  init (fields: Partial<Fields<InitProducer>> = {}): Identity & { errorCode: number } {
    const { errorCode, producerId, epoch } = this.respond('producer-ready', this.sendInit(fields))
    return { errorCode, producerId, epoch }
  }

  /** A new producer, which must get an identity. */
  begin (transactionalId = 't'): Identity {
    const { errorCode, ...identity } = this.init({ transactionalId })
    if (errorCode !== 0) throw new Error(`refused: ${errorCode}`)
    return identity
  }

  sendJoin ({ producerId, epoch }: Identity, fields: Partial<Fields<JoinTransaction>> = {}): number {
    return this.send({
      kind: 'join-transaction',
      transactionalId: 't',
      producerId,
      epoch,
      connection: 0,
      topics: parts('a', 0),
      adds: true,
      waitMs: 4000,
      ...fields
    })
  }

  join (identity: Identity, fields: Partial<Fields<JoinTransaction>> = {}): number {
    return this.respond('transaction-joined', this.sendJoin(identity, fields)).errorCode
  }

  sendEnd ({ producerId, epoch }: Identity, fields: Partial<Fields<EndTransaction>> = {}): number {
    return this.send({
      kind: 'end-transaction',
      transactionalId: 't',
      producerId,
      epoch,
      connection: 0,
      isCommit: true,
      raisesEpoch: false,
      ...fields
    })
  }

  end (identity: Identity, fields: Partial<Fields<EndTransaction>> = {}): Identity & { errorCode: number } {
    const { errorCode, producerId, epoch } = this.respond('transaction-decided', this.sendEnd(identity, fields))
    return { errorCode, producerId, epoch }
  }

  state (transactionalId = 't'): string {
    return this.respond(
      'transactions-described',
      this.send({ kind: 'describe-transactions', transactionalIds: [transactionalId] })
    ).transactions[0]!.state
  }
}

/** Partitions of one topic; the id of a topic is its name here. */
export function parts (topic: string, ...partitions: number[]): Participants {
  return [[topic as TopicId, partitions]]
}

/** A participant has written its markers. */
export function written (_to: string, markers: readonly TransactionMarker[]): Omit<Reply, 'correlation'> {
  return { kind: 'markers-written', errorCodes: markers.map(() => 0) } as Omit<Reply, 'correlation'>
}
