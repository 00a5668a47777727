/**
 * One replica of a partition, reduced to its pending messages: the real {@link PendingMessages} over an in-memory log.
 * The model takes Raft's place, and decides the leader, the commits and the leader's log. Reads, timers and the timing
 * wheel produce messages that the model may deliver at any time.
 */
import { ErrorCode } from '../../../../../src/protocol/domain/error-code.ts'
import type { ActorId, Offset, Term, PartitionIndex, TopicId } from '../../../../../src/base/ids.ts'
import type { Message } from '../../../../../src/base/effect.ts'
import { PendingStatus } from '../../../../../src/protocol/domain/pending-status.ts'
import { PartitionState } from '../../../../../src/actors/partition/partition-state.ts'
import type { HalfPoll, PendingReply, PendingCommand } from '../../../../../src/actors/partition/messages.ts'
import type {
  PendingEvent,
  PendingMessages,
  PendingMessagesOptions
} from '../../../../../src/actors/partition/pending/pending-messages.ts'
import { TurnShare } from '../../../../../src/actors/partition/pending/turn-share.ts'
import type { PendingReplica } from '../../../../../src/actors/partition/pending/io.ts'
import type { WheelAdd } from '../../../../../src/actors/timing-wheel/messages.ts'
import { isBody } from '../../../../../src/storage/pending/body.ts'
import { leaderChangeBatch } from '../../../../../src/protocol/record/control-record.ts'
import { leaderEpochOf } from '../../../../../src/protocol/record/record-batch.ts'
import { buildBatch } from '../../../../../src/protocol/record/records.ts'
import { markerBatch } from '../../../../../src/protocol/record/transaction-marker.ts'
import type { Outbox } from '../../../../../src/runtime/actor.ts'
import { SiteLog, type SiteLogOptions } from './site-log.ts'
import { bodyText, describe } from './truth.ts'

export type PendingClass = new(options: PendingMessagesOptions) => PendingMessages

const groupName = 'g'
const wheelId = 2 as ActorId
const clientId = 3 as ActorId
/** Of transactions. */
const producer = { producerId: 7, producerEpoch: 0 }
/** Of a message that is put; a step of the clock is longer. */
export const delayMs = 5
export const clockStepMs = 10

const limits = { delayMsMax: 1000, pendingMax: 100, halfTimeoutMs: delayMs, halfCheckMs: delayMs, halfChecksMax: 1 }

interface WaitingPut {
  readonly text: string
  readonly baseOffset: number
  readonly end: number
}
interface TestRequest {
  readonly action: PendingCommand['action'] | 'poll'
  readonly offset: number
  readonly hasEnded: boolean
}

export class Site implements PendingReplica {
  readonly #Pending: PendingClass
  readonly #self: number
  readonly log: SiteLog
  state = new PartitionState()
  pending: PendingMessages
  role: PendingReplica['role'] = 'follower'
  term = 0 as Term
  highWatermark = 0 as Offset
  /** Where the term of this leader began. */
  termStart = 0
  rounds = 0
  #confirmedRound = 0
  /** It hands over: it leads no more, and is told only when it is known who does. */
  isHandingOver = false
  nowMs = 0
  /** Messages on their way to this site. */
  bag: PendingEvent[] = []
  /** What the timing wheel knows: slots, and when they are due. */
  wheel: Array<readonly [slot: number, dueMs: number]> = []
  puts: WaitingPut[] = []
  queries = new Map<number, TestRequest>()
  #correlation = 0
  /** What clients were told, since the model took it last. */
  told: string[] = []
  /**
   * From here on the store must have the slots that the log makes: before, it repeats what its store snapshot had seen.
   */
  soundFrom = 0
  /**
   * The same for a store that begins with the log's first file: messages that ended before this may have been put
   * before that.
   */
  startSoundFrom = 0
  #turnEnds = false
  #turn = 0
  readonly out: Outbox = this.#makeOutbox()

  constructor (Pending: PendingClass, self: number, options: SiteLogOptions = {}) {
    this.#Pending = Pending
    this.#self = self
    this.log = new SiteLog(options)
    this.pending = this.#begin()
  }

