/** One of a program's concurrent clients. It makes one call at a time, and records it with its step in the model. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Job, JobQueue, RingMQError } from '../../../src/jobs/index.ts'
import type { Dice } from './dice.ts'
import type { Call, History } from './history.ts'
import type { Link } from './link.ts'
import type { Model } from './model.ts'
import type { Plans } from './plans.ts'
import type { Library, Site } from './sites.ts'

/** What the clients of a program share. */
export interface Program {
  readonly library: Library
  readonly site: Site
  readonly hasLimits: boolean
  readonly isFull: boolean
  /** The actions to leave out, by their names. */
  readonly without: RegExp | undefined
  readonly effectOfFailure: 'optional' | 'unknown'
  readonly history: History
  readonly plans: Plans
  /** The ids that calls have returned, with the latest last. */
  readonly ids: Set<number>
  readonly waits: Array<Promise<unknown>>
  /** Ends the waits for jobs that cannot finish. */
  readonly ending: AbortController
  /** When the program's schedules tick. */
  tickMs: number
  readonly count: (event: string) => void
}

/** A queue with its connections, which stands for a process. */
export interface Process {
  readonly queue: JobQueue
  /** Undefined if no fault strikes the queue. */
  readonly link: Link | undefined
  /** All jobs that `reserve` has returned. */
  readonly reserved: Held[]
  /** Notes that a claimed job has reached a worker. */
  readonly noteSeen: (job: Job, token: string) => void
}

export interface Held {
  readonly job: Job
  /** The name of the reservation in the model. */
  readonly token: string
  /** Whether its worker has begun to end it. */
  isEnding: boolean
  /** The position in the history at which its worker has learnt that it has ended. */
  endedAt?: number
}

/** What a call may do. Only one that `stores` may be refused by a full storage. */
export type Access = 'reads' | 'changes' | 'stores'
/** `seen` is undefined if the call has failed. */
type Step<T> = (model: Model, seen: T | undefined, call: Call) => unknown

/** The errors that the model predicts. */
const verdicts = ['NOT_FOUND', 'NOT_RESERVED', 'INVALID_ARGUMENT', 'IDEMPOTENCY_KEY_USED']

export class Client {
  readonly name: string
  readonly program: Program
  readonly process: Process
  readonly queue: JobQueue
  readonly held: Held[] = []
  dice: Dice
  faultChance = 0
  last!: Call

  constructor (name: string, program: Program, process: Process, dice: Dice) {
    this.name = name
    this.program = program
    this.process = process
    this.queue = process.queue
    this.dice = dice
  }

  /** Makes a call. One that returns nothing is recorded as `ok`. @returns undefined if it has failed */
  async call<T> (access: Access, text: string, request: () => Promise<T>, step: Step<T>): Promise<T | undefined> {
    const { history, count } = this.program
    const isRead = access === 'reads'
    let seen: T | undefined
    const call: Call = history.begin({ client: this.name, text, isRead, step: model => step(model, seen, call) })
    this.last = call
    if (this.dice.chance(this.faultChance * { reads: 0.2, changes: 1, stores: 2 }[access])) this.#injectFault(call)
    try {
      seen = await request()
      history.end(call, 'certain', seen ?? 'ok')
      count(text.split(' ')[0]!)
    } catch (error) {
      const { code = String(error), message } = error as Partial<RingMQError>
      history.end(call, this.#effectOf(code, access), code)
      if (call.effect === 'certain' && !verdicts.includes(code)) call.note = String(message)
      count(code)
    }
    return seen
  }

  /** Gives the last call an earlier step, in which it looks jobs up. Its own step can `recall` what it has found. */
  lookedFirst (look: (model: Model) => unknown): void {
    const { last } = this
    const step: Call['step'] = model => model.remember(last.start, look(model))
    if (last.effect !== 'none') last.after = { ...last, effect: 'certain', seen: undefined, step }
  }

  /** Notes an id, so that any client may use it. */
  learn (id: number): number {
    this.program.ids.delete(id)
    this.program.ids.add(id)
    return id
  }

  /** Mostly one of the latest ids, so that calls collide. Before the first, it is one that no job has. */
  anyId (): number {
    return this.dice.pick([...this.program.ids].slice(this.dice.pick([-1, -3, 0]))) ?? 2 ** 40
  }

  anyTopic (): string {
    return this.program.plans.anyTopic(this.dice)
  }

  /** The name that a topic or a schedule has in the storage, which all programs share. */
  real (name: string): string {
    return this.program.plans.real(name)
  }

  /** Lets the other clients make some calls. The pause is bounded, because they may be waiting or done. */
  async yield (calls: number): Promise<void> {
    const { history } = this.program
    const end = history.position + 2 * calls
    for (let left = calls; left > 0 && history.position < end; left--) await sleep(8)
  }

  #effectOf (code: string, access: Access): Call['effect'] {
    const { isFull, site, ending } = this.program
    if (code === 'UNAVAILABLE') return access === 'reads' ? 'none' : this.program.effectOfFailure
    const mayRefuse = isFull && (access === 'stores' || site.lacksReserve === true)
    return (code === 'QUEUE_FULL' && mayRefuse) || code === ending.signal.reason ? 'none' : 'certain'
  }

  #injectFault (call: Call): void {
    const { dice, process: { link }, program: { history, count } } = this
    if (link === undefined) return
    const kind = dice.pick(['lost response', 'lost response', 'lost response', 'lost request', 'reconnect'])
    const calls = dice.pick([0, 4, 30])
    const note = (): void => {
      count(kind)
      call.note = `${kind} at ${history.position}`
    }
    if (kind !== 'reconnect') {
      link.fault = {
        kind,
        packets: dice.pick([0, 0, 0, 1, 1, 2 + dice.below(8)]),
        strike: async () => {
          note()
          await this.yield(calls)
        }
      }
    } else if (link.cut()) note()
  }
}
