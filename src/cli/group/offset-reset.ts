/** Parses the flags of `group reset-offsets` that say where the offsets move to. */
import type { Target } from '../../client/admin/offset-reset.ts'
import { usageError } from '../failure.ts'
import { parseMoment, parseSpan, reject } from '../terminal/times.ts'

export interface TargetFlags {
  readonly toEarliest?: boolean
  readonly toLatest?: boolean
  readonly toCurrent?: boolean
  readonly toOffset?: string
  readonly toDatetime?: string
  readonly byDuration?: string
  readonly shiftBy?: string
}

const flagNames = [
  '--to-earliest',
  '--to-latest',
  '--to-offset N',
  '--to-datetime TIME',
  '--by-duration TIME',
  '--shift-by N',
  '--to-current'
]

/** @throws CliError  the flags do not specify exactly one valid target */
export function parseTarget (flags: TargetFlags, nowMs: number): Target {
  const { toEarliest, toLatest, toCurrent, toOffset, toDatetime, byDuration, shiftBy } = flags
  const given: Target[] = []
  if (toEarliest === true) given.push({ kind: 'earliest' })
  if (toLatest === true) given.push({ kind: 'latest' })
  if (toCurrent === true) given.push({ kind: 'current' })
  if (toOffset !== undefined) {
    given.push({ kind: 'offset', offset: wholeNumber('--to-offset', toOffset, /^\d{1,15}$/, 'a number from 0') })
  }
  if (shiftBy !== undefined) {
    given.push({
      kind: 'shift',
      by: wholeNumber('--shift-by', shiftBy, /^[+-]?\d{1,15}$/, 'a number of offsets, such as 10 or -10')
    })
  }
  if (toDatetime !== undefined) given.push({ kind: 'time', ms: parseMoment('--to-datetime', toDatetime) })
  if (byDuration !== undefined) given.push({ kind: 'time', ms: nowMs - parseSpan('--by-duration', byDuration) })
  if (given.length !== 1) throw usageError(`specify the new offsets with one of: ${flagNames.join(', ')}`)
  return given[0]!
}

function wholeNumber (flag: string, text: string, pattern: RegExp, allowed: string): number {
  return pattern.test(text) ? Number(text) : reject(flag, text, allowed)
}

export interface TopicChoice {
  readonly topic: string
  /** The chosen partitions, or undefined for all. */
  readonly partitions: readonly number[] | undefined
}

/** Parses `TOPIC` or `TOPIC:0,1,2`. */
export function parseTopic (text: string): TopicChoice {
  const [, topic, , list] = /^([^:]+)(:(\d{1,9}(?:,\d{1,9})*))?$/.exec(text) ??
    reject('--topic', text, 'TOPIC, or TOPIC:0,1,2 for some of its partitions')
  return { topic: topic!, partitions: list === undefined ? undefined : [...new Set(list.split(',').map(Number))] }
}
