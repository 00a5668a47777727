/** Watches the threads' heartbeats, to detect hung threads. */
import { systemClock } from '../../base/clock.ts'
import { realTimers } from '../../base/host/real-timers.ts'
import type { OnRuntimeEvent } from '../runtime-event.ts'
import { starvedMs, type ThreadTimes } from './thread-times.ts'
import type { ThreadHandle } from './thread.ts'

export interface ThreadWatchdogOptions {
  /** A thread counts as hung when its heartbeat stops for this long, not counting time spent waiting for a core. */
  readonly silentMs: number
  readonly onEvent: OnRuntimeEvent
  /** Returns the threads that are running, and whose heartbeats must therefore be checked. */
  readonly threads: () => readonly ThreadHandle[]
  readonly onSilent: (thread: ThreadHandle) => void
}

const checksPerSilence = 5
const beatsPerCheck = 2
/** A thread's heartbeat timeout is extended while it waits for a CPU core, but at most by this factor. */
const stretchMax = 12

/** The last value seen of a thread's heartbeat counter, and what has happened since it was first seen. */
interface Seen {
  readonly beat: number
  since: number
  starvedMs: number
  /** The thread's scheduling times at the last check. They are read only while its heartbeat is stopped. */
  times?: ThreadTimes | undefined
}

/** Returns the interval between a thread's heartbeats, given the timeout after which it counts as hung. */
export function beatMsOf (silentMs: number): number {
  return silentMs / checksPerSilence / beatsPerCheck
}

export class ThreadWatchdog {
  readonly #options: ThreadWatchdogOptions
  readonly #checkIntervalMs: number
  readonly #timer: NodeJS.Timeout
  #seen = new Map<ThreadHandle, Seen>()
  #checkedAt = systemClock.monotonicMs()

  constructor (options: ThreadWatchdogOptions) {
    this.#options = options
    this.#checkIntervalMs = options.silentMs / checksPerSilence
    this.#timer = realTimers.setInterval(() => this.#check(), this.#checkIntervalMs)
  }

  close (): void {
    realTimers.clearInterval(this.#timer)
  }

  #check (): void {
    const { onEvent, onSilent, silentMs, threads } = this.#options
    const now = systemClock.monotonicMs()
    const elapsedMs = now - this.#checkedAt
    // If this check is late, the watching thread was stalled too, so that time is not held against the other threads.
    // Their earlier time without a heartbeat still counts, or a busy machine could hide an endless loop for ever.
    const late = elapsedMs > this.#checkIntervalMs * 2
    this.#checkedAt = now
    const seen = new Map<ThreadHandle, Seen>()
    for (const thread of threads()) {
      const before = this.#seen.get(thread)
      const { beat } = thread
      const isStill = before?.beat === beat
      seen.set(thread, isStill ? before : { beat, since: now, starvedMs: 0 })
      if (!isStill) continue
      const { since, times } = before
      before.times = thread.readTimes()
      if (late) {
        before.since += elapsedMs
        continue
      }
      before.starvedMs += starvedMs(times, before.times, elapsedMs)
      if (now - since < Math.min(silentMs + before.starvedMs, silentMs * stretchMax)) continue
      onEvent({ kind: 'thread-silent', thread: thread.thread, silentMs: now - since, actor: thread.currentActor })
      onSilent(thread)
    }
    this.#seen = seen
  }
}
