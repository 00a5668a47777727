/** The share groups of one partition, with a simulated clock, disk and network, so that tests choose every event. */
import assert from 'node:assert/strict'
import type { Test } from 'tap'
import type { ShareSave, ShareStateRequest } from '../../../../src/actors/coordinator/groups/share/messages.ts'
import { hashesOf } from '../../../../src/protocol/domain/share-key-hashes.ts'
import { shareLimits } from '../../../../src/actors/partition/share/limits.ts'
import { ShareMemory } from '../../../../src/actors/partition/share/memory.ts'
import type { ShareRequest } from '../../../../src/actors/partition/share/messages.ts'
import type { ShareIo } from '../../../../src/actors/partition/share/io.ts'
import { type ShareEvent, ShareGroups } from '../../../../src/actors/partition/share/share-groups.ts'
import type { Effect, Message } from '../../../../src/base/effect.ts'
import type { ActorId } from '../../../../src/base/ids.ts'
import { crc32c } from '../../../../src/base/encoding/crc32c.ts'
import { AcknowledgeType } from '../../../../src/protocol/record/acknowledge-type.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { groupSettingsOf, type ShareSettings } from '../../../../src/protocol/domain/group-settings.ts'
import { unpooledLease } from '../../../../src/storage/log/reading/read-buffers.ts'
import { stalePosition } from '../../../../src/storage/log/reading/stale-plans.ts'
import {
  baseOffsetOf,
  BatchFault,
  batchHeaderBytes,
  nextOffsetOf,
  setInt32,
  stamp,
  validateStoredBatch
} from '../../../../src/protocol/record/record-batch.ts'
import { buildBatch, encodeRecords, frameBatch } from '../../../../src/protocol/record/records.ts'
import { type Outbox, type Reply, undeliverable } from '../../../../src/runtime/actor.ts'
import { override } from '../../../support/override.ts'

/** Empty until the reply has arrived. */
type LaterReply = Record<string, any>

export const clientId = 1 as ActorId

export function lowerLimits (t: Test, limits: Partial<typeof shareLimits>): void {
  override(t, shareLimits, limits)
}

export function offsetsOf ({ ranges }: LaterReply): number[] {
  const offsets = []
  for (let at = 0; at < ranges.length; at += 3) for (let n = ranges[at]; n <= ranges[at + 1]; n++) offsets.push(n)
  return offsets
}

export const range = (start: number, end: number): number[] => Array.from({ length: end - start }, (_, i) => start + i)
export const batchesOf = (keys: string, size = 50): string[] => keys.match(new RegExp(`.{1,${size}}`, 'g'))!

/** Each character is the key of a record. `-` is no key, and `.` a record that compaction has removed. */
export function batchOf (keys: string): Uint8Array {
  const records = Array.from(keys, key => ({ key: key === '-' ? null : key, value: 'value' }))
  if (!keys.includes('.')) return buildBatch({ records })
  const ends = range(0, keys.length + 1).map(count => encodeRecords(records.slice(0, count)).length)
  const all = encodeRecords(records)
  const kept = range(0, keys.length).filter(index => keys[index] !== '.')
  const batch = frameBatch({ records }, Buffer.concat(kept.map(index => all.subarray(ends[index], ends[index + 1]))))
  setInt32(batch, batchHeaderBytes - 4, kept.length)
  setInt32(batch, 17, crc32c(batch.subarray(21)))
  return batch
}

