/** Parses and validates the arguments of the `jobs` commands before any request is sent. */
import { isTubeName, jobBounds, jobDefaults } from '../../protocol/domain/job-bounds.ts'
import {
  givenFields,
  type JobField,
  keyBytesMax,
  longestOf,
  type OptionName,
  optionNames
} from '../../protocol/domain/job-fields.ts'
import { type RecordState, recordStates } from '../../protocol/domain/record-states.ts'
import { cutText } from '../../base/text/cut.ts'
import type { JobToFinish, NewJob } from '../../client/jobs/job-client.ts'
import { keyNeedsKeepText } from '../../jobs/broker/shown-jobs.ts'
import type { ClientFlags } from '../client-session.ts'
import { usageError } from '../failure.ts'
import { parseSpan, reject } from '../terminal/times.ts'
import { flagOf } from './option-flags.ts'

export interface JobsFlags extends ClientFlags, Readonly<Partial<Record<OptionName, string>>> {
  readonly whole?: boolean
  readonly priority?: string
  readonly delay?: string
  readonly ttr?: string
  readonly retries?: string
  readonly backOff?: string
  readonly idempotencyKey?: string
  readonly waitTimeout?: string
  readonly then?: string
  readonly state?: string
  readonly id?: boolean
  readonly token?: string
  readonly debounceId?: string
  readonly force?: boolean
  readonly stack?: string
  readonly error?: string
  readonly result?: string
  readonly progress?: string
  readonly concurrency?: string
  readonly keyConcurrency?: string
  readonly rate?: string
  readonly burst?: string
  readonly keyRate?: string
  readonly keyBurst?: string
  readonly holdKey?: boolean
  readonly attempts?: string
  readonly clear?: boolean
}

const idempotencyKeyBytesMax = 255
/** A duration above ten years is assumed to be a mistake. */
const spanMaxMs = 3650 * 86_400_000

export function checkTubes (names: readonly string[]): void {
  const wrong = names.find(name => !isTubeName(name))
  if (wrong !== undefined) {
    throw usageError(`${JSON.stringify(wrong)} is not a valid tube name; allowed: 1 to ${jobBounds.tubeBytesMax} bytes`)
  }
}

/** The flags of `jobs put` that set a job's options. A job in a flow's JSON file has fields of the same names. */
export const shapeFlags = ['priority', 'delay', 'ttr', 'retries', 'backOff', 'idempotencyKey', ...optionNames] as const
type ShapeFlag = typeof shapeFlags[number] | 'debounceId'

/** Parses all options of a new job except its body. `nameOf` returns how error messages spell a flag. */
export function parseJobShape (
  tube: string,
  flags: Pick<JobsFlags, ShapeFlag>,
  nameOf: (flag: ShapeFlag) => string = flagOf
): Omit<NewJob, 'body'> {
  const { priority, delay, ttr, retries, backOff, idempotencyKey, debounceId } = flags
  checkTubes([tube])
  if (idempotencyKey !== undefined && debounceId !== undefined) {
    throw usageError('--idempotency-key keeps the first job and --debounce-id the last; use one of them')
  }
  if (idempotencyKey !== undefined && flags.keep === undefined) {
    throw usageError(keyNeedsKeepText(nameOf('idempotencyKey'), nameOf('keep')))
  }
  return {
    tube,
    priority: priority === undefined
      ? jobDefaults.priority
      : parseWhole(nameOf('priority'), priority, jobBounds.priorityMax),
    delayMs: delay === undefined ? 0 : parseJobSpan(nameOf('delay'), delay),
    ttrMs: ttr === undefined ? jobDefaults.ttrMs : parseJobSpan(nameOf('ttr'), ttr, 1),
    retries: retries === undefined ? undefined : parseWhole(nameOf('retries'), retries, jobBounds.retriesMax),
    backOffMs: backOff === undefined ? undefined : parseJobSpan(nameOf('backOff'), backOff),
    mustMatch: idempotencyKey !== undefined,
    uniqueId: idempotencyKey === undefined ? undefined : checkIdempotencyKey(nameOf('idempotencyKey'), idempotencyKey),
    ...givenFields(option => parseOption(option, nameOf(option.name), flags[option.name])),
    debounceId: debounceId === undefined
      ? undefined
      : checkText(nameOf('debounceId'), debounceId, jobBounds.debounceIdBytesMax)
  }
}

