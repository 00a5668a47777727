/** The options that a task gives to each of its jobs, unless the call has its own. */
import { optionNames } from '../../protocol/domain/job-fields.ts'
import { type Duration, requireObject } from '../../client/arguments.ts'
import { checkedDuration, checkOptions, newJob, type PutOptions, rejection } from '../queue/arguments.ts'

/** The options that all jobs of a task can share. */
export interface DefaultJobOptions extends Omit<PutOptions, 'idempotencyKey' | 'debounceId'> {
  /** The delay of each job. It does not apply to the runs of a schedule. */
  readonly delay?: Duration | undefined
}

const names = ['priority', 'delay', 'ttr', ...optionNames, 'retries', 'backOff'] as const

/** Returns a copy of the options. @throws RingMQError  INVALID_ARGUMENT */
export function checkedDefaults (given: DefaultJobOptions | undefined): DefaultJobOptions | undefined {
  if (given === undefined) return undefined
  requireObject('defaultJobOptions', given, "{ keep: '1h' }")
  try {
    checkOptions(given, names)
    const defaults = withDefaults<DefaultJobOptions>({}, given)
    checkedDuration('delay', defaults.delay, 0)
    newJob({ ...defaults, topic: 'any', body: '' })
    return defaults
  } catch (error) {
    throw rejection(`defaultJobOptions: ${(error as Error).message}`)
  }
}

/** Fills in the options that are absent or undefined. Invalid options are passed on, for the queue to reject. */
export function withDefaults<Options extends object> (
  options: Options,
  defaults: DefaultJobOptions | undefined
): Options {
  if (defaults === undefined || typeof options !== 'object' || options === null) return options
  const merged = { ...options } as Record<string, unknown>
  for (const name of names) {
    if (merged[name] === undefined && defaults[name] !== undefined) merged[name] = defaults[name]
  }
  return merged as Options
}
