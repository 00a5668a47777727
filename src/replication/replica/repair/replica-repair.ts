/**
 * A replica's part in repairs: it verifies hints of damage, repairs its own segments, and reads batches for the others.
 * See docs/internals/storage.md.
 *
 * The checks and repairs run as one {@link ActorTask} at a time. It may read the whole replica, which can change at
 * every await. Outside `task.inActor`, it changes only this state:
 *
 * - `log.damage`: the suspects, the list of damage and its file, and the file that stands in for a lost segment
 * - `#segments`, with each {@link SegmentRepair} and the file of its copy
 * - `#hasRepaired`, the consent's `needsCheck`, and the thread's `isCopying`
 */
import { assert } from '../../../base/assert.ts'
import { backOffMs } from '../../../base/back-off.ts'
import type { Message } from '../../../base/effect.ts'
import type { MemberId, Offset } from '../../../base/ids.ts'
import type { Outbox, Reply } from '../../../runtime/actor.ts'
import { Reopening } from '../../../runtime/actors/cell.ts'
import type { ReadPlan } from '../../../storage/log/log.ts'
import type { Suspect } from '../../../storage/log/repair/damaged-segments.ts'
import { standInBytes } from '../../../storage/log/repair/lost-segments.ts'
import { soundStart, stepBytes } from '../../../storage/log/repair/sound-batches.ts'
import type { Segment } from '../../../storage/log/segments/segment.ts'
import { noMember } from '../../raft/configuration.ts'
import { cleanEndOf } from '../compaction-generations.ts'
import { trimmedTo } from '../entries.ts'
import type { AskPartition } from '../link-messages.ts'
import type { ReplicaOptions } from '../options.ts'
import { ActorTask } from './actor-task.ts'
import { DamagedMembers } from './damaged-members.ts'
import type { AskMember } from './intact-copies.ts'
import type { AskToReplace, BatchesRead, DamageSeen, ReadBatches, ReplacementDecided } from './messages.ts'
import type { RepairedReplica, RepairOutcome } from './options.ts'
import { ReplacementConsent } from './replacement-consent.ts'
import { type HandOver, SegmentRepair } from './segment-repair.ts'
import { StalledReaders, stallTickMs } from './stalled-readers.ts'
import type { Hint } from './thread-repairs.ts'

type RepairMessage =
  { readonly kind: 'repair-wanted' | 'repair-due' | 'repair-ended' | 'readers-due' } |
  { readonly kind: 'batches-loaded', readonly request: ReadBatches, readonly reply: BatchesRead } |
  ReadBatches |
  AskToReplace |
  DamageSeen

const retry = { firstMs: 100, msMax: 10_000 }
/** An attempt may copy much before it fails, so the next one waits at least this many times as long as it worked. */
const pauseFactor = 4
const replyMs = 5000
/** Waiting for other work on the log is normal, and is reported only after this long. */
const busyMsMax = 60_000
/** No client gets more in one fetch, unless that is a single batch. */
const hintBytesMax = 8 << 20
const noBytes = new Uint8Array(0)
/** No log reaches this offset, so the reply only tells the replica's state. */
const statusRequest = { kind: 'read-batches', offset: Number.MAX_SAFE_INTEGER, bytesMax: 1, stuckMember: noMember }

export class ReplicaRepair {
  readonly damagedMembers: DamagedMembers
  readonly #replica: RepairedReplica
  readonly #options: ReplicaOptions
  readonly #segments = new WeakMap<Segment, SegmentRepair>()
  readonly #consent: ReplacementConsent
  #handOver!: HandOver
  #readers: StalledReaders | undefined
  #isTicking = false
  #task: ActorTask | undefined
  #begunMs = 0
  /** When the task began, or last waited in vain for a reply. */
  #workingSinceMs = 0
  #failures = 0
  #hasRepaired = false
  /** Whether known damage waits for a timer. New damage does not. */
  #isPaused = false

  constructor (replica: RepairedReplica, options: ReplicaOptions) {
    this.#replica = replica
    this.#options = options
    this.#consent = new ReplacementConsent(replica)
    const { peers, group } = options
    this.damagedMembers = new DamagedMembers(
      replica,
      (to, out) =>
        out.ask<AskPartition>(
          peers,
          { kind: 'ask-partition', to, group, body: statusRequest, waitMs: replyMs },
          2 * replyMs
        )
    )
  }

  get isWorking (): boolean {
    return this.#task !== undefined
  }

  start (out: Outbox, handOver: HandOver): void {
    const { damage } = this.#replica.log
    this.#handOver = handOver
    out.effect({
      run: post => {
        damage.onWork = () => post<RepairMessage>({ kind: 'repair-wanted' })
        if (damage.count > 0 || !damage.isSaved) damage.onWork()
      }
    })
  }

