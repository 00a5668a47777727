/** Formats the examples at the end of a command's help. They can be copied verbatim, and a test runs each of them. */
import { programName } from './command-line.ts'

/** @param lines  command lines without the program's name */
export function examples (...lines: readonly string[]): string {
  return `\nExample${lines.length === 1 ? '' : 's'}:\n${lines.map(line => `  ${programName} ${line}`).join('\n')}`
}
