/** Parses the target of `group reset-offsets` from its flags, and computes the new offset of each partition. */
import type { OffsetRange } from '../../client/cluster/cluster.ts'
import { CliError, exitCode } from '../failure.ts'
import { parseMoment, parseSpan, reject } from '../terminal/times.ts'

export type Target =
  { readonly kind: 'earliest' | 'latest' | 'current' } |
  { readonly kind: 'offset', readonly offset: number } |
  { readonly kind: 'shift', readonly by: number } |
  /** The first message at or after a time, in milliseconds since 1970. */
  { readonly kind: 'time', readonly ms: number }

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
      by: wholeNumber('--shift-by', shiftBy, /^[+-]?\d{1,15}$/, 'a number of messages, such as 10 or -10')
    })
  }
  if (toDatetime !== undefined) given.push({ kind: 'time', ms: parseMoment('--to-datetime', toDatetime) })
  if (byDuration !== undefined) given.push({ kind: 'time', ms: nowMs - parseSpan('--by-duration', byDuration) })
  if (given.length !== 1) {
    throw new CliError(`specify the new offsets with one of: ${flagNames.join(', ')}`, exitCode.usage)
  }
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

export interface Change {
  readonly topic: string
  readonly partition: number
  /** The committed offset, or null if the group had none. */
  readonly before: number | null
  /** The new offset, or null if the partition is left unchanged. */
  readonly after: number | null
  /** Explains why the new offset differs from the requested one. It is empty otherwise. */
  readonly note: string
}

export interface ResetPartition {
  readonly topic: string
  readonly partition: number
  readonly committed: number | null
  readonly range: OffsetRange
  /**
   * The first offset at or after the target time, or -1 if there is none. It is undefined if the target is not a time.
   */
  readonly fromTime: number | undefined
}

/**
 * Computes the change for one partition. The new offset is clamped to the range from the log start offset to the end
 * offset.
 */
export function planReset (target: Target, { topic, partition, committed, range, fromTime }: ResetPartition): Change {
  const change = (wanted: number, note = ''): Change => {
    const after = Math.min(Math.max(wanted, range.start), range.end)
    return {
      topic,
      partition,
      before: committed,
      after,
      note: after === wanted ? note : `${wanted} is ${wanted < after ? 'before the start' : 'past the end'}`
    }
  }
  switch (target.kind) {
    case 'earliest':
      return change(range.start)
    case 'latest':
      return change(range.end)
    case 'offset':
      return change(target.offset)
    case 'time':
      return fromTime === undefined || fromTime < 0 ? change(range.end, 'no message since then') : change(fromTime)
    case 'current':
      return committed === null ? change(range.end, 'nothing was committed') : change(committed)
    case 'shift':
      return committed === null
        ? { topic, partition, before: null, after: null, note: 'nothing to shift: no offset is committed' }
        : change(committed + target.by)
  }
}