  /** Follows a client's read, to notice if it gets no further. For `isFinal`, see {@link StalledReaders.read}. */
  watch (plan: ReadPlan, bytesMax: number, out: Outbox, isFinal = false): void {
    if (plan.memory !== undefined || plan.isCold === true || plan.bytes === 0) return
    const bytes = Math.max(1, Math.min(bytesMax, plan.bytes, hintBytesMax))
    this.#readers ??= new StalledReaders()
    if (this.#readers.read(plan.offset, bytes, isFinal)) this.#hint({ offset: plan.offset, bytes }, 'repeated')
    this.#watchReaders(out)
  }

  /** Whether a client would wait in vain for the repair of damage that its read meets. A download is repeated. */
  lacksCopy ({ segmentBase, isCold }: ReadPlan): boolean {
    const { isAlone, log: { damage } } = this.#replica
    if (isCold === true || (!isAlone && damage.count === 0)) return false
    return isAlone ||
      damage.segments.some(one => one.base === segmentBase && this.#segments.get(one)?.reported === 'no-copy')
  }

  /** @returns whether the message belongs to a repair */
  receive (any: Message, out: Outbox, now: number): boolean {
    const message = any as RepairMessage
    switch (message.kind) {
      case 'read-batches':
        if (message.stuckMember !== noMember) this.damagedMembers.add(message.stuckMember as MemberId, out)
        this.#load(message, out)
        return true
      case 'batches-loaded':
        out.tell(message.request.replyTo, message.reply)
        return true
      case 'ask-to-replace': {
        const { replyTo, correlation, member, term } = message
        const isAllowed = term === this.#replica.term && this.#consent.request(member as MemberId, out, now)
        out.tell<ReplacementDecided>(replyTo, { kind: 'replacement-decided', correlation, isAllowed })
        break
      }
      case 'damage-seen':
        this.#hint({ offset: message.offset as Offset, bytes: stepBytes }, 'repeated')
        return true
      case 'readers-due':
        this.#isTicking = false
        for (const suspect of this.#readers!.tick()) this.#hint(suspect, 'silent')
        if (this.#readers!.isWatching) this.#watchReaders(out)
        return true
      case 'repair-ended':
        this.#task = undefined
        this.#checkReplay()
        this.#pause(out, now)
        break
      case 'repair-due':
        this.#isPaused = false
        break
      case 'repair-wanted':
        break
      default:
        if (this.#task?.receive(any, out, now) !== true) return this.damagedMembers.receive(any, out)
        if (any.kind === 'undeliverable') this.#workingSinceMs = now
        return true
    }
    this.#maybeBegin(out, now)
    return true
  }

  async close (): Promise<void> {
    this.#replica.log.damage.onWork = undefined
    await this.#task?.close()
  }

  checkInvariants (): void {
    assert(this.#isTicking || this.#readers?.isWatching !== true, 'a timer runs while a reader may fall silent')
  }

  #watchReaders (out: Outbox): void {
    if (!this.#isTicking) out.tick<RepairMessage>(stallTickMs, { kind: 'readers-due' })
    this.#isTicking = true
  }

  #hint ({ offset, bytes }: Suspect, hint: Hint): void {
    if (this.#options.repair.repairs.admitCheck(bytes, hint)) this.#replica.log.damage.suspect(offset, bytes)
  }

  /** Reads batches for another replica. One with log loss has none, as it may be copying a compacted log. */
  #load (request: ReadBatches, out: Outbox): void {
    const { log, state, highWatermark, hasLogLoss } = this.#replica
    const { offset, bytesMax, correlation } = request
    const end = Math.min(highWatermark, log.durableEndOffset) as Offset
    const plan = hasLogLoss || log.rejection === 'truncating' ? undefined : log.readStored(offset, bytesMax, end)
    const status = {
      kind: 'batches-read',
      correlation,
      isDamaged: log.damage.count > 0,
      isGone: !hasLogLoss && offset < log.segments.find(({ size }) => size !== standInBytes)!.base,
      logStart: log.logStartOffset,
      cleanEnd: cleanEndOf(log),
      cleanTo: state.cleanTo,
      purgeTo: state.purgeTo
    } as const
    out.effect({
      run: post => {
        const done = (read: Uint8Array | undefined): void => {
          const batches = read && soundStart(trimmedTo(read, offset), { offset, end, terms: log.terms }).bytes
          if (batches?.length === 0) log.damage.suspect(offset, 1)
          post<RepairMessage>({ kind: 'batches-loaded', request, reply: { ...status, batches: batches ?? noBytes } })
        }
        if (plan === undefined) done(undefined)
        else this.#options.readEntries({ ...plan, memory: undefined }, bytesMax, false, done)
      }
    })
  }

  /** Restarts the actor if its state was built from batches that are intact by now. */
  #checkReplay (): void {
    const { damage: { count, replayedAt = -1 }, snapshotOffset } = this.#replica.log
    const isOutdated = this.#replica.state.isStopped || (replayedAt >= snapshotOffset && this.#hasRepaired)
    if (count > 0 || !isOutdated) return
    throw new Reopening(`offset ${replayedAt} was damaged when it last opened`)
  }

  #pause (out: Outbox, now: number): void {
    const { damage } = this.#replica.log
    if (damage.count === 0 && damage.isSaved) this.#failures = 0
    else if (!this.#isPaused) {
      this.#isPaused = true
      const pauseMs = Math.max(backOffMs(retry, ++this.#failures), pauseFactor * (now - this.#workingSinceMs))
      out.timer<RepairMessage>(pauseMs, { kind: 'repair-due' })
    }
  }

  get #due (): Segment[] {
    return this.#replica.log.damage.segments.filter(segment => !this.#isPaused || !this.#segments.has(segment))
  }

  #maybeBegin (out: Outbox, now: number): void {
    const { damage } = this.#replica.log
    const hasWork = damage.suspects.length > 0 || this.#due.length > 0 || (!this.#isPaused && !damage.isSaved) ||
      this.#consent.needsCheck
    if (this.#task !== undefined || !hasWork) return
    this.#begunMs = this.#workingSinceMs = now
    this.#task = new ActorTask(out, async task => await this.#work(task))
  }

  /** A check that fails is dropped, and a save is repeated after the pause. */
  async #work (task: ActorTask): Promise<RepairMessage> {
    const { damage } = this.#replica.log
    for (const suspect of damage.suspects.splice(0)) {
      const found = await damage.check(suspect, task.signal).catch(() => undefined)
      if (found !== undefined) damage.note(found)
    }
    if (this.#consent.needsCheck) await this.#checkLog(task).catch(() => {})
    this.#consent.needsCheck = false
    for (const segment of this.#due) if (!task.signal.aborted) await this.#attempt(task, segment)
    if (!damage.isSaved && this.#options.repair.hasMetadata()) await damage.save().catch(() => {})
    return { kind: 'repair-ended' }
  }

  /** A check ends early if compaction replaces a file under it, so each segment gets its own. */
  async #checkLog (task: ActorTask): Promise<void> {
    const { log } = this.#replica
    for (const { base, size } of [...log.segments]) {
      const found = await log.damage.check({ offset: base, bytes: size }, task.signal)
      if (found !== undefined) log.damage.note(found)
    }
    await task.inActor((_, now) => this.#consent.checked(this.#begunMs, now))
  }

  /** Resolves to undefined while this thread has no metadata. */
  async #ask (task: ActorTask, to: MemberId, body: Message): Promise<Reply | undefined> {
    const { peers, group, repair } = this.#options
    if (!repair.hasMetadata()) return undefined
    return await task.ask<AskPartition>(peers, { kind: 'ask-partition', to, group, body, waitMs: replyMs }, 2 * replyMs)
  }

  async #attempt (task: ActorTask, segment: Segment): Promise<void> {
    const { repairs, hasMetadata, onRepair } = this.#options.repair
    const ask: AskMember = async (to, offset, bytesMax) => {
      const stuckMember = this.#replica.self
      const reply = await this.#ask(task, to, { kind: 'read-batches', offset, bytesMax, stuckMember } as Message)
      return reply?.kind === 'batches-read' ? reply as BatchesRead : undefined
    }
    const repair = this.#segments.get(segment) ?? new SegmentRepair(this.#replica, segment, repairs, this.#handOver)
    this.#segments.set(segment, repair)
    const hasAskedNobody = !this.#replica.isAlone && !hasMetadata()
    const result = await repair.attempt(task, ask).then(
      outcome => ({ outcome: hasAskedNobody && lacksCopy.has(outcome) ? 'busy' as const : outcome }),
      (error: unknown) => ({ outcome: 'failed' as const, error })
    )
    const { outcome } = result
    this.#hasRepaired ||= outcome === 'repaired' || outcome === 'readable'
    if (outcome === 'readable') this.#segments.delete(segment)
    if (task.signal.aborted) return
    if (outcome !== 'busy' || repair.progressMs === undefined) repair.progressMs = this.#begunMs
    if (outcome !== repair.reported && (outcome !== 'busy' || this.#begunMs - repair.progressMs >= busyMsMax)) {
      repair.reported = outcome
      onRepair({ ...result, segmentBase: segment.base, offset: repair.offset })
    }
    if (outcome === 'whole-log') await this.#replace(task).catch(() => {})
  }

  async #replace (task: ActorTask): Promise<void> {
    const { self: member, leader, term } = this.#replica
    if (leader === noMember || leader === member) return
    const reply = await this.#ask(task, leader, { kind: 'ask-to-replace', member, term } as Message)
    if (reply?.kind !== 'replacement-decided' || !(reply as ReplacementDecided).isAllowed) return
    await task.inActor(out => {
      if (this.#replica.term !== term) return
      assert(this.#replica.role !== 'leader', 'only a follower gives up its log')
      this.#replica.discardLog('a damaged segment cannot be repaired', out)
    })
  }
}

const lacksCopy = new Set<RepairOutcome>(['no-copy', 'whole-log'])