export const checkText = (flag: string, text: string, bytesMax: number): string =>
  hasBytes(text, bytesMax) ? text : reject(flag, text, `a text of 1 to ${bytesMax} bytes`)

export const checkIdempotencyKey = (flag: string, text: string): string => checkText(flag, text, idempotencyKeyBytesMax)

function parseOption (option: JobField, flag: string, text: string | undefined): string | number | undefined {
  if (text === undefined) return undefined
  return option.kind === 'text' ? checkText(flag, text, option.max) : parseJobSpan(flag, text, option.min, option.max)
}

/** Parses what a worker reports when it finishes or touches a job. */
export function parseReport (
  { error, stack, result, progress }: JobsFlags
): Pick<JobToFinish, 'error' | 'stack' | 'value'> {
  if (stack && !error) throw usageError('--stack needs --error')
  const [flag, text, bytesMax] = progress === undefined
    ? ['--result', result, jobBounds.resultBytesMax]
    : ['--progress', progress, jobBounds.progressBytesMax]
  const value = text === undefined ? undefined : Buffer.from(text)
  if (value !== undefined && value.length > bytesMax) {
    throw usageError(`${flag} has ${value.length} bytes; allowed: up to ${bytesMax}`)
  }
  return {
    error: error === undefined ? undefined : cutText(error, jobBounds.errorBytesMax),
    stack: stack ? cutText(stack, jobBounds.stackBytesMax) : undefined,
    value
  }
}

const hasBytes = (text: string, bytesMax: number): boolean => text !== '' && Buffer.byteLength(text) <= bytesMax

const parseWhole = (flag: string, text: string, max: number): number =>
  /^\d{1,10}$/.test(text) && Number(text) <= max ? Number(text) : reject(flag, text, `a whole number from 0 to ${max}`)

/** Parses the --key that selects jobs. An empty one, as from an unset variable, must not select all. */
export const parseKey = (text: string | undefined): string | undefined =>
  text === undefined ? text : checkText('--key', text, keyBytesMax)

export const parseState = <State extends string = RecordState>(
  text: string | undefined,
  states: readonly State[] = recordStates as readonly string[] as State[]
): State | undefined =>
  text === undefined
    ? text
    : states.find(state => state === text.toLowerCase()) ?? reject('--state', text, states.join(', '))

/** Parses a duration, by default of up to ten years, into milliseconds. */
export function parseJobSpan (flag: string, text: string, minMs = 0, maxMs = spanMaxMs): number {
  const ms = parseSpan(flag, text)
  return ms >= minMs && ms <= maxMs
    ? ms
    : reject(flag, text, `a duration from ${minMs === 0 ? '0' : `${minMs}ms`} to ${longestOf({ max: maxMs })}`)
}

export const isJobId = (text: string): boolean => /^[1-9]\d{0,14}$/.test(text)

export function parseJobIds (words: readonly string[]): number[] {
  const wrong = words.find(word => !isJobId(word))
  if (wrong !== undefined) throw usageError(`${JSON.stringify(wrong)} is not a job id like 17`)
  return [...new Set(words.map(Number))]
}

/** Parses --token, which identifies a worker's reservation of a job. Returns 0 (no reservation) without the flag. */
export function parseToken (text: string | undefined): number {
  if (text === undefined) return 0
  const token = Number(text)
  return /^\d{1,16}$/.test(text) && token > 0 && Number.isSafeInteger(token)
    ? token
    : reject('--token', text, 'the number that `jobs reserve --then keep` printed')
}
