/** Parses and validates the arguments of the `jobs` commands before any request is sent. */
import type { ClientFlags } from '../client-session.ts'
import { CliError, exitCode } from '../failure.ts'
import { parseSpan, reject } from '../terminal/times.ts'

export interface JobsFlags extends ClientFlags {
  readonly whole?: boolean
  readonly priority?: string
  readonly delay?: string
  readonly ttr?: string
  readonly ownId?: string
  readonly waitTimeout?: string
  readonly then?: string
  readonly state?: string
  readonly id?: boolean
  readonly token?: string
}

const tubeBytesMax = 200
const ownIdBytesMax = 255
const priorityMax = 2 ** 32 - 1
/** A duration above ten years is assumed to be a mistake. */
const spanMaxMs = 3650 * 86_400_000

export function checkTubes (names: readonly string[]): void {
  const wrong = names.find(name => !hasBytes(name, tubeBytesMax))
  if (wrong !== undefined) {
    throw new CliError(
      `${JSON.stringify(wrong)} is not a valid tube name; allowed: 1 to ${tubeBytesMax} bytes`,
      exitCode.usage
    )
  }
}

export function checkOwnId (text: string): string {
  return hasBytes(text, ownIdBytesMax) ? text : reject('--own-id', text, `a text of 1 to ${ownIdBytesMax} bytes`)
}

const hasBytes = (text: string, bytesMax: number): boolean => text !== '' && Buffer.byteLength(text) <= bytesMax

export function parsePriority (text: string): number {
  return /^\d{1,10}$/.test(text) && Number(text) <= priorityMax
    ? Number(text)
    : reject('--priority', text, `a whole number from 0 to ${priorityMax}`)
}

/** Parses a duration of up to ten years into milliseconds. */
export function parseJobSpan (flag: string, text: string, minMs = 0): number {
  const ms = parseSpan(flag, text)
  return ms >= minMs && ms <= spanMaxMs
    ? ms
    : reject(flag, text, `a duration from ${minMs === 0 ? '0' : `${minMs}ms`} to 3650d`)
}

export const isJobId = (text: string): boolean => /^[1-9]\d{0,14}$/.test(text)

export function parseJobIds (words: readonly string[]): number[] {
  const wrong = words.find(word => !isJobId(word))
  if (wrong !== undefined) throw new CliError(`${JSON.stringify(wrong)} is not a job id like 17`, exitCode.usage)
  return [...new Set(words.map(Number))]
}

/** Parses --token. Without the flag it returns 0, which means no reservation. */
export function parseToken (text: string | undefined): number {
  if (text === undefined) return 0
  const token = Number(text)
  return /^\d{1,16}$/.test(text) && token > 0 && Number.isSafeInteger(token)
    ? token
    : reject('--token', text, 'the number that `jobs reserve --then keep` printed')
}
