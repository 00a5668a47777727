/**
 * Decides whether a key blocks a share group. A key's *head* is its first unfinished record. In a group without an
 * order, every record is a head.
 *
 * A leader reports a full window as soon as a busy key has failed once, so the watchdog also needs the heads to stay
 * the same. It times them itself, because a new leader knows nothing of earlier failures, and a handler that hangs
 * while its lock is renewed never fails. A window that leaves members without work counts although its heads move.
 * Leaders time the heads too, so an age starts again only if the leader and the group's coordinator change together.
 *
 * Java's consumer leaves its group when its handler hangs, and others crash. So a head that was stuck when the last
 * member went keeps its time, until the group's start moves.
 */
import type { MonitorConfig } from '../../config/monitor-settings.ts'

/** A key's head, as the partition's leader describes it. */
interface Head {
  readonly offset: number
  readonly waitingCount: number
  readonly deliveryCount: number
  readonly memberId: string | null
  readonly failingMs: number
  readonly runningMs?: number | undefined
}

interface Window {
  readonly isWindowFull: boolean
  readonly isStarved?: boolean | undefined
  readonly lockCount?: number
  readonly availableOffset?: number | undefined
  readonly keys: readonly Head[]
}

export interface KeyReading {
  readonly groupId: string
  readonly topic: string
  readonly partition: number
  /** The group's first unfinished offset. */
  readonly start: number
  readonly isOrdered?: boolean | undefined
  /** Whether the group has no members. Its leaders are then not asked. */
  readonly isEmpty?: boolean
  /** Undefined if the leader did not respond, or has not loaded the group's state. */
  readonly window: Window | undefined
}

/** The head that blocks a group. Alerts are built from this, so it must hold no message data. */
export interface BlockedKeyStats {
  readonly topic: string
  readonly partition: number
  readonly offset: number
  readonly ageMs: number
  /**
   * What waits: only the message, its key, keys with no free member or none at all, or all keys behind a stuck or a
   * moving head.
   */
  readonly effect: 'message' | 'key' | 'members' | 'empty' | 'window' | 'backlog'
}

interface Watched {
  /** Since when each delivered head has been unfinished, by offset. */
  readonly sinceMs: ReadonlyMap<number, number>
  readonly starvedSinceMs: number
  readonly availableOffset: number
  readonly start: number
  /** The lowest stuck head, or Infinity. */
  readonly stuckOffset: number
  readonly blockage: BlockedKeyStats | undefined
}

type AgedHead = Head & { readonly ageMs: number }
type Cause = Omit<BlockedKeyStats, 'topic' | 'partition'>
type Limits = Pick<MonitorConfig, 'alertsForMs' | 'alertsKeyBlockedMs'>

/** This many hung handlers count as all, because a leader lists only some of its locks. */
const hungLocksMin = 50

export class KeyWatchdog {
  readonly #limits: Limits
  #watched = new Map<string, Watched>()

  constructor (limits: Limits) {
    this.#limits = limits
  }

  /** Returns the worst blockage of each group that has one, and forgets the partitions that have no reading. */
  observe (readings: readonly KeyReading[], nowMs: number): Map<string, BlockedKeyStats> {
    const before = this.#watched
    const worst = new Map<string, BlockedKeyStats>()
    this.#watched = new Map()
    for (const reading of readings) {
      const id = `${reading.topic}/${reading.partition}/${reading.groupId}`
      const watched = reading.isEmpty === true
        ? this.#judgeEmpty(reading, before.get(id), nowMs)
        : this.#judge(reading, before.get(id), nowMs)
      if (watched === undefined) continue
      this.#watched.set(id, watched)
      const { blockage } = watched
      if (blockage !== undefined && isWorse(blockage, worst.get(reading.groupId))) worst.set(reading.groupId, blockage)
    }
    return worst
  }