  /** What its store has, with the texts that its log has for that. */
  get slots (): string {
    const { slots } = this.pending.store!
    const found: string[] = []
    for (let slot = 0; slot < slots.end; slot++) {
      if (slots.state(slot) === 0) continue
      const { segment, position, bytes } = slots.place(slot)
      const body = this.log.readFile(segment, position, bytes)
      found.push(
        describe(
          slots.id(slot),
          slots.due(slot),
          body !== undefined && isBody(body) ? bodyText(body) : 'no body',
          slots.state(slot),
          slots.rare(slot).attempts
        )
      )
    }
    return found.sort().join('; ')
  }

  // ---- what the replica says

  get established (): boolean {
    return this.role === 'leader' && this.highWatermark > this.termStart
  }
  get canAppend (): boolean {
    return this.role === 'leader'
  }

  get confirmedRound (): number {
    if (this.role !== 'leader') throw new Error('only a leader is confirmed')
    return this.#confirmedRound
  }

  readIndex (): number {
    if (!this.established) throw new Error('a read before the leader has committed')
    return ++this.rounds
  }

  append (batch: Uint8Array): Offset {
    this.log.append(batch, this.term)
    this.#turnEnds = true
    return this.log.logEndOffset
  }

  /** The real one tells others of damage, in time. */
  cannotRead (): void {}

  // ---- what Raft does

