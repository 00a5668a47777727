/**
 * Tells the age of each consumer group's first unread message. The samples of a partition's end offset show between
 * which times the message has arrived, and the log has its timestamp. Producers choose timestamps, so one counts only
 * if it agrees with the samples. For a backlog that predates the first sample, only the log can tell.
 */

/** The first message from some offset on. */
interface Found {
  readonly offset: number
  /** The message's timestamp on the monotonic clock. NaN if it is only known that no message lies below `offset`. */
  readonly atMs: number
}

export interface AskLog {
  hasTime(): boolean
  /** Resolves to undefined if the partition's leader does not tell. */
  firstMessage(topic: string, index: number, from: number): Promise<Found | undefined>
  /** Returns how long the topic keeps an unread message, which may be Infinity. */
  retentionMs(topic: string): number
}

/** The offsets that a group has yet to read in one partition. */
export interface Backlog {
  readonly groupId: string
  readonly topic: string
  readonly index: number
  readonly start: number
  readonly end: number
  readonly ends: PartitionEnds
}

/** Each question costs a small read of a file, so they are limited, however often the offsets are read. */
const questionsPerSecond = 20
const questionsMax = 1000
const questionsAtOnce = 16
/** How far a timestamp may lie outside the sampled times, because of a producer's batching, retries and clock. */
const toleranceMs = 5000

interface Question {
  /** The backlog's start when `found` was last set. */
  start: number
  found: Found | undefined
  askedMs: number
}

export class LagAges {
  #questions = new Map<string, Question>()
  #allowance = questionsMax
  #readMs = -Infinity

  /** Returns the age of each backlog, which is NaN if it is not known yet. Forgets all other backlogs. */
  async read (backlogs: readonly Backlog[], nowMs: number, log: AskLog | undefined): Promise<number[]> {
    const earlier = this.#questions
    this.#questions = new Map()
    const all = backlogs.map(backlog => {
      const key = `${backlog.topic}/${backlog.index}/${backlog.groupId}`
      let question = earlier.get(key)
      if (question === undefined || question.start > backlog.start) {
        question = { start: backlog.start, found: undefined, askedMs: -Number.MAX_VALUE }
      }
      this.#questions.set(key, question)
      return { backlog, question }
    })
    if (log !== undefined) await this.#ask(all, nowMs, log)
    return all.map(({ backlog: { start, end, ends }, question: { found } }) => {
      const first = Math.max(start, found?.offset ?? 0)
      // Only a backlog without messages has the age 0.
      return first >= end ? 0 : Math.max(1, ends.ageMs(first, nowMs, found))
    })
  }

  /**
   * Asks about the backlogs whose first message is new. They take turns, and of the new ones, those that only the log
   * can date come first.
   */
  async #ask (all: ReadonlyArray<{ backlog: Backlog, question: Question }>, nowMs: number, log: AskLog): Promise<void> {
    this.#allowance = Math.min(questionsMax, this.#allowance + questionsPerSecond * (nowMs - this.#readMs) / 1000)
    this.#readMs = nowMs
    const open = all.filter(({ backlog: { start, end }, question: { found } }) =>
      found === undefined || found.offset < start || (Number.isNaN(found.atMs) && found.offset < end)
    ).map(one => ({ ...one, rank: Number(one.backlog.ends.hasSeenArrival(one.backlog.start)) }))
      .sort((a, b) => a.question.askedMs - b.question.askedMs || a.rank - b.rank).values()
    await Promise.all(Array.from({ length: questionsAtOnce }, async () => {
      for (const { backlog: { topic, index, start }, question } of open) {
        if (this.#allowance < 1 || !log.hasTime()) return
        this.#allowance--
        question.askedMs = nowMs
        const found = await log.firstMessage(topic, index, Math.max(start, question.found?.offset ?? 0))
        if (found !== undefined) Object.assign(question, { start, found })
      }
    }))
  }
}

/** Records that the partition's end offset was `end` whenever it was sampled from `firstMs` to `lastMs`. */
interface Mark {
  readonly end: number
  readonly firstMs: number
  lastMs: number
}

const marksMax = 12

export class PartitionEnds {
  /** The end offsets that the partition was seen to have, oldest and lowest first. */
  #marks: Mark[] = []
  /** The latest offsets that were found to hold no message, but only the markers of transactions. */
  #empty: { readonly start: number, readonly end: number }

  /** @param logStart  one offset below it may have been a marker, which some consumers never commit */
  constructor (logStart = 0) {
    this.#empty = { start: logStart - 1, end: logStart }
  }

  noteEmpty (start: number, end: number): void {
    this.#empty = { start: end === this.#empty.end ? Math.min(start, this.#empty.start) : start, end }
  }

  /** Returns how many offsets were deleted before a group had read them, unless they held no message. */
  lostCount (committed: number, logStart: number): number {
    return committed >= this.#empty.start && logStart <= this.#empty.end ? 0 : Math.max(0, logStart - committed)
  }

  /** Records the current end offset, and drops the history below `unread`, the oldest offset any group needs. */
  observe (end: number, unread: number, nowMs: number): void {
    // If the end offset has decreased, the topic was deleted and created again, so forget its history.
    if (end < (this.#marks.at(-1)?.end ?? 0)) this.#marks = []
    const marks = this.#marks
    if (marks.at(-1)?.end === end) marks.at(-1)!.lastMs = nowMs
    else marks.push({ end, firstMs: nowMs, lastMs: nowMs })
    while (marks.length > 1 && marks[1]!.end <= unread) marks.shift()
    if (marks.length > marksMax) this.#thin(nowMs)
  }

  hasSeenArrival (offset: number): boolean {
    return offset >= this.#marks[0]!.end
  }

  /** Returns how long the message at `offset` has been seen to exist. */
  seenMs (offset: number, nowMs: number): number {
    return nowMs - (this.#marks.find(({ end }) => end > offset)?.firstMs ?? nowMs)
  }

  /**
   * Returns NaN if the message predates the first sample, and the log has not dated it.
   * @param found  what the log has told about this message, or an earlier one
   */
  ageMs (offset: number, nowMs: number, found?: Found): number {
    const index = this.#marks.findIndex(({ end }) => end > offset)
    if (index < 0) return 0
    let before: Omit<Mark, 'firstMs'> | undefined = this.#marks[index - 1]
    const after = this.#marks[index]!
    if (
      found !== undefined && found.offset >= (before?.end ?? 0) &&
      found.atMs >= (before?.lastMs ?? -Infinity) - toleranceMs && found.atMs <= after.firstMs + toleranceMs
    ) {
      before = { end: found.offset + 1, lastMs: Math.min(found.atMs, after.firstMs) }
    }
    if (before === undefined) return NaN
    const share = (offset + 1 - before.end) / Math.max(1, after.end - before.end)
    return nowMs - (before.lastMs + share * (after.firstMs - before.lastMs))
  }

  /** Drops the sample that matters least for accuracy: the one that leaves the smallest time gap for its age. */
  #thin (nowMs: number): void {
    const marks = this.#marks
    const costs = marks.slice(1, -1).map((_, index) =>
      (marks[index + 2]!.firstMs - marks[index]!.lastMs) / (nowMs - marks[index]!.lastMs + 1)
    )
    marks.splice(1 + costs.indexOf(Math.min(...costs)), 1)
  }
}
