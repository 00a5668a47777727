/** Turns the trials of programs.ts, and the files of the nightly tier, into the runs that a release needs. */
import { type Program, trials } from '../programs.ts'
import { testFiles, tierOf } from '../test/tiers.ts'
import type { Need } from './needs.ts'

export interface Run {
  /** A test file, or a trial's name and the flags that tell its runs apart. */
  readonly title: string
  /** The arguments for Node.js. */
  readonly args: readonly string[]
  readonly needs: readonly Need[]
  readonly msMax: number
  /** Nothing runs beside a trial, because many of them measure delays. */
  readonly isAlone: boolean
}

/** Only a trial that hangs should meet these limits. They include its downloads. */
const minutesMax = { short: 30, full: 180 }

const flagsOf = ({ release = [''] }: Program): readonly string[] => release

export const releaseTrials = Object.keys(trials).filter(name => flagsOf(trials[name]!).length > 0)

/** @param name  a trial, a file of the nightly tier, or `trials` or `nightly` for all of them */
export function runsOf (name: string, size: 'short' | 'full'): Run[] {
  if (name === 'trials') return releaseTrials.flatMap(name => runsOf(name, size))
  if (releaseTrials.includes(name)) return runsOfTrial(name, size)
  const files = testFiles().filter(file => tierOf(file) === 'nightly' && (name === 'nightly' || name === file))
  if (files.length === 0) {
    throw new Error(`"${name}" is no file of the nightly tier, and none of these trials: ${releaseTrials.join(', ')}`)
  }
  const msMax = 60_000 * minutesMax.short
  // A file that has skipped its subject must not be kept as passed.
  return files.map(file => ({
    title: file,
    args: ['scripts/test.ts', '--no-skips', file],
    needs: [],
    msMax,
    isAlone: false
  }))
}

function runsOfTrial (name: string, size: 'short' | 'full'): Run[] {
  const trial = trials[name]!
  const isShort = size === 'short'
  return flagsOf(trial).map(flags => ({
    title: [name, flagsOf(trial).length === 1 ? '' : flags, isShort ? '(short)' : ''].filter(Boolean).join(' '),
    args: [trial.command, flags, isShort ? trial.short : ''].join(' ').trim().split(/ +/),
    needs: trial.needs ?? [],
    msMax: 60_000 * minutesMax[size],
    isAlone: true
  }))
}
