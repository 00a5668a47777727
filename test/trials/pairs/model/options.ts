/** What the manual says of options that meet: which ones have an effect, and which are refused or warned of by name. */
import type { Group, Message } from '../program.ts'

const conditions = ['replace', 'hold', 'cancel', 'release'] as const

/** The fields that a message cannot have. Its refusal must name one of them. */
export function refusedFields (message: Message): string[] {
  const { via, delay } = message
  const names: ReadonlyArray<keyof Message> = via !== undefined
    ? [...conditions, 'idempotencyKey', ...via === 'ordered' ? ['partition' as const] : []]
    : delay === undefined
    ? conditions.filter(name => !actsWithoutDelay(message, name))
    : []
  return [...names.filter(name => name in message), conflictingField(message) ?? []].flat()
}

function actsWithoutDelay ({ cancel, release }: Message, name: keyof Message): boolean {
  const signal = cancel !== undefined ? 'cancel' : release !== undefined ? 'release' : undefined
  return name === signal
}

/** Returns the option that the refusal of a message must name, or undefined if its options fit together. */
function conflictingField (
  { delay, delayName, replace, hold, cancel, release }: Message
): string | undefined {
  if (delay === undefined) return undefined
  if (delayName === undefined && replace === true) return 'replace'
  if (delayName === undefined && hold !== undefined) return 'hold'
  return cancel !== undefined && release !== undefined ? 'release' : undefined
}

/** Returns the options of which the refusal of a consumer must name one. It is empty if they fit together. */
export function refusedOptions (group: Group): string[] {
  const { retries, maxRetries, initialDelay = 0, maxDelay = Infinity } = group
  return [
    ...['initialDelay', 'maxDelay'].filter(name => group.backOff !== undefined && name in group),
    ...retries !== undefined && (maxRetries ?? retries) !== retries ? ['retries'] : [],
    ...initialDelay > maxDelay ? ['initialDelay'] : []
  ]
}

export function retriesOf ({ kind, retries, maxRetries, orderBy }: Group): number {
  if (kind !== 'retrying' && kind !== 'share') return Infinity
  return maxRetries ?? retries ?? (orderBy === 'key' ? Infinity : 3)
}

/** Returns the shortest and the longest wait for a retry. */
export function waitAfter (group: Group, failures: number): readonly [minMs: number, maxMs: number] {
  const { kind, backOff, isBackOffFixed, initialDelay = 2000 } = group
  const doubled = (firstMs: number, msMax: number): number => Math.min(firstMs * 2 ** (failures - 1), msMax)
  const hourMs = 3_600_000
  if (kind !== 'retrying' && kind !== 'share') return [0, Infinity]
  if (backOff !== undefined && isBackOffFixed === true) return [backOff, backOff]
  if (backOff !== undefined) return [doubled(backOff, hourMs), 1.25 * doubled(backOff, hourMs)]
  const ms = kind === 'share'
    ? doubled(1000, 30_000)
    : doubled(initialDelay, group.maxDelay ?? (initialDelay > 30_000 ? hourMs : 30_000))
  return [ms, ms]
}

/** Which messages of a partition a consumer handles one after the other. */
export function orderOf ({ kind, orderBy, mode, concurrency = 1 }: Group): 'partition' | 'key' | 'none' {
  if (kind === 'share') return orderBy ?? 'none'
  if (kind === 'retrying') return mode === 'wait' || concurrency === 1 ? 'partition' : 'key'
  return orderBy ?? 'partition'
}

export const names = (texts: readonly string[], name: string): boolean =>
  texts.some(text => new RegExp(`\\b${name}\\b`).test(text))
