/**
 * A model checker for the pending messages of a partition. It explores all interleavings of leader changes, stale
 * leaders, commits, late or repeated reads and timers, and client requests. The search is breadth first, so a
 * counterexample is as short as possible.
 *
 * A site (one replica) cannot be copied, so it is rebuilt by replaying the commands that led to it. Its state is
 * serialized and numbered. A state of the group is thus a few numbers, and a command's effect on a site is computed
 * only once, however many group states contain that site.
 */
import type { Term } from '../../../../../src/base/ids.ts'
import { transactionFlag } from '../../../../../src/storage/pending/entries.ts'
import { ControlType } from '../../../../../src/protocol/record/control-types.ts'
import { hiddenTypeOf, hiddenValueAt } from '../../../../../src/protocol/record/hidden-batch.ts'
import { isTransactional, leaderEpochOf, nextOffsetOf } from '../../../../../src/protocol/record/record-batch.ts'
import { isMarker } from '../../../../../src/protocol/record/transaction-marker.ts'
import type { Change } from '../../../../support/variants.ts'
import type { SiteLogOptions } from './site-log.ts'
import { type PendingClass, Site } from './site.ts'
import { stateOf } from './state.ts'
import { after, describe, isOpen, nothing, type Truth } from './truth.ts'

/** How often each of these may happen on one way; what is not named does not happen. */
export interface Budget {
  /** A site begins to lead. The other may lead on, until it hears of that. */
  readonly lead?: number
  readonly put?: number
  /** A batch with a message for now, and one for later. */
  readonly mixed?: number
  /** All of these want the same idempotency key. */
  readonly named?: number
  /** The same idempotency key, in a transaction; and how that ends. */
  readonly transact?: number
  readonly end?: number
  readonly cancel?: number
  readonly reschedule?: number
  readonly query?: number
  /** A half message is put; and what its producer may do then. */
  readonly prepare?: number
  readonly decide?: number
  readonly poll?: number
  /** The clock of one site goes on. */
  readonly tick?: number
  /** A message arrives, and stays to arrive again. */
  readonly double?: number
  /** Clients are to get nothing any more of what is committed. */
  readonly deleteRecords?: number
  /** Bodies could not be read. */
  readonly unread?: number
  /** Who leads votes for somebody else, and tells nobody before it knows who leads then. */
  readonly handOver?: number
  /** A site stops and begins again: with a store snapshot. */
  readonly restart?: number
  /** The same without a file, or with an older one. */
  readonly crash?: number
  /** A disk loses the last batch, committed or not; the other site has all that is committed. */
  readonly lose?: number
}

export interface Scenario extends SiteLogOptions {
  /** What has happened before: labels of steps. */
  readonly start: readonly string[]
  readonly budget: Budget
  readonly sites?: 1 | 2
  /** Smaller bounds, and the like. */
  readonly changes?: readonly Change[]
}

export interface Exploration extends Scenario {
  readonly Pending: PendingClass
  readonly statesMax: number
  /** From each so many'th state on all goes well, and must come to rest. */
  readonly restEvery: number
}

export interface Violation {
  readonly what: string
  readonly trace: readonly string[]
}

export interface Outcome {
  readonly states: number
  readonly transitions: number
  readonly depth: number
  readonly siteStates: number
  /** Everything within the bounds was seen. */
  readonly complete: boolean
  readonly violation: Violation | undefined
}

type Act = (site: Site) => void
type Spent = keyof Budget
const kinds: readonly Spent[] = [
  'lead',
  'put',
  'mixed',
  'named',
  'transact',
  'end',
  'cancel',
  'reschedule',
  'query',
  'prepare',
  'decide',
  'poll',
  'tick',
  'double',
  'deleteRecords',
  'unread',
  'handOver',
  'restart',
  'crash',
  'lose'
]

/** A state of a site, and what is seen of it from outside. */
interface Known {
  readonly history: readonly Act[]
  readonly leads: boolean
  readonly term: number
  readonly highWatermark: number
  readonly log: readonly number[]
  /** A transaction is open there. */
  readonly isInTransaction: boolean
  /** So many of them are gone from its files. */
  readonly gone: number
  /** What a log that begins where its files do must know besides. */
  readonly snapshot: Uint8Array
  /** Messages on their way to it. */
  readonly bag: readonly string[]
  /** It wants to know whether it still leads. */
  readonly asks: boolean
  readonly storeEnd: number
  /** Undefined: the store repeats what its file had seen, or is ahead of what is known to be committed. */
  readonly slots: string | undefined
  readonly busy: boolean
  readonly isHandingOver: boolean
  readonly results: Map<string, Result>
}

