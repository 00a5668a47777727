/** Watches the threads' beats and the memory use of the process. */
import { systemClock } from '../base/clock.ts'
import { residentBytes } from '../base/metrics/resident-memory.ts'
import type { OnRuntimeEvent } from './runtime-event.ts'
import type { Thread } from './thread.ts'

export interface ThreadWatchOptions {
  /** A thread whose beat stops for this long counts as silent. */
  readonly silentMs: number
  /** Above this resident size, the process's memory is reported and threads count as silent four times sooner. */
  readonly rssBytesMax: number
  readonly onEvent: OnRuntimeEvent
  /** Returns the threads that should be beating now. */
  readonly threads: () => readonly Thread[]
  readonly onSilent: (thread: Thread) => void
}

const checksPerSilence = 5
const beatsPerCheck = 2

/** How often a thread must beat. */
export function beatMsOf (silentMs: number): number {
  return silentMs / checksPerSilence / beatsPerCheck
}

export class ThreadWatch {
  readonly #options: ThreadWatchOptions
  readonly #checkIntervalMs: number
  readonly #timer: NodeJS.Timeout
  /** The last value seen of each thread's heartbeat counter, and the time at which that value was first seen. */
  #seen = new Map<Thread, { beat: number, since: number }>()
  #checkedAt = systemClock.monotonicMs()
  #memoryHigh = false

  constructor (options: ThreadWatchOptions) {
    this.#options = options
    this.#checkIntervalMs = options.silentMs / checksPerSilence
    this.#timer = setInterval(() => this.#check(), this.#checkIntervalMs)
  }

  close (): void {
    clearInterval(this.#timer)
  }

  #check (): void {
    const { onEvent, onSilent, silentMs, threads } = this.#options
    const now = systemClock.monotonicMs()
    // If this thread was stalled itself, an unchanged beat says nothing about the other threads.
    const late = now - this.#checkedAt > this.#checkIntervalMs * 2
    this.#checkedAt = now
    const silentMsMax = silentMs / (this.#isMemoryHigh() ? 4 : 1)
    const seen = new Map<Thread, { beat: number, since: number }>()
    for (const thread of threads()) {
      const before = this.#seen.get(thread)
      const { beat } = thread
      const since = before === undefined || late || before.beat !== beat ? now : before.since
      seen.set(thread, { beat, since })
      if (now - since < silentMsMax) continue
      onEvent({ kind: 'thread-silent', thread: thread.thread, silentMs: now - since, actor: thread.currentActor })
      onSilent(thread)
    }
    this.#seen = seen
  }

  #isMemoryHigh (): boolean {
    const { onEvent, rssBytesMax } = this.#options
    const rssBytes = residentBytes()
    const high = rssBytes > rssBytesMax
    if (high && !this.#memoryHigh) onEvent({ kind: 'memory-high', rssBytes, rssBytesMax })
    this.#memoryHigh = high
    return high
  }
}
