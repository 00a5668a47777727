/** The calls of one program, with the order in which they began and ended. */
import type { Model } from './model.ts'

export interface Call {
  readonly client: string
  /** The call as a reader sees it. Its first word is its kind. */
  readonly text: string
  /** Positions in the order of all beginnings and ends. */
  readonly start: number
  end: number
  /** The wall clock at both, which tells whether a schedule's tick or the end of a TTR can have preceded the end. */
  readonly startMs: number
  endMs: number
  /** What the client has seen: plain data, or the code of an error. */
  seen?: unknown
  /**
   * - `certain`: it has taken effect between its start and its end.
   * - `optional`: the same, or not at all. Its result is unknown.
   * - `unknown`: it has failed, and may take effect at any time after its start.
   * - `none`: it was refused, or it is a read that has failed.
   */
  effect: 'certain' | 'optional' | 'unknown' | 'none'
  readonly isRead: boolean
  /** Takes the call's step, and returns what the client must have seen. */
  readonly step: (model: Model) => unknown
  /** The first half of a call that takes two steps. */
  after?: Call
  note?: string
}

export class History {
  readonly calls: Call[] = []
  /** The wall clock at each position. */
  readonly #times: number[] = []

  get position (): number {
    return this.#times.length
  }

  next (): number {
    return this.#times.push(Date.now())
  }

  begin (call: Pick<Call, 'client' | 'text' | 'isRead' | 'step'>, start = this.next()): Call {
    this.calls.push({
      ...call,
      start,
      startMs: this.#times[start - 1]!,
      end: Infinity,
      endMs: Infinity,
      effect: 'none'
    })
    return this.calls.at(-1)!
  }

  end (call: Call, effect: Call['effect'], seen?: unknown): void {
    Object.assign(call, { end: this.next(), endMs: Date.now(), effect, seen })
  }

  /** Returns the other calls that may have been changing something during this one. */
  changesDuring (call: Call): Call[] {
    return this.calls.filter(other =>
      other !== call && !other.isRead && other.start < call.end &&
      (other.end > call.start || other.effect === 'unknown')
    )
  }

  /** Lists the calls that began before a position. */
  lines (end = Infinity): string[] {
    return this.calls.filter(({ start }) => start < end).sort((a, b) => a.start - b.start).map(lineOf)
  }
}

export const shown = (value: unknown): string => JSON.stringify(value)?.replaceAll(/["\\]/g, '') ?? '?'

export const lineOf = ({ start, end, client, text, seen, note }: Call): string =>
  `${`${start}-${end}`.padStart(8)} ${client} ${text} -> ${shown(seen)}${note === undefined ? '' : `  (${note})`}`
