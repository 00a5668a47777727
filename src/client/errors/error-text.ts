/** Describes a handler's error in one short text. It includes the causes, since `fetch failed` alone is useless. */
import { inspect } from 'node:util'
import { cutText } from '../../base/text/cut.ts'
import { withoutSecrets } from '../../base/text/secrets.ts'
import { isError } from '../../base/host/realms.ts'

const errorsMax = 8
/** Each error's text is cut to this length before it is searched for secrets. The final text is far shorter. */
const searchedLengthMax = 8192

/** Returns at most `bytesMax` bytes. A long message is cut so that its causes still fit. It never throws. */
export function errorText (error: unknown, bytesMax: number): string {
  const parts = chainOf(error).map((link, i) =>
    (i === 0 ? '' : '; caused by ') + withoutSecrets(textOf(link, i > 0).slice(0, searchedLengthMax))
  )
  return joinedWithin(parts, bytesMax)
}

/** Returns the stack traces of an error and its causes in at most `bytesMax` bytes, or '' if it has none. */
export function errorStack (error: unknown, bytesMax: number): string {
  if (framesOf(error) === '') return ''
  // Limit each message to a quarter of the space, so that a long message leaves room for the stack frames.
  const parts = chainOf(error).map((link, i) =>
    (i === 0 ? '' : '\ncaused by ') +
    cutText(withoutSecrets(textOf(link, i > 0).slice(0, searchedLengthMax)), bytesMax / 4) + framesOf(link)
  )
  return joinedWithin(parts, bytesMax)
}

/** In an outage, thousands of jobs fail at the same place, and the search for secrets is the dearest step. */
let last = { frames: '', masked: '' }

function framesOf (error: unknown): string {
  try {
    const { stack } = error as { stack: string }
    const start = stack.indexOf('\n    at ')
    const frames = start < 0 ? '' : stack.slice(start, start + searchedLengthMax)
    if (frames !== last.frames) last = { frames, masked: withoutSecrets(frames) }
    return last.masked
  } catch {
    return ''
  }
}

function joinedWithin (parts: string[], bytesMax: number): string {
  // Each part gets an equal share of the bytes left. Short parts go first, so longer ones get what they do not use.
  const byLength = [...parts.keys()].sort((a, b) => parts[a]!.length - parts[b]!.length)
  let leftBytes = bytesMax
  for (const [rank, i] of byLength.entries()) {
    parts[i] = cutText(parts[i]!, Math.floor(leftBytes / (parts.length - rank)))
    leftBytes -= Buffer.byteLength(parts[i])
  }
  return parts.join('')
}

/** Lists the error, its causes and the members of any `AggregateError`. The Set guards against cyclic causes. */
function chainOf (error: unknown): unknown[] {
  const chain = new Set([error])
  for (const link of chain) {
    if (!isError(link)) continue
    const members = isAggregate(link) && Array.isArray(link.errors) ? link.errors : []
    for (const next of [link.cause, ...members]) if (next !== undefined && chain.size < errorsMax) chain.add(next)
  }
  return [...chain]
}

const isAggregate = (error: Error): error is AggregateError =>
  error.name === 'AggregateError' || Object.getPrototypeOf(error.constructor).name === 'AggregateError'

function textOf (error: unknown, showsCode: boolean): string {
  try {
    if (!isError(error)) return typeof error === 'string' ? error : inspect(error, { depth: 1 })
    const text = String(error)
    const { code } = error as { code?: unknown }
    return (showsCode || error.message === '') && typeof code === 'string' && !text.includes(code)
      ? `${text} (${code})`
      : text
  } catch {
    return 'an error that cannot be shown'
  }
}
