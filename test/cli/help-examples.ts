/** The examples that `--help` shows. */
import type { Command } from 'commander'
import t from 'tap'
import { buildProgram } from '../../src/cli/program.ts'
import { programName } from '../../src/cli/command-line.ts'

/** The examples of a command and of all within it. */
function examplesOf (command: Command): string[] {
  let help = ''
  command.configureOutput({
    writeOut: text => {
      help += text
    }
  }).outputHelp()
  const start = `  ${programName} `
  const lines = help.slice(help.search(/^Examples?:$/m)).split('\n').slice(1)
  const end = lines.findIndex(line => !line.startsWith(start))
  const own = lines.slice(0, end < 0 ? lines.length : end).map(line => line.slice(start.length))
  if (command.commands.length === 0) t.ok(own.length > 0, `${command.name()} has an example`)
  return [...own, ...command.commands.flatMap(examplesOf)]
}

/** Those that begin with certain commands: `cluster `. */
export const examples = (start: RegExp): string[] =>
  [...new Set(examplesOf(buildProgram()))].filter(line => start.test(line))