  lead (term: Term): void {
    this.#follow(term)
    this.role = 'leader'
    this.termStart = this.log.logEndOffset
    this.rounds = this.#confirmedRound = 0
    this.append(leaderChangeBatch(this.#self, [1, 2, 3]))
    this.#advance()
  }

  /** The high watermark moves on. */
  commit (end: number): void {
    this.highWatermark = end as Offset
    this.#acknowledge()
    this.#advance()
  }

  /** Others confirm that it leads. */
  confirm (): void {
    this.#confirmedRound = this.rounds
    this.#advance()
  }

  /** It has voted for somebody else, and waits to hear who won. */
  handOver (term: Term): void {
    this.role = 'follower'
    this.term = term
    this.isHandingOver = true
  }

  /** The wait was too long. */
  endHandOver (): void {
    this.#follow(this.term)
  }

  /** Hears of the leader: its log is cut where it has something else, and gets a batch. */
  hear (term: Term, cut: number, batch: Uint8Array | undefined, highWatermark: number): void {
    if (term > this.term || this.isHandingOver) this.#follow(term)
    if (cut < this.log.logEndOffset) this.cut(cut)
    if (batch !== undefined) {
      this.log.append(batch, leaderEpochOf(batch, 0) as Term)
      this.state.apply(this.log.batches.at(-1)!)
    }
    this.highWatermark = Math.max(this.highWatermark, highWatermark) as Offset
    this.#advance()
  }

  /** Its disk gives up what lies behind `end`. Who leads steps down before anything else. */
  cut (end: number): void {
    this.log.cut(end as Offset)
    this.highWatermark = Math.min(this.highWatermark, end) as Offset
    this.soundFrom = Math.max(this.startSoundFrom, Math.min(this.soundFrom, end))
    this.state.truncate(end as Offset)
    this.pending.truncated(end as Offset)
    this.#follow(this.term)
    this.#advance()
  }

  /** All that is committed is too old for clients: what no pending message needs goes. */
  deleteRecords (): void {
    // A restart here always begins with a snapshot of the whole log.
    this.state.savedEnd = Infinity
    this.pending.releaseFiles(this.out)
    this.log.deleteBefore(this.highWatermark, this.state.keptFrom)
    this.startSoundFrom = this.highWatermark
    this.#endTurns()
  }

  /** The leader's log begins later than this one ends: this one begins there too. */
  reset (term: Term, gone: readonly Uint8Array[], snapshot: Uint8Array, highWatermark: number): void {
    this.#follow(term)
    this.state.restore(snapshot)
    this.log.restart(gone)
    const end = this.log.logEndOffset
    this.highWatermark = end
    this.soundFrom = this.startSoundFrom = highWatermark
    this.state.truncate(end)
    this.pending.truncated(end)
    this.#advance()
  }

  /** It begins again with what is on its disk. */
  restart (isClean: boolean): void {
    // What it saves is there when this returns.
    if (isClean) this.pending.close()
    else this.highWatermark = 0 as Offset
    this.role = 'follower'
    this.isHandingOver = false
    this.bag = []
    this.wheel = []
    this.puts = []
    this.queries.clear()
    const snapshot = this.state.snapshot()
    this.state = new PartitionState()
    this.state.restore(snapshot)
    this.soundFrom = Math.max(this.startSoundFrom, this.log.snapshot?.offset ?? 0)
    this.pending = this.#begin()
    this.#advance()
  }

  // ---- what clients do

  /** Puts a message that comes later; a mixed batch has one for now before it. @param idempotencyKey  '': none */
  put (text: string, isMixed: boolean, idempotencyKey = '', isPart = false): void {
    const headers = [{ key: 'ringmq-delay-ms', value: String(delayMs) }]
    if (idempotencyKey !== '') headers.push({ key: 'ringmq-delay-id', value: idempotencyKey })
    const later = { value: isMixed ? `${text} later` : text, headers }
    const records = buildBatch({
      records: isMixed ? [{ value: `${text} now` }, later] : [later],
      timestamp: this.nowMs,
      ...isPart ? { attributes: 0x10, baseSequence: 0, ...producer } : {}
    })
    this.#take(records, later.value, isMixed ? 1 : 0)
  }

  /** The transaction's marker comes. */
  endTransaction (isCommit: boolean): void {
    this.append(
      markerBatch({
        producerId: producer.producerId,
        epoch: producer.producerEpoch,
        number: 1,
        isCommit,
        coordinatorTerm: 1
      }, this.nowMs)
    )
    this.#advance()
  }

  /** Puts a half message. */
  prepare (text: string): void {
    const record = { value: `${text} half`, headers: [{ key: 'ringmq-transaction', value: `${groupName}/${text}` }] }
    this.#take(buildBatch({ records: [record], timestamp: this.nowMs }), record.value, 0, true)
  }

  /** A producer wants to know what it is to decide. */
  poll (): void {
    const correlation = ++this.#correlation
    this.queries.set(correlation, { action: 'poll', offset: -1, hasEnded: false })
    const request: HalfPoll = { kind: 'half-poll', replyTo: clientId, correlation, group: groupName, limit: 1 }
    this.pending.receive(request, this.out, this.nowMs)
    this.#endTurns()
  }

  /** @param hasEnded  what is asked about, before it was asked */
  ask (action: PendingCommand['action'], offset: number, hasEnded: boolean): void {
    const correlation = ++this.#correlation
    this.queries.set(correlation, { action, offset, hasEnded })
    const request: PendingCommand = {
      kind: 'pending-command',
      replyTo: clientId,
      correlation,
      action,
      messages: [{ offset, ownId: null, dueMs: this.nowMs + clockStepMs + delayMs }]
    }
    this.pending.receive(request, this.out, this.nowMs)
    this.#endTurns()
  }

  // ---- time and messages

  tick (): void {
    this.nowMs += clockStepMs
    this.#endTurns()
  }

  /** @param how  it may come once more, some time; or tell that the disk could not be read */
  receive (index: number, how?: 'again' | 'unread'): void {
    const message = this.bag[index]!
    if (how !== 'again') this.bag.splice(index, 1)
    if (how === 'unread' && message.kind === 'pending-bodies-read') message.delivery.bodies.length = 0
    this.pending.receive(message, this.out, this.nowMs)
    this.#endTurns()
  }

  // ---- within

  #take (records: Uint8Array, text: string, index: number, prepares = false): void {
    const taken = this.pending.take(records, prepares, this.nowMs, this.out)!
    if (taken.errorCode === ErrorCode.NONE) {
      this.puts.push({ text, baseOffset: taken.baseOffset + index, end: taken.endOffset })
    }
    this.#advance()
  }

  #begin (): PendingMessages {
    return new this.#Pending({
      replica: this,
      state: this.state,
      wheel: wheelId,
      topicId: 'a'.repeat(32) as TopicId,
      partition: 0 as PartitionIndex,
      leaders: 0 as ActorId,
      limits: () => limits,
      wallMs: now => now,
      metrics: { delivered: () => {}, cancelled: () => {}, undelivered: () => {}, carriedOut: () => {} },
      reads: {
        batches: ({ segmentBase, position, bytes }, _bytesMax, done) =>
          done(this.log.readFile(segmentBase, position, bytes), position),
        pieces: ({ segmentBase }, pieces, done) =>
          done(
            Buffer.concat(
              pieces.map(({ position, bytes }) =>
                this.log.readFile(segmentBase, position, bytes) ?? Buffer.alloc(bytes)
              )
            )
          ),
        closeFiles: () => {}
      },
      share: new TurnShare(() => this.#turn, () => 1)
    })
  }

  #follow (term: Term): void {
    const led = this.role === 'leader' || this.isHandingOver
    this.isHandingOver = false
    this.role = 'follower'
    this.term = term
    this.puts = []
    if (!led) return
    this.pending.deposed(this.out)
    this.#advance()
  }

  #acknowledge (): void {
    if (this.role !== 'leader') return
    const isStored = ({ end }: WaitingPut): boolean => end <= this.highWatermark
    for (const { text, baseOffset } of this.puts.filter(isStored)) this.told.push(`stored ${baseOffset} ${text}`)
    this.puts = this.puts.filter(put => !isStored(put))
  }

  /** As the partition does after whatever may have moved something. */
  #advance (): void {
    this.pending.advance(this.out, this.nowMs)
    this.#endTurns()
  }

  #endTurns (): void {
    this.#turn++
    for (let left = 100; this.#turnEnds; left--) {
      if (left === 0) throw new Error('its turn never ends')
      this.#turnEnds = false
      this.pending.endTurn(this.out, this.nowMs)
      if (!this.isHandingOver) this.pending.advance(this.out, this.nowMs)
    }
    const isDue = ([, dueMs]: readonly [number, number]): boolean => dueMs <= this.nowMs
    const items = this.wheel.filter(isDue).map(([slot]) => slot)
    if (items.length === 0) return
    this.wheel = this.wheel.filter(item => !isDue(item))
    // Entries of a slot's earlier times and earlier owners stay in the wheel, so any slot may be named twice.
    this.bag.push({ kind: 'wheel-due', items: [...items, ...items], nowMs: this.nowMs, isPartial: false })
  }

  #onReply ({ correlation, errorCode, messages }: PendingReply): void {
    const { action, offset, hasEnded } = this.queries.get(correlation)!
    if (!this.queries.delete(correlation)) throw new Error('answered twice')
    const message = messages[0]
    if (action === 'poll') return
    if (errorCode !== ErrorCode.NONE || message === undefined || message.errorCode !== ErrorCode.NONE) return
    const { state, dueMs, deliveredOffset } = message
    if (state === PendingStatus.delivered) this.told.push(`delivered ${offset} ${deliveredOffset}`)
    else if (state === PendingStatus.cancelled) this.told.push(`cancelled ${offset}`)
    else if (state === PendingStatus.rolledBack) this.told.push(`rolled-back ${offset}`)
    else if (state === PendingStatus.unknown || state === PendingStatus.ended) this.told.push(`unknown ${offset}`)
    else if (hasEnded || action === 'commit' || action === 'roll-back') this.told.push(`waiting ${offset}`)
    else if (action === 'reschedule') this.told.push(`due ${offset} ${dueMs}`)
  }

  #makeOutbox (): Outbox {
    return {
      self: 1 as ActorId,
      tell: (to: ActorId, message: Message) => {
        if (to === clientId) this.#onReply(message as PendingReply)
        else if (message.kind === 'wheel-forget') this.wheel = []
        else if (message.kind === 'wheel-add') {
          const { items, dueTimes } = message as WheelAdd
          for (const [i, slot] of items.entries()) this.wheel.push([slot, dueTimes[i]!])
        }
      },
      // The timing wheel is watched, and does not crash here.
      ask: () => 1,
      timer: (_delayMs, message) => this.bag.push(message as Message as PendingEvent),
      tick: () => 0,
      cancel: () => {},
      reportProgress: () => {},
      turnEnd: () => {
        this.#turnEnds = true
      },
      effect: effect =>
        effect.run(message => {
          this.bag.push(message as Message as PendingEvent)
        })
    }
  }
}
