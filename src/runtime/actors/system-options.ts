/** The limits, options and statistics of an actor system. */
import type { ThreadIndex } from '../../base/ids.ts'
import type { Codecs } from '../codec.ts'
import type { LinkEnds } from '../rings/link.ts'
import type { Placement } from './placement.ts'
import type { OnRuntimeEvent } from '../runtime-event.ts'
import type { Scheduler } from './scheduler.ts'

export const systemLimits = {
  /** A request is rejected when its target's mailbox already holds this many messages. */
  mailboxRequestsMax: 8192,
  /**
   * The capacity of a mailbox. The margin above `mailboxRequestsMax` is for replies, effect results and timers, which
   * belong to work that was already accepted.
   */
  mailboxMax: 65_536,
  timersMax: 131_072,
  asksMax: 65_536,
  /** The maximum number of receives in one turn. More than this indicates an endless message loop. */
  receivesPerTurnMax: 1_000_000,
  /**
   * How many times per turn `turn-end` messages are delivered, at most. An actor that requests one during a delivery
   * round gets it in the next round.
   */
  turnEndRoundsMax: 4,
  /** The maximum number of failed requests that are remembered in order to drop their late replies. */
  lateRepliesMax: 4096,
  /** More than a thread's clients may have in flight, so that a move makes them wait and rejects no writes. */
  heldBytesMax: 24 << 20,
  /** A move syncs and reopens a log, which a slow disk delays. A producer with acks=0 cannot repeat a write. */
  heldMs: 60_000,
  /** The longest time that an idle thread sleeps before it polls its rings. Another thread can wake it sooner. */
  sleepMs: 1000,
  messageBytesMax: 128 << 20,
  waitingBytesMax: 24 << 20,
  restartFirstMs: 20,
  restartMsMax: 5000,
  /** An actor that ran this long has recovered: its next crash counts as the first. */
  restartStableMs: 60_000,
  /**
   * An actor is given up after this many consecutive crashes or failed starts. At 5 s per attempt that takes days,
   * which leaves time to free space on a full disk.
   */
  restartAttemptsMax: 100_000,
  /** A thread counts as busy when the gap between its turns is at most this long. */
  restMs: 0.1,
  /** The maximum number of turns by which a busy thread delays waking a sleeping peer. */
  ringDelayTurnsMax: 3,
  /** How long a moving actor may take to reply to the requests it has accepted. */
  settleMs: 1000,
  /**
   * A close that takes longer ends the thread, with all its healthy actors. A log needs many turns and several syncs to
   * close, which can take well over ten seconds on an overloaded machine.
   */
  closeMs: 60_000
}
export type SystemLimits = typeof systemLimits

export interface ActorSystemOptions {
  readonly thread?: ThreadIndex
  readonly placement?: Placement
  readonly codecs?: Codecs
  readonly scheduler?: Scheduler
  /** This thread's shared flags and counters. They are needed only if other threads wake or watch this one. */
  readonly words?: SharedArrayBuffer
  readonly links?: readonly LinkEnds[]
  readonly limits?: Partial<SystemLimits>
  readonly onEvent?: OnRuntimeEvent
  /** Called last in each turn, when the system is ready for the next turn, so the callback may throw. */
  readonly onTurnEnd?: (now: number) => void
}

/** The statistics of an actor system. Counters are totals since its start. */
export interface SystemStats {
  readonly actors: number
  readonly turns: number
  readonly receives: number
  readonly framesReceived: number
  readonly framesSent: number
  /** The number of frames that had to wait for free space in a ring. */
  readonly framesWaited: number
  /** The number of times that another thread was asleep and had to be woken. */
  readonly doorbellRings: number
  /** The number of requests that were rejected as undeliverable. */
  readonly rejected: number
  /** The number of undeliverable messages that expected no reply, and of late replies. */
  readonly dropped: number
  readonly crashes: number
  readonly openAsks: number
  readonly timers: number
  readonly waitingBytes: number
  readonly heldBytes: number
}
