/** What one client has achieved, and when. */
export const partitions = 30
/** The topics of the load, with their numbers of partitions. */
export const topics = { load: partitions, payments: 3, reminders: 3 }
export const kinds = ['sends', 'deliveries', 'commits', 'transactions', 'delayed', 'jobs'] as const
export type Kind = typeof kinds[number]

/** One sequence of successes, such as the sends to one partition. */
interface Stream {
  lastAtMs: number
  /** When its latest interruption ended. */
  resumedAtMs: number
  /** How long that interruption lasted. */
  pauseMs: number
}

export class Ledger {
  readonly name: string
  /** The time within which this client's work must resume. */
  readonly goalMs: number
  /** The errors that the client showed its program, with their counts. */
  readonly errors = new Map<string, number>()
  /** The numbers of the delayed messages and jobs that were acknowledged, and so must arrive. */
  readonly promised = { delayed: new Set<number>(), jobs: new Set<number>() }
  readonly #gapMs: number
  readonly #work: ReadonlyMap<Kind, { readonly streams: Stream[], readonly done: Set<number> }>

  /** @param gapMs  the time without a success that counts as an interruption */
  constructor (name: string, work: readonly Kind[], goalMs: number, gapMs: number) {
    this.name = name
    this.goalMs = goalMs
    this.#gapMs = gapMs
    this.#work = new Map(work.map(kind => {
      const length = kind === 'sends' || kind === 'deliveries' ? partitions : 1
      return [kind, {
        streams: Array.from({ length }, () => ({ lastAtMs: -Infinity, resumedAtMs: 0, pauseMs: 0 })),
        done: new Set()
      }]
    }))
  }

  get kinds (): Kind[] {
    return [...this.#work.keys()]
  }

  succeeded (kind: Kind, number: number): void {
    const { streams, done } = this.#work.get(kind)!
    const [stream, nowMs] = [streams[number % streams.length]!, performance.now()]
    if (nowMs - stream.lastAtMs > this.#gapMs) {
      stream.resumedAtMs = nowMs
      stream.pauseMs = nowMs - stream.lastAtMs
    }
    stream.lastAtMs = nowMs
    done.add(number)
  }

  failed (error: unknown): void {
    const text = String(error).replaceAll(/\d+/g, 'N').slice(0, 160)
    this.errors.set(text, (this.errors.get(text) ?? 0) + 1)
  }

  get errorLines (): string[] {
    return [...this.errors].map(([text, count]) => `${this.name}, ${count} times: ${text}`)
  }

  done (kind: Kind): ReadonlySet<number> {
    return this.#work.get(kind)?.done ?? new Set()
  }

  /** Returns when the latest interruption of this work ended, or Infinity while one lasts. */
  resumedAtMs (kind: Kind): number {
    const sinceMs = performance.now() - this.#gapMs
    const { streams } = this.#work.get(kind)!
    return Math.max(...streams.map(({ lastAtMs, resumedAtMs }) => lastAtMs < sinceMs ? Infinity : resumedAtMs))
  }

  /** Returns the length of the interruption that ended last, which tells a slow recovery from a later pause. */
  lastPauseMs (kind: Kind): number {
    return this.#work.get(kind)!.streams.reduce((a, b) => a.resumedAtMs > b.resumedAtMs ? a : b).pauseMs
  }

  /** The kinds of work that are interrupted, or have resumed so lately that the next interruption may have begun. */
  get unsteady (): Kind[] {
    return this.kinds.filter(kind => this.resumedAtMs(kind) > performance.now() - 1.5 * this.#gapMs)
  }
}
