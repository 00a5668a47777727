/** Makes log lines readable on a terminal. */
import { printable } from '../text/printable.ts'

const ownFields = new Set(['level', 'time', 'node', 'msg', 'error'])

/**
 * Formats a JSON log line as text: time of day, node, level, message and fields, followed by the stack of an error.
 * User input cannot forge lines or fields, because unprintable characters are escaped and values with spaces are
 * quoted.
 *
 * @example
 * logText('{"level":"info","time":"2026-11-21T08:38:03.526Z","node":"b1","topic":"orders","msg":"topic created"}')
 * // '08:38:03.526 b1 info  topic created  topic=orders'
 */
export function logText (json: string): string {
  const line = JSON.parse(json) as Record<string, unknown>
  const { level, time, node, msg, error } = line
  const fields = Object.entries(line).filter(([name]) => !ownFields.has(name)).map(([name, value]) =>
    `${name}=${valueText(value)}`
  )
  const { message, stack } = error as { message?: string, stack?: string } ?? {}
  if (error !== undefined && stack === undefined) fields.push(`error=${valueText(message ?? error)}`)
  const head = [String(time).slice(11, 23), node, String(level).padEnd(5), msg].filter(part => part !== undefined).map(
    part => printable(String(part))
  ).join(' ')
  const below = stack?.split('\n').map(frame => `\n    ${printable(frame)}`).join('') ?? ''
  return `${head}${fields.length > 0 ? `  ${fields.join(' ')}` : ''}${below}\n`
}

function valueText (value: unknown): string {
  const text = typeof value === 'string' && /^[^\s"]+$/.test(value) ? value : JSON.stringify(value)
  return printable(text)
}