interface Result {
  readonly to: number
  readonly told: readonly string[]
  readonly failure: string | undefined
}

/** What is committed, batch by batch. */
interface Committed {
  readonly batches: readonly number[]
  readonly truths: readonly Truth[]
}

interface State {
  readonly sites: readonly number[]
  readonly committed: number
  /** Ascending. */
  readonly told: readonly string[]
  readonly left: readonly number[]
  /** Batches with delayed messages so far: each has a text of its own. */
  readonly puts: number
  readonly index: number
}

interface Step {
  /** Results are cached by the label, so different acts need different labels. */
  readonly label: string
  readonly site: number
  readonly act: Act
  readonly spent?: Spent | undefined
  /** How much of the leader's log is committed with this, in batches. */
  readonly commits?: number
}

class Explorer {
  readonly #exploration: Exploration
  readonly #known: Known[] = []
  readonly #numbers = new Map<string, number>()
  readonly #batches: Uint8Array[] = []
  readonly #batchNumbers = new Map<string, number>()
  readonly #committed: Committed[] = [{ batches: [], truths: [nothing] }]
  readonly #committedNumbers = new Map<string, number>([['', 0]])
  readonly #checked = new Map<string, string | undefined>()
  readonly #resting = new Set<string>()
  readonly #seen = new Set<string>()
  readonly #parents: number[] = []
  readonly #labels: string[] = []
  #transitions = 0

  constructor (exploration: Exploration) {
    this.#exploration = exploration
  }