  #judge ({ topic, partition, start, window, isOrdered }: KeyReading, before: Watched | undefined, nowMs: number) {
    // An election must neither resolve the alert nor restart its time.
    if (window === undefined) return start > (before?.blockage?.offset ?? Infinity) ? undefined : before
    const { isStarved = false, availableOffset = -1 } = window
    const heads = window.keys.filter(key => key.deliveryCount > 0).map(key => ({
      ...key,
      ageMs: Math.max(key.failingMs, key.runningMs ?? 0, nowMs - (before?.sinceMs.get(key.offset) ?? nowMs))
    }))
    const starvedSinceMs = isStarved ? Math.min(nowMs, before?.starvedSinceMs ?? nowMs) : Infinity
    const lacksMembers = availableOffset >= 0 && availableOffset === before?.availableOffset
    const cause = this.#causeOf(window, heads, nowMs - starvedSinceMs, lacksMembers)
    const isAlone = cause?.effect === 'key' && isOrdered === false
    return {
      sinceMs: new Map(heads.map(({ offset, ageMs }) => [offset, nowMs - ageMs])),
      starvedSinceMs,
      availableOffset,
      start,
      stuckOffset: Math.min(...heads.filter(head => this.#isStuck(head)).map(({ offset }) => offset)),
      blockage: cause &&
        { topic, partition, offset: cause.offset, ageMs: cause.ageMs, effect: isAlone ? 'message' : cause.effect }
    }
  }

  #judgeEmpty ({ topic, partition, start }: KeyReading, before: Watched | undefined, nowMs: number) {
    if (before?.start !== start || before.stuckOffset === Infinity) return undefined
    const offset = before.stuckOffset
    const ageMs = nowMs - before.sinceMs.get(offset)!
    const blockage: BlockedKeyStats = { topic, partition, offset, ageMs, effect: 'empty' }
    const isDue = before.blockage !== undefined || ageMs >= this.#limits.alertsKeyBlockedMs
    return { ...before, starvedSinceMs: Infinity, blockage: isDue ? blockage : undefined }
  }

  #isStuck (head: AgedHead): boolean {
    const { alertsForMs, alertsKeyBlockedMs } = this.#limits
    return head.ageMs >= alertsKeyBlockedMs || (hasFailed(head) && head.ageMs >= alertsForMs)
  }

  #causeOf (window: Window, heads: readonly AgedHead[], starvedMs: number, lacksMembers: boolean): Cause | undefined {
    const { alertsForMs, alertsKeyBlockedMs } = this.#limits
    const stuck = heads.filter(head => this.#isStuck(head))
    if (window.isWindowFull && stuck.length > 0 && 2 * recordsOf(stuck) >= recordsOf(heads)) {
      return { ...longestOf(stuck), effect: 'window' }
    }
    const overdue = stuck.filter(head => head.ageMs >= alertsKeyBlockedMs).sort((a, b) => a.offset - b.offset)
    const blocking = overdue.find(head => hasFailed(head) || head.waitingCount > 0)
    if (blocking !== undefined) return { ...blocking, effect: 'key' }
    const areAllHung = overdue.length > 0 && overdue.length >= Math.min(window.lockCount ?? Infinity, hungLocksMin)
    if (lacksMembers && areAllHung) return { ...overdue[0]!, effect: 'members' }
    if (starvedMs < alertsForMs || window.keys.length === 0) return undefined
    return { ...longestOf(window.keys), ageMs: starvedMs, effect: 'backlog' }
  }
}

const longestOf = <Key extends Head>(keys: readonly Key[]): Key =>
  keys.reduce((longest, key) => key.waitingCount > longest.waitingCount ? key : longest)

const recordsOf = (keys: readonly Head[]): number => keys.reduce((sum, key) => sum + 1 + key.waitingCount, 0)

/** Whether a delivery has ended without finishing the record. Unlike `failingMs`, the count is saved at any level. */
const hasFailed = ({ deliveryCount, memberId }: Head): boolean => deliveryCount > (memberId === null ? 0 : 1)

/** A head that does not move is worse than a backlog, which ends by itself. */
const ranks = { backlog: 0, message: 1, key: 1, members: 2, empty: 2, window: 3 }

const isWorse = (one: BlockedKeyStats, other: BlockedKeyStats | undefined): boolean =>
  other === undefined || (ranks[one.effect] - ranks[other.effect] || one.ageMs - other.ageMs) > 0

const effects = {
  message: 'because its deliveries fail',
  key: 'which blocks its key',
  members: 'and no handler is free for the other keys',
  empty: 'and all its members have gone',
  window: 'which holds up the others while the window is full'
}

/** Names the position of the message, but never its key, which may be personal data. */
export function blockageAsText (
  group: string,
  { topic, partition, offset, effect }: BlockedKeyStats,
  age: string
): string {
  const place = `offset ${offset} of ${topic}/${partition}`
  return effect === 'backlog'
    ? `Group ${group} has had idle members for ${age}, because the window is full; its longest backlog is at ${place}`
    : `Group ${group} has not finished ${place} for ${age}, ${effects[effect]}`
}
