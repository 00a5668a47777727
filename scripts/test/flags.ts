/** The command line of the test runner. */
import { relative } from 'node:path'
import { Command } from 'commander'
import type { Results } from './results.ts'
import { isTier, tiers } from './tiers.ts'

export interface Flags {
  /** The files that the command line names, relative to the project. */
  readonly named: readonly string[]
  readonly tier: string
  readonly shard: string
  readonly jobs?: number
  readonly again?: true
  readonly coverage?: true
  readonly saveCosts?: true
}

/** Ends the process with a message if the flags are wrong. */
export function readFlags (last: Results): Flags {
  const command = new Command('npm test --')
    .argument('[files...]', 'run these files instead of a tier, each in its own process')
    .option('--tier <names>', `one or more of ${tiers.join(',')} (default: fast)`)
    .option('--shard <i/n>', 'run one of n parts of the tiers')
    .option('--jobs <count>', 'how many processes run at the same time', Number)
    .option('--again', "leave out the files that have passed with the same inputs; takes the last run's tiers")
    .option('--coverage', 'measure which lines of src run')
    .option('--save-costs', 'rewrite the CPU times that order and shard the files')
    .parse()
  const flags = command.opts<Partial<Flags>>()
  const named = command.args.map(file => relative('', file).replaceAll('\\', '/'))
  const { tier = 'fast', shard = '1/1' } = { ...flags.again && flags.tier === undefined ? last : {}, ...flags }
  if (!tier.split(',').every(isTier)) command.error(`--tier takes one or more of ${tiers.join(',')}`)
  if (flags.jobs !== undefined && !(Number.isInteger(flags.jobs) && flags.jobs > 0)) {
    command.error('--jobs takes the number of processes that run at the same time')
  }
  if (flags.shard !== undefined && named.length > 0) command.error('--shard divides tiers, and takes no files')
  if (flags.again && flags.coverage) command.error('--coverage needs every file to run, so it does not take --again')
  return { ...flags, named, tier, shard }
}
