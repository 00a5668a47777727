/** Invents the jobs and flows of one program. Each program has its own odds, so that rare combinations occur. */
import type { Flow } from '../../../src/jobs/index.ts'
import type { Dice } from './dice.ts'
import type { Delay, Plan } from './model.ts'

export const delays = { none: 0, short: '5ms', long: '1h' } as const
export const uniqueIds = ['u1', 'u2']

export class Plans {
  readonly topics: readonly string[]
  readonly #prefix: string
  readonly #odds: Readonly<Record<'keep' | 'unique' | 'debounce' | 'delay' | 'priority', number>>
  /** Makes the jobs large enough to fill a storage. */
  readonly #padding: string
  #names = 0
  /** Each short delay doubles the states that the checker must consider. */
  #shortDelaysLeft = 2

  constructor (prefix: string, dice: Dice, { hasControl, isFull }: { hasControl: boolean, isFull: boolean }) {
    this.#prefix = prefix
    this.topics = ['a', 'b', 'c'].slice(0, dice.pick([1, 2, 2, 3]))
    this.#padding = ' '.repeat(isFull ? dice.pick([1000, 6000]) : 0)
    this.#odds = {
      keep: dice.pick([0, 0.5, 1]),
      unique: dice.pick([0, 0.4, 0.9]),
      debounce: hasControl ? dice.pick([0, 0.4, 0.9]) : 0,
      delay: dice.pick([0, 0.2]),
      priority: dice.pick([0, 0.5])
    }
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

  tree (dice: Dice, depth: number, policy?: Plan['policy']): Plan {
    const length = depth === 0 ? 0 : 1 + dice.below(2)
    return {
      name: this.name('j'),
      topic: this.anyTopic(dice),
      priority: Number(dice.chance(this.#odds.priority)),
      delay: this.anyDelay(dice),
      isKept: dice.chance(this.#odds.keep),
      ...policy !== undefined && { policy },
      children: Array.from({ length }, (_, index) => this.tree(dice, index === 0 ? depth - 1 : 0, policy))
    }
  }

  /** Returns a plan as the library takes it. */
  toPut ({ name, topic, delay, isKept, policy, children, ...options }: Plan, isRoot = true): Flow {
    return {
      ...options,
      topic: this.real(topic),
      body: JSON.stringify(name) + this.#padding,
      ttr: '1h',
      ...delay !== 'none' && { delay: delays[delay] },
      ...isKept && { keep: '1h' },
      ...isRoot && policy !== undefined && { onChildFailure: policy },
      ...children.length > 0 && { children: children.map(child => this.toPut(child, false)) }
    }
  }

  #maybeUnique (dice: Dice, plan: Plan): Plan {
    return dice.chance(this.#odds.unique) ? { ...plan, uniqueId: dice.pick(uniqueIds) } : plan
  }
}

/** Bodies and results are names in JSON, so that tasks can read them too. */
export const nameIn = (bytes: unknown): string => JSON.parse(String(bytes))

export const described = (
  { name, topic, priority, delay, isKept, uniqueId, debounceId, policy, children }: Plan
): string =>
  [
    `${name}@${topic}`,
    priority > 0 && 'low',
    delay !== 'none' && `${delay}-delay`,
    isKept && 'keep',
    uniqueId ?? debounceId,
    children.length > 0 && `${policy}[${children.map(described).join(', ')}]`
  ].filter(Boolean).join(' ')
