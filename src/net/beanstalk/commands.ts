/**
 * The commands of beanstalkd. A line matches the first command whose text is a prefix of the line, so `reserved` is a
 * malformed `reserve`, and `deletes 1` is unknown.
 */
import { jobCommands, type JobCommand } from '../../base/metrics/metrics.ts'
import type { Line } from './line.ts'

export interface Command {
  readonly name: JobCommand | 'quit'
  readonly text: Uint8Array
  /** The command's index in the `jobCommands` metric. */
  readonly index: number
}

const texts: ReadonlyArray<readonly [text: string, name: Command['name']]> = [
  ['put ', 'put'],
  ['peek ', 'peek'],
  ['peek-ready', 'peek-ready'],
  ['peek-delayed', 'peek-delayed'],
  ['peek-buried', 'peek-buried'],
  ['reserve-with-timeout ', 'reserve-with-timeout'],
  ['reserve-job ', 'reserve-job'],
  ['reserve', 'reserve'],
  ['delete ', 'delete'],
  ['release ', 'release'],
  ['bury ', 'bury'],
  ['kick ', 'kick'],
  ['kick-job ', 'kick-job'],
  ['touch ', 'touch'],
  ['stats-job ', 'stats-job'],
  ['stats-tube ', 'stats-tube'],
  ['stats', 'stats'],
  ['use ', 'use'],
  ['watch ', 'watch'],
  ['ignore ', 'ignore'],
  ['list-tubes-watched', 'list-tubes-watched'],
  ['list-tube-used', 'list-tube-used'],
  ['list-tubes', 'list-tubes'],
  ['quit', 'quit'],
  ['pause-tube', 'pause-tube']
]

/** The commands indexed by their first byte, in the order of `texts`. */
const commands: readonly Command[][] = Array.from({ length: 256 }, () => [])
for (const [text, name] of texts) {
  commands[text.charCodeAt(0)]!.push({ name, text: Buffer.from(text), index: jobCommands.indexOf(name as JobCommand) })
}

/** Returns the command of a line and advances the line past the command's text, or undefined if none matches. */
export function readCommand (line: Line): Command | undefined {
  const candidates = commands[line.next]!
  for (let i = 0; i < candidates.length; i++) if (line.take(candidates[i]!.text)) return candidates[i]
  return undefined
}
