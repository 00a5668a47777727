/**
 * Says which calls a group's handlers must get, given what the topics hold. It follows the guides to consuming, retries
 * and share groups.
 *
 * The group owes each message one *turn*. A call of a handler must take a turn that is due and first in its order. A
 * failure makes a new turn or a dead letter, a seek hands out a partition's turns afresh, and none may be left at the end.
 */
import type { Entry, Finding, GroupEvent, GroupHistory, Handling, History, Member, Pause, Topic } from '../history.ts'
import { postponeMs, reads } from '../program.ts'
import { names, orderOf, refusedOptions, retriesOf, waitAfter } from './options.ts'

/** A member that has run this long has found its starts. */
const joinMs = 8000
/** A retrying consumer stores a failure within this time. */
const commitMs = 6000
/** Consumers have noticed and acted on a step after this time. */
const settleMs = 45_000

type Stored = Entry & { readonly topic: Topic }

interface Turn {
  readonly stored: Stored
  readonly attempt: number
  /** Whether it waits in the retry topic, where it is outside the order and outlasts its topic. */
  readonly isAside: boolean
  /** Whether the manual leaves it open if the turn is taken. */
  readonly isOptional: boolean
  /** The call that has made this turn, and the bounds of the wait after it. */
  readonly after?: { readonly call: Handling, readonly minMs: number, readonly maxMs: number } | undefined
}

export class GroupModel {
  readonly findings: Finding[] = []
  readonly #all: History
  readonly #history: GroupHistory
  /** The messages that the group can see. */
  readonly #stored: readonly Stored[]
  readonly #taken: Array<{ readonly call: Handling, readonly turn: Turn }> = []
  #turns: Turn[] = []
  #letters: Array<{ readonly id: number, readonly attempts: number, readonly isOptional: boolean }> = []
  /** How often each member's handler has thrown for an unfinished message during a pause. */
  readonly #pausedThrows = new Map<string, number>()

  constructor (all: History, history: GroupHistory) {
    this.#all = all
    this.#history = history
    this.#stored = all.topics.filter(({ name }) => reads(history.group, name))
      .flatMap(topic => topic.entries.map(entry => ({ ...entry, topic })))
      .filter(({ id }) => all.sends[id]!.transaction?.isCommitted !== false)
    if (!this.#checkOptions()) return
    for (const stored of this.#stored) {
      const start = this.#startFor(stored)
      if (start !== 'skips') this.#turns.push({ stored, attempt: 1, isAside: false, isOptional: start === 'either' })
    }
    for (const event of history.events) this.#apply(event)
    for (const { stored: { id }, attempt, isAside } of this.owed) {
      this.#find(isAside ? 'RetriesRun' : 'NothingIsMissed', id, `never got attempt ${attempt}`)
    }
    this.#compareLetters()
  }

  get owed (): Turn[] {
    return this.#turns.filter(({ stored, isAside, isOptional }) =>
      !isOptional && (isAside || stored.topic.endedMs === Infinity)
    )
  }

