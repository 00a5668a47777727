/** A program that combines the rate and the hold of fairness keys with the other features of jobs, and its draw. */
import { seededRandom } from '../../../../src/base/prng.ts'
import { made } from '../draw.ts'
import { shown } from '../program.ts'

/** What the handler does at one call. Later calls succeed. */
export type Reaction = 'slow' | 'throw' | 'permanent' | 'postpone' | 'hold' | 'slow-hold' | 'long-hold'

export interface JobPlan {
  readonly key?: string | undefined
  readonly delay?: number
  readonly priority?: number
  readonly reactions?: readonly Reaction[]
}

/** Both rates count the starts in {@link periodMs}. */
export interface JobLimits {
  readonly keyRate?: number
  readonly keyBurst?: number
  readonly keyConcurrency?: number
  readonly concurrency?: number
  readonly rate?: number
}
export const periodMs = 3000

export type JobStep =
  { readonly do: 'put', readonly children?: readonly JobPlan[] } & JobPlan |
  { readonly do: 'sleep', readonly ms: number } |
  /** `start` adds a task, and `stop` closes the oldest. */
  { readonly do: 'start', readonly concurrency?: number } |
  /** `limit` sets the program's limits, perhaps again, and `unlimit` removes the key rate from them. */
  { readonly do: 'stop' | 'pause' | 'resume' | 'limit' | 'unlimit' } |
  /** These act on the oldest job that holds its key, unless it belongs to a flow. */
  { readonly do: 'kick' | 'cancel' | 'debounce' }

export interface JobProgram {
  /** The broker by default. */
  readonly storage?: 'memory' | 'sqlite'
  readonly limits?: JobLimits
  readonly steps: readonly JobStep[]
}

export const jobProgramLines = ({ steps, ...rest }: JobProgram): string[] => [rest, ...steps].map(shown)

export function drawJobProgram (seed: number): JobProgram {
  const random = seededRandom(seed)
  const chance = (share: number): boolean => random.next() < share
  const pick = <const T>(...choices: readonly T[]): T => choices[Math.floor(random.next() * choices.length)]!
  const times = <T>(count: number, make: () => T): T[] => Array.from({ length: count }, () => make())
  const drawJob = (): JobPlan =>
    made<JobPlan>({
      key: pick('anna', 'anna', 'anna', 'ben', 'carl', undefined),
      delay: chance(0.15) && pick(300, 5000),
      priority: chance(0.2) && 1,
      reactions: chance(0.4) &&
        times(pick(1, 1, 2), () => pick('slow', 'throw', 'permanent', 'postpone', 'hold', 'slow-hold', 'long-hold'))
    })
  const put = (): JobStep => ({ do: 'put', ...drawJob(), ...chance(0.15) && { children: times(2, drawJob) } })
  const sleep = (): JobStep => ({ do: 'sleep', ms: pick(30, 30, 400, 1300, 4000) })
  const start = (): JobStep => ({ do: 'start', concurrency: pick(1, 3, 8) })
  const lift = (): JobStep => ({ do: pick('kick', 'cancel', 'debounce') })
  const control = (): JobStep => ({
    do: pick('stop', 'stop', 'pause', 'resume', 'resume', 'limit', 'limit', 'unlimit')
  })
  const keyRate = chance(0.75) && pick(1, 3, 7)
  return made<JobProgram>({
    storage: ([undefined, 'memory', 'sqlite'] as const)[seed % 3],
    limits: made<JobLimits>({
      keyRate,
      keyBurst: keyRate !== false && pick(undefined, undefined, 2, 3),
      keyConcurrency: chance(0.3) && pick(1, 2),
      concurrency: chance(0.2) && 2,
      rate: chance(0.2) && 5
    }),
    steps: [
      ...times(pick(0, 0, 3), put),
      { do: 'limit' },
      start(),
      ...times(pick(15, 30), () => pick(put, put, put, put, put, sleep, sleep, sleep, lift, control, control, start)())
    ]
  })
}