  run (): Outcome {
    const { budget, statesMax, restEvery, start, sites = 2 } = this.#exploration
    const outcome = (depth: number, complete: boolean, violation?: Outcome['violation']): Outcome => ({
      states: this.#seen.size,
      transitions: this.#transitions,
      depth,
      siteStates: this.#known.length,
      complete,
      violation
    })
    const made = Array.from({ length: sites }, (_, i) => this.#number([], this.#make([], i), i))
    let first: State = { sites: made, committed: 0, told: [], left: kinds.map(() => Infinity), puts: 0, index: -1 }
    for (const label of start) {
      const step = this.#steps(first).find(step => step.label === label)
      if (step === undefined) {
        throw new Error(`no such step: ${label}; but ${this.#steps(first).map(({ label }) => label).join(', ')}`)
      }
      const next = this.#go(first, step)
      if (typeof next === 'string') return outcome(0, false, { what: next, trace: [...start, label] })
      first = next
    }
    first = { ...first, left: kinds.map(kind => budget[kind] ?? 0) }
    let frontier = [this.#add(first, -1, 'start')!]
    for (let depth = 0;; depth++) {
      const next: State[] = []
      for (const state of frontier) {
        for (const step of this.#steps(state)) {
          const to = this.#go(state, step)
          const wrong = typeof to === 'string' ? to : this.#check(to)
          if (wrong !== undefined) {
            return outcome(depth + 1, false, { what: wrong, trace: [...this.#traceOf(state), step.label] })
          }
          const added = this.#add(to as State, state.index, step.label)
          if (added === undefined) continue
          next.push(added)
          const unrest = added.index % restEvery === 0 ? this.#rest(added) : undefined
          if (unrest !== undefined) {
            return outcome(depth + 1, false, { what: unrest.what, trace: [...this.#traceOf(added), ...unrest.trace] })
          }
        }
        if (this.#seen.size >= statesMax) return outcome(depth + 1, false)
      }
      if (next.length === 0) return outcome(depth, true)
      frontier = next
    }
  }

  #traceOf (state: State): string[] {
    const trace: string[] = []
    for (let at = state.index; at > 0; at = this.#parents[at]!) trace.push(this.#labels[at]!)
    return trace.reverse()
  }

  /** @returns undefined: it was there before */
  #add (state: State, parent: number, label: string): State | undefined {
    const key = `${state.sites.join()};${state.committed};${state.told.join()};${state.left.join()}`
    if (this.#seen.has(key)) return undefined
    this.#seen.add(key)
    this.#labels.push(label)
    return { ...state, index: this.#parents.push(parent) - 1 }
  }

  // ---- sites

  #make (history: readonly Act[], index: number): Site {
    const site = new Site(this.#exploration.Pending, index + 1, this.#exploration)
    for (const act of history) act(site)
    site.told = []
    return site
  }

  #number (history: readonly Act[], site: Site, index: number): number {
    const key = `${index} ${stateOf(site)}`
    let number = this.#numbers.get(key)
    if (number !== undefined) return number
    // Once for each state of a site, however many steps lead to it.
    site.pending.checkInvariants()
    const store = site.pending.store
    number = this.#known.push({
      history,
      leads: site.role === 'leader',
      term: site.term,
      highWatermark: site.highWatermark,
      log: site.log.batches.map(batch => this.#batchNumber(batch)),
      isInTransaction: isInTransaction(site.log.batches),
      gone: site.log.goneCount,
      snapshot: site.state.snapshot(site.log.firstOffset),
      bag: site.bag.map(message => message.kind),
      asks: site.role === 'leader' && site.confirmedRound < site.rounds,
      storeEnd: store?.end ?? 0,
      slots: store === undefined
        ? ''
        : store.end < site.soundFrom || store.end > site.highWatermark
        ? undefined
        : site.slots,
      busy: site.pending.isDelivering || !site.pending.isIdle,
      isHandingOver: site.isHandingOver,
      results: new Map()
    }) - 1
    this.#numbers.set(key, number)
    return number
  }

  #batchNumber (batch: Uint8Array): number {
    const key = Buffer.from(batch.buffer, batch.byteOffset, batch.length).toString('latin1')
    let number = this.#batchNumbers.get(key)
    if (number === undefined) this.#batchNumbers.set(key, number = this.#batches.push(batch) - 1)
    return number
  }

  /** What a step does to a site: computed once for each of its states. */
  #result (number: number, index: number, { label, act }: Step): Result {
    const known = this.#known[number]!
    let result = known.results.get(label)
    if (result !== undefined) return result
    const site = this.#make(known.history, index)
    try {
      act(site)
      result = { to: this.#number([...known.history, act], site, index), told: site.told, failure: undefined }
    } catch (error) {
      result = { to: number, told: [], failure: (error as Error).stack ?? String(error) }
    }
    known.results.set(label, result)
    return result
  }

  // ---- steps

  /** @returns what went wrong */
  #go (state: State, step: Step): State | string {
    this.#transitions++
    const { to, told, failure } = this.#result(state.sites[step.site]!, step.site, step)
    if (failure !== undefined) return failure
    const sites = state.sites.with(step.site, to)
    const { spent } = step
    const left = spent === undefined ? state.left : state.left.map((count, i) => kinds[i] === spent ? count - 1 : count)
    const committed = step.commits === undefined
      ? state.committed
      : this.#commit(this.#known[to]!.log.slice(0, step.commits))
    if (typeof committed === 'string') return committed
    return {
      sites,
      committed,
      told: told.length === 0 ? state.told : [...new Set([...state.told, ...told])].sort(),
      left,
      puts: state.puts +
        Number(
          spent === 'put' || spent === 'mixed' || spent === 'named' || spent === 'transact' || spent === 'prepare'
        ),
      index: state.index
    }
  }

  #commit (batches: readonly number[]): number | string {
    const key = batches.join()
    let number = this.#committedNumbers.get(key)
    if (number !== undefined) return number
    const before = this.#commit(batches.slice(0, -1))
    if (typeof before === 'string') return before
    const { truths } = this.#committed[before]!
    const truth = after(truths.at(-1)!, this.#batches[batches.at(-1)!]!)
    if (typeof truth === 'string') return truth
    number = this.#committed.push({ batches, truths: [...truths, truth] }) - 1
    this.#committedNumbers.set(key, number)
    return number
  }

  /** The site that others follow; -1: there is none. */
  #leaderOf (sites: readonly Known[]): number {
    const term = Math.max(...sites.map(({ term }) => term))
    return sites.findIndex(site => site.leads && site.term === term)
  }

  #steps (state: State): Step[] {
    const steps: Step[] = []
    const sites = state.sites.map(number => this.#known[number]!)
    const { batches: committed, truths } = this.#committed[state.committed]!
    const may = (kind: Spent): boolean => state.left[kinds.indexOf(kind)]! > 0
    const leader = this.#leaderOf(sites)
    const term = 1 + Math.max(...sites.map(({ term }) => term)) as Term
    const holdsAll = ({ log }: Known): boolean => committed.every((batch, i) => log[i] === batch)
    for (const [at, site] of sites.entries()) {
      const name = at + 1
      const add = (label: string, act: Act, spent?: Spent): void => {
        if (spent === undefined || may(spent)) steps.push({ label: `${name} ${label}`, site: at, act, spent })
      }
      for (const [i, kind] of site.bag.entries()) {
        add(`gets ${kind} ${i}`, site => site.receive(i))
        add(`gets ${kind} ${i}, and will again`, site => site.receive(i, 'again'), 'double')
        if (kind === 'pending-bodies-read') {
          add(`gets ${kind} ${i}, unread`, site => site.receive(i, 'unread'), 'unread')
        }
      }
      if (at === leader) {
        if (committed.length < site.log.length) steps.push(this.#commitStep(at, site, committed.length))
        if (site.asks) add('is confirmed', site => site.confirm())
      } else if (leader !== -1) this.#hearStep(site, sites[leader]!, committed.length, add)
      if (holdsAll(site)) add(`leads term ${term}`, site => site.lead(term), 'lead')
      if (site.leads) add(`hands over for term ${term}`, site => site.handOver(term), 'handOver')
      if (site.highWatermark > 0) add('deletes records', site => site.deleteRecords(), 'deleteRecords')
      if (site.isHandingOver) add('ends its hand-over', site => site.endHandOver())
      add('clock', site => site.tick(), 'tick')
      if (site.leads) {
        const text = 'abcdefghij'[state.puts]!
        add(`puts ${text}`, site => site.put(text, false), 'put')
        add(`puts ${text}, mixed`, site => site.put(text, true), 'mixed')
        add(`puts ${text}, named`, site => site.put(text, false, 'name'), 'named')
        add(`puts ${text}, in a transaction`, site => site.put(text, false, 'name', true), 'transact')
        add(`puts ${text}, mixed, in a transaction`, site => site.put(text, true, 'name', true), 'transact')
        if (site.isInTransaction) {
          add('commits the transaction', site => site.endTransaction(true), 'end')
          add('aborts the transaction', site => site.endTransaction(false), 'end')
        }
        add(`prepares ${text}`, site => site.prepare(text), 'prepare')
        add('is polled', site => site.poll(), 'poll')
        // Clients know what was acknowledged.
        if (site.highWatermark > 0) {
          for (const id of idsOf(state.told)) {
            const message = truths.at(-1)!.messages.get(id)!
            const hasEnded = !isOpen(message)
            const name = hasEnded ? `${id}, which has ended` : id
            add(`is asked of ${name}`, site => site.ask('query', id, hasEnded), 'query')
            if (message.text.endsWith(' half')) {
              add(`commits message ${name}`, site => site.ask('commit', id, hasEnded), 'decide')
              add(`rolls back ${name}`, site => site.ask('roll-back', id, hasEnded), 'decide')
            } else {
              add(`cancels ${name}`, site => site.ask('cancel', id, hasEnded), 'cancel')
              add(`reschedules ${name}`, site => site.ask('reschedule', id, hasEnded), 'reschedule')
            }
          }
        }
      }
      add('restarts', site => site.restart(true), 'restart')
      add('crashes', site => site.restart(false), 'crash')
      const other = sites[1 - at]
      const end = truthEnd(this.#batches, site.log, site.log.length - 1)
      if (
        site.log.length > site.gone && (site.log.length > committed.length || (other !== undefined && holdsAll(other)))
      ) add(`loses ${end}`, site => site.cut(end), 'lose')
    }
    return steps
  }

  /** One batch more; what is of earlier terms only together with the first of the leader's own. */
  #commitStep (at: number, { log, term }: Known, committed: number): Step {
    const own = log.findIndex(batch => leaderEpochOf(this.#batches[batch]!, 0) === term)
    const commits = Math.max(committed, own) + 1
    const end = truthEnd(this.#batches, log, commits)
    return { label: `${at + 1} commits ${end}`, site: at, act: site => site.commit(end), commits }
  }

  /** The leader's next batch, and its high watermark. */
  #hearStep (site: Known, leader: Known, committed: number, add: (label: string, act: Act) => void): void {
    let same = 0
    while (same < site.log.length && site.log[same] === leader.log[same]) same++
    if (same < leader.gone) {
      const gone = leader.log.slice(0, leader.gone).map(batch => this.#batches[batch]!)
      const end = truthEnd(this.#batches, leader.log, committed)
      return add(
        `begins anew with ${leader.term}: ${leader.log.slice(0, leader.gone).join(' ')}, ${end}`,
        site => site.reset(leader.term as Term, gone, leader.snapshot, end)
      )
    }
    const next = leader.log[same]
    const cut = truthEnd(this.#batches, site.log, same)
    const highWatermark = truthEnd(this.#batches, leader.log, Math.min(committed, next === undefined ? same : same + 1))
    if (
      next === undefined && same === site.log.length && highWatermark <= site.highWatermark && site.term === leader.term
    ) return
    const batch = next === undefined ? undefined : this.#batches[next]!
    add(
      `hears of ${leader.term}: ${cut} ${next ?? ''} ${highWatermark}`,
      site => site.hear(leader.term as Term, cut, batch, highWatermark)
    )
  }

  // ---- what must hold

  #check (state: State): string | undefined {
    const key = `${state.sites.join()};${state.committed};${state.told.join()}`
    if (this.#checked.has(key)) return this.#checked.get(key)
    const { truths } = this.#committed[state.committed]!
    let wrong: string | undefined
    for (const [at, number] of state.sites.entries()) {
      const { storeEnd, slots } = this.#known[number]!
      const truth = truths.findLast(({ end }) => end <= storeEnd)!
      if (slots !== undefined && slots !== openOf(truth)) {
        wrong ??= `${at + 1} has other slots than its log says: ${slots} instead of ${openOf(truth)}`
      }
    }
    for (const one of state.told) wrong ??= lieOf(one, truths.at(-1)!)
    this.#checked.set(key, wrong)
    return wrong
  }

  /**
   * Once all is well, everything that was put comes, and nobody waits for anything. @returns what does not, and the way
   * there
   */
  #rest (from: State): Violation | undefined {
    const keys: string[] = []
    const trace: string[] = []
    let state = { ...from, left: kinds.map(() => Infinity) }
    for (let ticks = 0; trace.length < 500;) {
      const key = `${state.sites.join()};${state.committed}`
      if (this.#resting.has(key)) break
      keys.push(key)
      const steps = this.#steps(state)
      const leader = this.#leaderOf(state.sites.map(number => this.#known[number]!))
      let step = steps.find(({ spent }) => spent === undefined) ??
        steps.find(({ spent }) => leader === -1 && spent === 'lead') ?? steps.find(({ spent }) => spent === 'end')
      if (step === undefined) {
        const what = this.#unrestOf(state)
        if (what === undefined) break
        if (++ticks === 6) return { what, trace }
        step = steps.find(({ spent, site }) => spent === 'tick' && site === leader)!
      }
      trace.push(step.label)
      const to = this.#go(state, step)
      const wrong = typeof to === 'string' ? to : this.#check(to)
      if (wrong !== undefined) return { what: wrong, trace }
      state = { ...to as State, left: state.left }
    }
    if (trace.length === 500) return { what: 'it does not come to rest', trace }
    for (const key of keys) this.#resting.add(key)
  }

  #unrestOf ({ sites, committed }: State): string | undefined {
    const truth = this.#committed[committed]!.truths.at(-1)!
    const late = [...truth.messages.values()].find(({ fate }) => fate === 'waiting' || fate === 'open')
    if (late !== undefined) return `${late.text} never comes`
    if (sites.some(number => this.#known[number]!.busy)) return 'somebody waits for ever'
  }
}

const truthEnd = (batches: readonly Uint8Array[], log: readonly number[], count: number): number =>
  count <= 0 ? 0 : nextOffsetOf(batches[log[count - 1]!]!, 0)

function isInTransaction (batches: readonly Uint8Array[]): boolean {
  const last = batches.findLast(batch =>
    isTransactional(batch, 0) ||
    (hiddenTypeOf(batch, 0) === ControlType.put && (batch[hiddenValueAt(batch, 0) + 1]! & transactionFlag) !== 0)
  )
  return last !== undefined && !isMarker(last, 0)
}

const idsOf = (told: readonly string[]): number[] =>
  told.filter(one => one.startsWith('stored')).map(one => Number(one.split(' ')[1]))

function openOf ({ messages }: Truth): string {
  return [...messages].filter(([, message]) => isOpen(message)).map(([id, { dueTimes, text, fate, attempts }]) =>
    describe(id, dueTimes.at(-1)!, text, fate, attempts)
  ).sort().join('; ')
}

/** Whether a client was told something that the log does not say. */
function lieOf (told: string, { messages }: Truth): string | undefined {
  const [what, id, ...rest] = told.split(' ')
  const detail = rest.join(' ')
  const message = messages.get(Number(id))
  const isTrue = message !== undefined && (
    (what === 'stored' && message.text === detail) || (what === 'unknown' && message.producerId !== -1) ||
    (what === 'due' && message.dueTimes.includes(Number(detail))) ||
    (what === message.fate.replace(' ', '-') && (detail === '' || message.deliveredOffset === Number(detail)))
  )
  return isTrue ? undefined : `a client was told: ${told}`
}

export function explore (exploration: Exploration): Outcome {
  return new Explorer(exploration).run()
}
