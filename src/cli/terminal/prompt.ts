/** Prompts for an answer or a secret at the terminal. */
import { createInterface } from 'node:readline'
import { printable } from '../../base/text/printable.ts'
import { CliError } from '../failure.ts'

export const canPrompt = (): boolean => process.stdin.isTTY === true

/** @throws CliError  the user pressed Ctrl-C or Ctrl-D */
export async function prompt (text: string, isHidden = false): Promise<string> {
  // As a terminal, readline turns off the echo, and has no output to echo to.
  const lines = createInterface({ input: process.stdin, terminal: isHidden, historySize: 0 })
  process.stderr.write(printable(text))
  try {
    return await new Promise((resolve, reject) => {
      lines.once('line', resolve).once('close', () => reject(new CliError('stopped', 130)))
    })
  } finally {
    lines.close()
    if (isHidden) process.stderr.write('\n')
  }
}

export const promptHidden = (text: string): Promise<string> => prompt(text, true)