  /** Returns whether the consumers must run. */
  #checkOptions (): boolean {
    const { group, members } = this.#history
    const refused = refusedOptions(group)
    for (const { error } of members) {
      if (refused.length === 0 && error !== undefined) this.findings.push({ rule: 'ConsumerRuns', text: error.message })
      if (
        refused.length === 0 ||
        (error?.code === 'INVALID_ARGUMENT' && refused.some(name => names([error.message], name)))
      ) continue
      this.findings.push({ rule: 'RefusalIsNamed', text: `a consumer must be refused for ${refused.join(' or ')}` })
    }
    return refused.length === 0
  }

  /** With `start: 'latest'`, a group skips what was there when it began, and nothing else. */
  #startFor ({ atMs, topic }: Stored): 'reads' | 'skips' | 'either' {
    const { group, members } = this.#history
    if (group.start !== 'latest') return 'reads'
    // A reader of committed messages ends before an open transaction.
    const { beganMs } = members[0]!
    const open = this.#all.sends.find(({ transaction }) => transaction !== undefined && transaction.endedMs > beganMs)
    if (atMs < Math.min(beganMs, open?.beganMs ?? Infinity) - 1) return 'skips'
    // A named topic that was created again has no offsets, so `start` applies to a member that starts before others
    // have read it.
    const fromMs = group.topics.includes(topic.name) ? topic.beganMs : 0
    const joiner = topic.former && members.findLast(({ beganMs }) => beganMs >= fromMs && beganMs < fromMs + joinMs)
    const first = members.find(member =>
      member.beganMs >= (joiner?.beganMs ?? 0) && member.endedMs > Math.max(member.beganMs, fromMs) + joinMs
    )
    return first !== undefined && atMs > first.beganMs + joinMs ? 'reads' : 'either'
  }

  #apply (event: GroupEvent): void {
    if (event.is === 'handling') return this.#handle(event)
    if (event.is === 'seek') {
      const isThere = ({ topic, partition }: Stored): boolean => topic === event.topic && partition === event.partition
      this.#turns = this.#turns.filter(({ stored, isAside }) => isAside || !isThere(stored))
      for (const stored of this.#stored.filter(stored => isThere(stored) && stored.offset >= event.offset)) {
        this.#turns.push({ stored, attempt: 1, isAside: false, isOptional: false })
      }
      return
    }
    const index = this.#letters.findIndex(({ id }) => id === event.id)
    if (index < 0) return this.#find('DeadLettersMatch', event.id, 'is a dead letter before its last attempt')
    this.#letters.splice(index, 1)
    this.#turns.push({
      stored: this.#stored.find(({ id }) => id === event.id)!,
      attempt: 1,
      isAside: true,
      isOptional: false
    })
  }

  #handle (call: Handling): void {
    const { id, attempt, member, beganMs, place } = call
    const stored = this.#stored.find(stored => stored.id === id)
    if (stored === undefined) {
      // A delayed message can arrive between the last look at a topic and its deletion.
      const { endedMs } = this.#all.topics.find(({ calls }) => calls.includes(this.#all.sends[id]!))!
      if (endedMs > beganMs || this.#all.sends[id]!.message.delay === undefined) {
        this.#find('NothingIsAdded', id, 'is not for this group')
      }
      return
    }
    if (place !== `${stored.topic.name}/${stored.partition}/${stored.offset}`) {
      this.#find('PlaceIsOriginal', id, `came as ${place}`)
    }
    if (isPaused(member, stored, beganMs)) this.#find('PauseHolds', id, `was handled at ${beganMs} during a pause`)
    const turns = this.#turns.filter(turn => turn.stored === stored)
    if (turns.length === 0) {
      return this.#find('NothingIsAdded', id, `was handled at ${beganMs}, but is finished or skipped`)
    }
    // After a seek or a redrive a message can have several turns.
    const fitting = turns.filter(turn => (attempt ?? turn.attempt) === turn.attempt)
      .sort((a, b) =>
        this.#objectionsTo(call, a).length - this.#objectionsTo(call, b).length || dueMsOf(a) - dueMsOf(b)
      )
    const turn = fitting[0] ?? turns.find(turn => this.#mayRestart(turn, call)) ?? turns[0]!
    if (fitting.length === 0 && !this.#mayRestart(turn, call)) {
      this.#find('AttemptsCount', id, `came at ${beganMs} as attempt ${attempt} instead of ${turn.attempt}`)
    } else this.findings.push(...this.#objectionsTo(call, turn))
    // The messages of a batch that fails have not overtaken each other.
    if (call.outcome === 'undone' && ['batch', 'transactional'].includes(this.#history.group.kind)) return
    this.#turns.splice(this.#turns.indexOf(turn), 1)
    this.#taken.push({ call, turn })
    this.#follow(call, { ...turn, attempt: attempt ?? turn.attempt })
  }

  /** With `mode: 'wait'`, the count and the wait last only while a consumer keeps the partition. */
  #mayRestart ({ after }: Turn, call: Handling): boolean {
    const { group, members } = this.#history
    return group.mode === 'wait' && call.attempt === 1 && after !== undefined &&
      members.some(other => other !== call.member && other.beganMs < call.beganMs && other.endedMs > after.call.beganMs)
  }

  #objectionsTo (call: Handling, turn: Turn): Finding[] {
    const found = [
      ['RetryWaits', this.#earliness(call, turn)],
      ['RetryComes', this.#lateness(call, turn)],
      ['OrderHolds', this.#disorder(call, turn)]
    ]
    return found.flatMap(([rule, text]) => text === undefined ? [] : { rule: rule!, text: `#${call.id} ${text}` })
  }

  #earliness (call: Handling, turn: Turn): string | undefined {
    if (call.beganMs > dueMsOf(turn) - 2 || this.#mayRestart(turn, call)) return undefined
    return `was due at ${dueMsOf(turn)}, but came at ${call.beganMs}`
  }

  #lateness ({ beganMs }: Handling, { after }: Turn): string | undefined {
    if (after === undefined) return undefined
    const { call: { endedMs }, maxMs } = after
    const { members, events } = this.#history
    const isDisturbed = this.#all.disturbances.some(atMs => atMs > endedMs - settleMs && atMs < beganMs) ||
      members.some(({ pauses }) => pauses.some(({ atMs, isPaused }) => isPaused && atMs < beganMs))
    const others = events.filter(other => other.is === 'handling').filter(other =>
      other.endedMs > endedMs && other.beganMs < beganMs
    )
    const busyMs = others.reduce((sum, other) => sum + other.endedMs - other.beganMs, 0)
    return isDisturbed || beganMs < endedMs + maxMs + busyMs + commitMs
      ? undefined
      : `was due at ${endedMs + maxMs}, but came at ${beganMs}`
  }

  #disorder (call: Handling, { stored, isAside }: Turn): string | undefined {
    const { group } = this.#history
    const order = orderOf(group)
    if (isAside || order === 'none' || call.beganMs > stored.topic.endedMs) return undefined
    const isBefore = ({ stored: other, isAside }: Turn): boolean =>
      !isAside && other.topic === stored.topic && other.partition === stored.partition &&
      other.offset < stored.offset &&
      (order === 'partition' || (stored.key !== null && other.key === stored.key))
    const isBatch = group.kind === 'batch' || group.kind === 'transactional'
    if (isBatch && call.outcome === 'undone') return undefined
    const unfinished = this.#turns.find(turn => !turn.isOptional && isBefore(turn)) ??
      this.#taken.find(other => !isBatch && other.call.endedMs > call.beganMs && isBefore(other.turn))?.turn
    return unfinished && `began at ${call.beganMs}, before #${unfinished.stored.id} was finished`
  }

  /** Adds the turn or the dead letter that follows from a call. */
  #follow (call: Handling, turn: Turn): void {
    const { group } = this.#history
    const { stored, attempt } = turn
    const { outcome, member, beganMs } = call
    const pausedThrows = `${this.#history.members.indexOf(member)}/${stored.id}`
    if (outcome === 'done') {
      this.#pausedThrows.delete(pausedThrows)
      return
    }
    // What a consumer has not stored when the topic is deleted goes with the topic.
    const isOptional = turn.isAside ? turn.isOptional : stored.topic.endedMs < this.#storedMs(call)
    const isAside = turn.isAside || (group.kind === 'retrying' && group.mode !== 'wait')
    const retries = retriesOf(group)
    const again = (attempt: number, [minMs, maxMs]: readonly [number, number]): unknown =>
      this.#turns.push({ stored, attempt, isAside, isOptional, after: { call, minMs, maxMs } })
    const wasPaused = member.pauses.slice(0, call.pauseCount).some(pause =>
      pause.isPaused && covers(pause, stored) && pause.atMs >= beganMs
    )
    const isExcused = wasPaused && (group.kind === 'each' || isPaused(member, stored, call.endedMs + 0.5))
    if (outcome === 'undone' || (outcome === 'failed' && isExcused)) {
      const count = (this.#pausedThrows.get(pausedThrows) ?? 0) + Number(outcome === 'failed')
      this.#pausedThrows.set(pausedThrows, count)
      const givesWay = outcome === 'failed' && isAside && count >= retries
      this.#turns.push({ ...turn, ...givesWay && { isAside, isOptional }, after: { call, minMs: 0, maxMs: Infinity } })
    } else if (outcome === 'postponed') again(attempt, [postponeMs, postponeMs])
    else if (attempt <= retries && outcome === 'failed') {
      again(attempt + 1, waitAfter(group, attempt))
    } else {
      this.#pausedThrows.delete(pausedThrows)
      this.#letters.push({ id: stored.id, attempts: attempt, isOptional })
    }
  }

  /** When a failure is certainly stored: at once by an idle consumer, and otherwise with the next commit. */
  #storedMs (call: Handling): number {
    const idleMs = call.endedMs + 500
    const isBusy = this.#history.events.some(other =>
      other.is === 'handling' && other.beganMs < idleMs && other.endedMs > idleMs - 250
    )
    return isBusy ? call.endedMs + commitMs : idleMs
  }

  #compareLetters (): void {
    const expected = this.#letters.toSorted((a, b) => Number(a.isOptional) - Number(b.isOptional))
    for (const { id, attempts } of this.#history.letters) {
      const index = expected.findIndex(letter => letter.id === id && letter.attempts === attempts)
      if (index >= 0) expected.splice(index, 1)
      else this.#find('DeadLettersMatch', id, `has an unexpected dead letter after ${attempts} attempts`)
    }
    for (const { id, isOptional } of expected) if (!isOptional) this.#find('DeadLettersMatch', id, 'has no dead letter')
  }

  #find (rule: string, id: number, text: string): void {
    this.findings.push({ rule, text: `#${id} ${text}` })
  }
}

const dueMsOf = ({ after }: Turn): number => after === undefined ? 0 : after.call.endedMs + after.minMs

const covers = (pause: Pause, { topic: { name }, partition }: Stored): boolean =>
  (pause.topic ?? name) === name && (pause.partition ?? partition) === partition

/** The last pause or resume decides. A pause at that very time may have come after the handler's call. */
const isPaused = ({ pauses }: Member, stored: Stored, atMs: number): boolean =>
  pauses.findLast(pause => covers(pause, stored) && (pause.isPaused ? pause.atMs < atMs : pause.atMs <= atMs))
    ?.isPaused ?? false
