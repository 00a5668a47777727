/** Turns the trials of programs.ts into the runs that a release needs. */
import { type Program, trials } from '../programs.ts'
import type { Need } from './needs.ts'

export interface Run {
  /** The trial's name and the flags that tell its runs apart. */
  readonly title: string
  /** The arguments for Node.js. */
  readonly args: readonly string[]
  readonly needs: readonly Need[]
  readonly msMax: number
}

/** Only a trial that hangs should meet these limits. They include its downloads. */
const minutesMax = { short: 30, full: 180 }

const flagsOf = ({ release = [''] }: Program): readonly string[] => release

export const releaseTrials = Object.keys(trials).filter(name => flagsOf(trials[name]!).length > 0)

export function runsOf (name: string, size: 'short' | 'full'): Run[] {
  const trial = trials[name]!
  return flagsOf(trial).map(flags => ({
    title: flagsOf(trial).length === 1 ? name : `${name} ${flags}`.trim(),
    args: [trial.command, flags, size === 'short' ? trial.short : ''].join(' ').trim().split(/ +/),
    needs: trial.needs ?? [],
    msMax: 60_000 * minutesMax[size]
  }))
}
