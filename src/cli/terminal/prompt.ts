/** Prompts for a secret at the terminal, without showing what is typed. */
import { createInterface } from 'node:readline'
import { printable } from '../../base/text/printable.ts'
import { CliError } from '../failure.ts'

export const canPrompt = (): boolean => process.stdin.isTTY === true

/** @throws CliError  the user pressed Ctrl-C or Ctrl-D */
export async function promptHidden (prompt: string): Promise<string> {
  // The input stays hidden: raw mode turns off the terminal's echo, and readline has no output to echo to.
  const lines = createInterface({ input: process.stdin, terminal: true, historySize: 0 })
  process.stderr.write(printable(prompt))
  try {
    return await new Promise((resolve, reject) => {
      lines.once('line', resolve).once('close', () => reject(new CliError('stopped', 130)))
    })
  } finally {
    lines.close()
    process.stderr.write('\n')
  }
}
