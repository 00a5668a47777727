/** Invents the jobs and flows of one program. Each program has its own odds, so that rare combinations occur. */
import type { Flow } from '../../../src/jobs/index.ts'
import type { Dice } from './dice.ts'
import { briefTtrMs, type Delay, type Limits, type Plan } from './model.ts'

export const delays = { none: 0, short: '5ms', long: '1h' } as const
export const idempotencyKeys = ['u1', 'u2']
/** Each reservation that may expire triples the states that the checker must consider. */
const briefJobsMax = 3

type Traits = Readonly<Record<'hasLimits' | 'isFull', boolean>>

export class Plans {
  readonly topics: readonly string[]
  readonly briefNames = new Set<string>()
  /** All rates of a program are alike: a sliding window, or a bucket of the same size. */
  readonly hasBursts: boolean
  readonly #rate: number
  readonly #prefix: string
  readonly #odds: Readonly<Record<'keep' | 'unique' | 'debounce' | 'delay' | 'priority' | 'brief' | 'key', number>>
  /** Makes the jobs large enough to fill a storage. */
  readonly #padding: string
  #names = 0
  /** Each short delay doubles the states that the checker must consider. */
  #shortDelaysLeft = 2

  constructor (prefix: string, dice: Dice, { hasLimits, isFull }: Traits) {
    this.#prefix = prefix
    this.topics = ['a', 'b', 'c'].slice(0, dice.pick([1, 2, 2, 3]))
    this.#padding = ' '.repeat(isFull ? dice.pick([1000, 6000]) : 0)
    this.#odds = {
      keep: dice.pick([0, 0.5, 1]),
      unique: dice.pick([0, 0.4, 0.9]),
      debounce: dice.pick([0, 0.4, 0.9]),
      delay: dice.pick([0, 0.2]),
      priority: dice.pick([0, 0.5]),
      brief: dice.pick([0, 0.6]),
      key: hasLimits ? dice.pick([0, 0.7]) : 0
    }
    this.hasBursts = dice.chance(0.5)
    this.#rate = dice.pick([1, 2, 4])
  }

  real (name: string): string {
    return `${this.#prefix}-${name}`
  }

  anyTopic (dice: Dice): string {
    return dice.pick(this.topics)
  }

  anyDelay (dice: Dice): Delay {
    if (!dice.chance(this.#odds.delay)) return 'none'
    return dice.chance(0.5) && this.#shortDelaysLeft-- > 0 ? 'short' : 'long'
  }

  anyLimits (dice: Dice): Limits {
    return {
      ...dice.chance(0.3) && { concurrency: dice.pick([1, 2]) },
      ...dice.chance(0.4) && { keyConcurrency: dice.pick([1, 1, 2]) },
      ...dice.chance(0.4) && { attemptsMax: dice.pick([1, 2]) },
      ...dice.chance(0.6) && { rate: this.#rate }
    }
  }

  /** Returns a new name for a job, result, error or token. */
  name (kind: 'j' | 'r' | 'e' | 't'): string {
    return `${kind}${++this.#names}`
  }

  job (dice: Dice): Plan {
    const plan = this.tree(dice, 0)
    if (!dice.chance(this.#odds.debounce)) return this.#maybeUnique(dice, plan)
    return { ...plan, debounceId: dice.pick(['d1', 'd1', 'd2']) }
  }

  flow (dice: Dice): Plan {
    return this.#maybeUnique(dice, this.tree(dice, dice.pick([1, 1, 2]), dice.pick(['fail', 'run'])))
  }

  tree (dice: Dice, depth: number, policy?: Plan['policy'], parentKey?: string): Plan {
    const length = depth === 0 ? 0 : 1 + dice.below(2)
    const name = this.name('j')
    if (dice.chance(this.#odds.brief) && this.briefNames.size < briefJobsMax) this.briefNames.add(name)
    const key = dice.chance(this.#odds.key) ? dice.pick(['k1', 'k2']) : parentKey
    return {
      name,
      topic: this.anyTopic(dice),
      priority: Number(dice.chance(this.#odds.priority)),
      delay: this.anyDelay(dice),
      isKept: dice.chance(this.#odds.keep),
      isBrief: this.briefNames.has(name),
      ...key !== undefined && { key },
      ...policy !== undefined && { policy },
      children: Array.from({ length }, (_, index) => this.tree(dice, index === 0 ? depth - 1 : 0, policy, key))
    }
  }

  /** Returns a plan as the library takes it. */
  toPut ({ name, topic, delay, isKept, isBrief, policy, children, ...options }: Plan, isRoot = true): Flow {
    return {
      ...options,
      topic: this.real(topic),
      body: JSON.stringify(name) + this.#padding,
      ttr: isBrief === true ? `${briefTtrMs}ms` : '1h',
      ...delay !== 'none' && { delay: delays[delay] },
      ...(isKept || options.idempotencyKey !== undefined) && { keep: isKept ? '1h' : 0 },
      ...isRoot && policy !== undefined && { onChildFailure: policy },
      ...children.length > 0 && { children: children.map(child => this.toPut(child, false)) }
    }
  }

  #maybeUnique (dice: Dice, plan: Plan): Plan {
    return dice.chance(this.#odds.unique) ? { ...plan, idempotencyKey: dice.pick(idempotencyKeys) } : plan
  }
}

/** Bodies and results are names in JSON, so that tasks can read them too. */
export const nameIn = (bytes: unknown): string => JSON.parse(String(bytes))

export const described = (
  { name, topic, priority, delay, isKept, isBrief, key, idempotencyKey, debounceId, policy, children }: Plan
): string =>
  [
    `${name}@${topic}`,
    priority > 0 && 'low',
    delay !== 'none' && `${delay}-delay`,
    isKept && 'keep',
    isBrief === true && 'brief',
    key,
    idempotencyKey ?? debounceId,
    children.length > 0 && `${policy}[${children.map(described).join(', ')}]`
  ].filter(Boolean).join(' ')
