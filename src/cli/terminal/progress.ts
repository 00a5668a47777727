/** A progress bar on stderr. */
import { printNote } from './output.ts'

const eraseLine = '\r\x1b[K'

export interface Progress {
  update(value: number, fields?: Readonly<Record<string, string>>): void
  stop(): void
}

/**
 * Starts a progress bar, or returns undefined if stderr is not a terminal.
 * @param format  a template with {bar}, {value}, {total}, {percentage} and {eta_formatted}
 * @param fields  the values of further placeholders in the template
 */
export async function showProgress (
  format: string,
  total: number,
  fields: Readonly<Record<string, string>> = {}
): Promise<Progress | undefined> {
  if (!process.stderr.isTTY) return undefined
  const { SingleBar } = await import('cli-progress')
  // With these options the bar changes no terminal setting, so nothing has to be restored if the process is killed. It
  // also installs no signal handlers, because the command has its own.
  const bar = new SingleBar({ format, stream: process.stderr, linewrap: true, gracefulExit: false })
  bar.start(total, 0, fields)
  return bar
}

/** Prints a warning in place of the progress bar, if there is one. */
export function warnOverProgress (text: string): void {
  if (process.stderr.isTTY) process.stderr.write(eraseLine)
  printNote(`ringmq: ${text}`)
}
