/**
 * Decides whether a key blocks a share group that is ordered by key. A key's *head* is its first unfinished record.
 *
 * A leader reports a full window as soon as a busy key has failed once, so the watch also requires that the heads stay
 * the same. It times them itself, because a new leader knows nothing of earlier failures, and a handler that hangs
 * while its lock is renewed never fails.
 */
import type { MonitorConfig } from '../config/monitor-settings.ts'

/** A key's head, as the partition's leader describes it. */
interface Head {
  readonly offset: number
  readonly waitingCount: number
  readonly deliveryCount: number
  readonly memberId: string | null
  readonly failingMs: number
}

export interface KeyReading {
  readonly groupId: string
  readonly topic: string
  readonly partition: number
  /** The group's first unfinished offset. */
  readonly start: number
  /** Undefined if the leader did not respond, or has not loaded the group's state. */
  readonly window: { readonly isWindowFull: boolean, readonly keys: readonly Head[] } | undefined
}

/** The head that blocks a group. Alerts are built from this, so it must hold no message data. */
export interface Blockage {
  readonly topic: string
  readonly partition: number
  readonly offset: number
  readonly ageMs: number
  readonly fillsWindow: boolean
}

interface Watched {
  /** Since when each delivered head has been unfinished, by offset. */
  readonly sinceMs: ReadonlyMap<number, number>
  readonly blockage: Blockage | undefined
}

type Limits = Pick<MonitorConfig, 'alertsForMs' | 'alertsKeyBlockedMs'>

export class KeyWatch {
  readonly #limits: Limits
  #watched = new Map<string, Watched>()

  constructor (limits: Limits) {
    this.#limits = limits
  }

  /** Returns the worst blockage of each group that has one, and forgets the partitions that have no reading. */
  observe (readings: readonly KeyReading[], nowMs: number): Map<string, Blockage> {
    const before = this.#watched
    const worst = new Map<string, Blockage>()
    this.#watched = new Map()
    for (const reading of readings) {
      const id = `${reading.topic}/${reading.partition}/${reading.groupId}`
      const watched = this.#judge(reading, before.get(id), nowMs)
      if (watched === undefined) continue
      this.#watched.set(id, watched)
      const { blockage } = watched
      if (blockage !== undefined && isWorse(blockage, worst.get(reading.groupId))) worst.set(reading.groupId, blockage)
    }
    return worst
  }

  #judge ({ topic, partition, start, window }: KeyReading, before: Watched | undefined, nowMs: number) {
    // An election must neither resolve the alert nor restart its time.
    if (window === undefined) return start > (before?.blockage?.offset ?? Infinity) ? undefined : before
    const { alertsForMs, alertsKeyBlockedMs } = this.#limits
    const heads = window.keys.filter(key => key.deliveryCount > 0).map(key => ({
      ...key,
      ageMs: Math.max(key.failingMs, nowMs - (before?.sinceMs.get(key.offset) ?? nowMs))
    }))
    const stuck = heads.filter(head =>
      head.ageMs >= alertsKeyBlockedMs || (hasFailed(head) && head.ageMs >= alertsForMs)
    )
    const fillsWindow = window.isWindowFull && 2 * recordsOf(stuck) >= recordsOf(heads)
    const [head] = fillsWindow
      ? stuck.sort((a, b) => b.waitingCount - a.waitingCount)
      : stuck.filter(head => hasFailed(head) && head.ageMs >= alertsKeyBlockedMs).sort((a, b) => a.offset - b.offset)
    return {
      sinceMs: new Map(heads.map(({ offset, ageMs }) => [offset, nowMs - ageMs])),
      blockage: head && { topic, partition, offset: head.offset, ageMs: head.ageMs, fillsWindow }
    }
  }
}

const recordsOf = (keys: readonly Head[]): number => keys.reduce((sum, key) => sum + 1 + key.waitingCount, 0)

/** Whether a delivery has ended without finishing the record. Unlike `failingMs`, the count survives an election. */
const hasFailed = ({ deliveryCount, memberId }: Head): boolean => deliveryCount > (memberId === null ? 0 : 1)

const isWorse = (one: Blockage, other: Blockage | undefined): boolean =>
  other === undefined || (one.fillsWindow === other.fillsWindow ? one.ageMs > other.ageMs : one.fillsWindow)