export class Leader {
  now = 1
  /** How far the date is ahead of `now`. */
  dateOffsetMs = Date.UTC(2030, 0)
  hasClockJump = false
  settings: ShareSettings
  members = 1
  leaders = 1
  isGroupEmpty = false
  isGroupUnknown = false
  /** The holders that are no members of the group. */
  gone: string[] = []
  renewing: string[] = []
  stateEpoch = 0
  /** A slow coordinator replies once it is up again, and requests to an absent one fail at once. */
  coordinator: 'up' | 'slow' | 'absent' = 'up'
  isCoordinatorFull = false
  isDraining = false
  /** Whether the log has its batches in memory, so that a read ends at once. */
  isInMemory = false
  hasStalePlans = false
  /** Whether the offsets below the log's `visibleStart` get no plan. */
  isArchiveDown = false
  termEnd = Infinity
  batches: Uint8Array[] = []
  readonly saves: ShareSave[] = []
  readonly reports: string[] = []
  readonly memory = new ShareMemory()
  readonly visible = {
    logStart: 0,
    visibleStart: 0,
    visibleEnd: 0,
    plan: ({ offset }: { offset: number }) =>
      this.isArchiveDown && offset < this.replica.log.visibleStart
        ? undefined
        : { offset, memory: this.isInMemory ? this.#read(offset) : undefined }
  }
  readonly replica = {
    role: 'leader',
    established: true,
    highWatermark: 0,
    confirmedRound: 1,
    readIndex: () => 1,
    cannotRead: (offset: number) => this.reports.push(`damaged ${offset}`),
    log: {
      firstOffset: 0,
      visibleStart: 0,
      termAt: (_offset: number): number => 1,
      epochEndOffset: () => this.termEnd === 0 ? undefined : { endOffset: this.termEnd },
      skipHidden: (offset: number) => offset
    }
  }
  /** The requests to the coordinator, with the time at which each was sent. */
  readonly requests: Array<{ kind: string, at: number, waitMs: number, timeoutMs: number }> = []
  readonly io: ShareIo
  groups: ShareGroups
  readonly #work: Array<() => void> = []
  readonly #asked: ShareStateRequest[] = []
  readonly #replies = new Map<number, LaterReply>()
  readonly #timers = new Map<number, { at: number, event: Message }>()
  #lastId = 0
  readonly #out = {
    tell: (_to: number, reply: Reply) => {
      Object.assign(this.#replies.get(reply.correlation)!, reply)
      this.#replies.delete(reply.correlation)
    },
    ask: (_to: number, { body, waitMs }: { body: ShareStateRequest, waitMs: number }, timeoutMs: number) => {
      this.requests.push({ kind: body.kind, at: this.now, waitMs, timeoutMs })
      this.#asked.push({ ...body, correlation: ++this.#lastId })
      return this.#lastId
    },
    timer: (delayMs: number, event: Message) => {
      this.#timers.set(++this.#lastId, { at: this.now + delayMs, event })
      return this.#lastId
    },
    cancel: (id: number) => this.#timers.delete(id),
    turnEnd: () => this.#work.push(() => this.groups.endTurn(this.#out, this.now)),
    effect: (effect: Effect) => this.#work.push(() => effect.run(event => this.#handle(event)))
  } as unknown as Outbox

  constructor (order: 'key' | 'none', settings: Partial<ShareSettings> = {}) {
    this.settings = { ...groupSettingsOf({ 'ringmq.share.order': order }).share, start: 'earliest', ...settings }
    const events: ShareIo['events'] = {
      acquired: () => {},
      acknowledged: () => {},
      lost: (_group, count) => this.reports.push(`lost ${count}`),
      expired: count => this.reports.push(`expired ${count}`),
      skipped: (_group, offset, reason) => this.reports.push(`${reason} ${offset}`)
    }
    const read: ShareIo['read'] = ({ offset }, _bytesMax, done) => {
      const batches = this.#read(offset)
      if (this.hasStalePlans) done(undefined, undefined, stalePosition)
      else done(undefined, batches && unpooledLease(batches), 0)
    }
    const { replica, visible, memory } = this
    const isDraining = (): boolean => this.isDraining
    const clock = { dueMs: () => this.now + this.dateOffsetMs, unconfirmedJump: () => this.hasClockJump || undefined }
    this.io = { clock, replica, visible, memory, events, read, isDraining, expiryFrom: () => {} } as unknown as ShareIo
    this.groups = new ShareGroups(this.io)
  }

  /** Appends batches. Strings are read by {@link batchOf}. */
  append (...batches: Array<string | Uint8Array>): this {
    for (const one of batches) {
      const batch = typeof one === 'string' ? batchOf(one) : one
      stamp(batch, 0, this.visible.visibleEnd, 1)
      this.batches.push(batch)
      this.replica.highWatermark = this.visible.visibleEnd = nextOffsetOf(batch, 0)
    }
    this.pass(0)
    return this
  }

  compact (baseOffset: number): void {
    this.batches = this.batches.filter(batch => baseOffsetOf(batch, 0) !== baseOffset)
  }

  changeLeader (): void {
    this.groups.deposed(this.#out)
  }

  /** Moves the partition to another thread, which ends its requests, reads and timers. */
  move (): void {
    const states = structuredClone(this.groups.exportState())
    this.groups.close()
    this.#work.length = 0
    this.#timers.clear()
    this.groups = new ShareGroups(this.io)
    this.groups.takeOver(states, this.#out, this.now)
    this.pass(0)
  }

  pass (ms: number): void {
    const end = this.now + ms
    this.groups.advance(this.#out, this.now)
    this.groups.checkInvariants()
    this.#run()
    // There is at most one timer, and the loop also visits those that are set meanwhile.
    for (const [id, { at, event }] of this.#timers) {
      if (at > end) break
      this.#timers.delete(id)
      this.now = at
      this.#handle(event)
      this.#run()
    }
    this.now = end
  }

  acquire (memberId: string, recordsMax = 500, bytesMax = 1 << 20): LaterReply {
    return this.#send('share-acquire', { memberId, recordsMax, bytesMax })
  }

  /** Acquires as the SDK does, which states further limits. */
  acquireWith (memberId: string, limits: { recordsMax: number, retriesMax: number, handlers: number }): LaterReply {
    return this.#send('share-acquire', { memberId, bytesMax: 1 << 20, ...limits })
  }

  take (memberId: string, recordsMax?: number, bytesMax?: number): number[] {
    return offsetsOf(this.acquire(memberId, recordsMax, bytesMax))
  }

  acknowledge (
    memberId: string,
    type: keyof typeof AcknowledgeType,
    offsets: number[],
    closes = false,
    waits?: number[]
  ): LaterReply {
    const ranges = offsets.flatMap(offset => [offset, offset, AcknowledgeType[type]])
    return this.#send('share-acknowledge', { memberId, ranges, closes, waits })
  }

  /** Acquires one record as a client that buffers responses. */
  takeAhead (memberId: string, openResponses = 0): number[] {
    return offsetsOf(this.#send('share-acquire', { memberId, recordsMax: 1, bytesMax: 1 << 20, openResponses }))
  }

  openSession (memberId: string): void {
    this.#send('share-acknowledge', { memberId, ranges: [], closes: false, opens: true })
  }

  /** Acquires and accepts until nothing is left, and returns the offsets of each response. */
  drain (memberId: string): number[][] {
    const responses = []
    for (let offsets; (offsets = this.take(memberId)).length > 0;) {
      assert.equal(this.acknowledge(memberId, 'accept', offsets).errorCode, ErrorCode.NONE)
      responses.push(offsets)
    }
    return responses
  }

  subscribe (memberId: string, yields = true, skipsRetries = false): LaterReply {
    return this.#send('share-watch', { memberId, yields, skipsRetries })
  }

  /** Cancels the watch with this reply. */
  unsubscribe (reply: LaterReply, replyTo = clientId): void {
    const [correlation] = this.#replies.entries().find(([, other]) => other === reply)!
    this.groups.request({ kind: 'share-unwatch', groupId: 'workers', replyTo, correlation }, this.#out, this.now)
  }

  skip (offset: number, step = 'finish', id = '1'): LaterReply {
    return this.#send('share-skip', { memberId: `skip:${id}`, offset, step })
  }

  retry (offset: number, key?: string): LaterReply {
    const keyHashes = key === undefined ? undefined : hashesOf(Buffer.from(key))
    return this.#send('share-skip', { memberId: 'skip:', offset, step: 'retry', keyHashes })
  }

  reportError (memberId: string, offset: number, error: string): void {
    const failures = [{ offset, error }]
    this.groups.request({ kind: 'share-failed', groupId: 'workers', memberId, failures }, this.#out, this.now)
  }

  describe (isMonitor = false, keysMax = 10): LaterReply {
    return this.#send('share-describe-keys', { keysMax, isMonitor })
  }

  #send (kind: ShareRequest['kind'], fields: object): LaterReply {
    const reply = {}
    const correlation = ++this.#lastId
    this.#replies.set(correlation, reply)
    const request = { kind, groupId: 'workers', replyTo: clientId, correlation, ...fields } as ShareRequest
    this.groups.request(request, this.#out, this.now)
    this.groups.checkInvariants()
    this.#run()
    return reply
  }

  /** Ends before a damaged batch, and fails at one, as the log's reader does. */
  #read (offset: number): Uint8Array | undefined {
    const batches = this.batches.filter(batch => nextOffsetOf(batch, 0) > offset).slice(0, 2)
    const damaged = batches.findIndex(batch => validateStoredBatch(batch, 0, batch.length) !== BatchFault.none)
    return damaged === 0 ? undefined : Buffer.concat(damaged < 0 ? batches : batches.slice(0, damaged))
  }

  #handle (event: Message): void {
    this.groups.handle(event as ShareEvent, this.#out, this.now)
    this.groups.checkInvariants()
  }

  #run (): void {
    for (;;) {
      if (this.#work.length > 0) this.#work.shift()!()
      else if (this.#asked.length === 0 || this.coordinator === 'slow') return
      else this.#handle(this.#coordinate(this.#asked.shift()!))
    }
  }

  #coordinate (request: ShareStateRequest): ShareEvent {
    const { correlation } = request
    if (this.coordinator === 'absent') return undeliverable(correlation, 'moved')
    const holders = request.holders &&
      {
        leaders: this.leaders,
        gone: request.holders.overdue.filter(id => this.gone.includes(id)),
        renewing: request.holders.overdue.filter(id => this.renewing.includes(id))
      }
    const status = {
      correlation,
      holders,
      errorCode: 0,
      settings: this.settings,
      members: this.members,
      isFull: this.isCoordinatorFull
    }
    if (request.kind !== 'open-share-state') {
      if (request.stateEpoch !== this.stateEpoch) status.errorCode = ErrorCode.FENCED_STATE_EPOCH
      else if (request.kind === 'save-share-state') this.saves.push(request)
      return { kind: 'share-state-checked', ...status }
    }
    if (this.isGroupUnknown || (this.isGroupEmpty && request.needsNoMember !== true)) {
      status.errorCode = ErrorCode.GROUP_ID_NOT_FOUND
    }
    const last = this.saves.at(-1)
    const whole = this.saves.findLast(save => save.sequence === save.wholeSequence)
    assert.equal(last?.wholeSequence, whole?.sequence)
    return {
      kind: 'share-state-opened',
      ...status,
      stateEpoch: ++this.stateEpoch,
      startOffset: last?.startOffset ?? -1,
      whole: whole?.bytes ?? new Uint8Array(0),
      changes: last === whole ? new Uint8Array(0) : last!.bytes
    }
  }
}
