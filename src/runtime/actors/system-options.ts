/** The limits, options and statistics of an actor system. */
import type { ThreadIndex } from '../../base/ids.ts'
import type { Codecs } from '../codec.ts'
import type { Doorbell } from '../rings/doorbell.ts'
import type { LinkEnds } from '../rings/link.ts'
import type { Placement } from './placement.ts'
import type { OnRuntimeEvent } from '../runtime-event.ts'
import type { Scheduler } from './scheduler.ts'

export const systemLimits = {
  /** A request is rejected when its target's mailbox already holds this many messages. */
  mailboxRequestsMax: 8192,
  /**
   * The capacity of a mailbox. It exceeds `mailboxRequestsMax` to leave room for the messages of work that was already
   * accepted: replies, results of asynchronous operations, and timers.
   */
  mailboxMax: 65_536,
  timersMax: 131_072,
  asksMax: 65_536,
  /** The most messages that actors may process in one event loop turn. More indicates an endless message loop. */
  receivesPerTurnMax: 1_000_000,
  /**
   * An actor that is notified of the end of an event loop turn (`turn-end`) may cause further such notifications to be
   * requested. At most this many rounds of them are delivered in one turn.
   */
  turnEndRoundsMax: 4,
  /** The maximum number of failed requests that are remembered in order to drop their late replies. */
  lateRepliesMax: 4096,
  /**
   * The most bytes buffered for actors that are moving to another thread. It exceeds what the clients of a thread may
   * have in flight, so that a move makes them wait and rejects no writes.
   */
  heldBytesMax: 24 << 20,
  /**
   * How long messages wait for an actor that is moving to another thread. The time is generous, because a move syncs
   * and reopens a log, which a slow disk delays, and a producer with acks=0 cannot repeat a rejected write.
   */
  heldMs: 60_000,
  /** The longest time that an idle thread sleeps before it checks for messages. Other threads can wake it sooner. */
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
  /** A thread counts as busy when the gap between its event loop turns is at most this long. */
  restMs: 0.1,
  /** For how many event loop turns a busy thread may put off waking a sleeping thread that it sent messages to. */
  ringDelayTurnsMax: 3,
  /**
   * How long an actor may take to answer its open requests before it moves to another thread. It outlasts their waits
   * for a coordinator, so that a move fails no request that would have succeeded.
   */
  settleMs: 5000,
  /**
   * If an actor takes longer than this to close, its thread is terminated, with all its healthy actors. Closing a log
   * takes many event loop turns and several syncs, which can last well over ten seconds on an overloaded machine.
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
  /** Replaces the real doorbell, which needs real time, in the simulator. */
  readonly openDoorbell?: (onRing: () => void) => Pick<Doorbell, keyof Doorbell>
  readonly limits?: Partial<SystemLimits>
  readonly onEvent?: OnRuntimeEvent
  /** Called at the end of each event loop turn. It may safely throw, since the next turn is already prepared. */
  readonly onTurnEnd?: (now: number) => void
}

/** The statistics of an actor system. Counters are totals since its start. */
export interface SystemStats {
  readonly turns: number
  readonly receives: number
  readonly framesReceived: number
  readonly framesSent: number
  /** The number of messages to other threads that had to wait for free space in a ring buffer. */
  readonly framesWaited: number
  /** The number of times that another thread was asleep and had to be woken. */
  readonly doorbellRings: number
  /** The number of requests that were rejected as undeliverable. */
  readonly rejected: number
  readonly crashes: number
  readonly openAsks: number
  readonly timers: number
  readonly waitingBytes: number
  readonly heldBytes: number
}
