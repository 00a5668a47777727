/** The real tree of commands, against which the tables in this folder prove that they are complete. */
import type { Command } from 'commander'
import { buildProgram } from '../../../src/cli/program.ts'

const leavesOf = (command: Command, path: readonly string[]): Array<[string, Command]> =>
  command.commands.length === 0
    ? [[path.join(' '), command]]
    : command.commands.flatMap(inner => leavesOf(inner, [...path, inner.name()]))

/** Each command by its words, such as `topic delete`. */
export const commands: ReadonlyMap<string, Command> = new Map(leavesOf(buildProgram(), []))

/** Returns the words of the command with which a line begins. */
export const commandOf = (line: string): string => [...commands.keys()].find(name => `${line} `.startsWith(`${name} `))!

/** Splits a list of commands with commas between them. */
export const listed = (text: string): string[] => text.trim().split(/,\s+/)

/** Splits a line as a shell does, with single quotes only. */
export const wordsOf = (line: string): string[] =>
  Array.from(line.matchAll(/'([^']*)'|(\S+)/g), match => match[1] ?? match[2]!)
