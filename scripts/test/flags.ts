/** The command line of the test runner. */
import { relative } from 'node:path'
import { Command } from 'commander'
import type { Results } from './results.ts'
import { gateTiers, isTier, tiers } from './tiers.ts'

export interface Flags {
  /** The files that the command line names, relative to the project. */
  readonly named: readonly string[]
  readonly tier: string
  readonly shard: string
  readonly short: boolean
  readonly jobs?: number
  readonly again?: true
  readonly skips?: boolean
  readonly sources?: true
  readonly coverage?: true
  readonly saveCosts?: true
}

/** Ends the process with a message if the flags are wrong. */
export function readFlags (last: Results): Flags {
  const command = new Command('npm test --')
    .argument('[files...]', 'run these files instead of a tier, each in its own process')
    .option('--tier <names>', `one or more of ${tiers.join(',')} (default: fast)`)
    .option(
      '--short',
      'of the expensive files, run only those that recent changes concern (default tiers: all but nightly)'
    )
    .option('--shard <i/n>', 'run one of n parts of the tiers')
    .option('--jobs <count>', 'how many processes run at the same time', Number)
    .option('--again', "leave out the files that have passed with the same inputs; takes the last run's tiers")
    .option('--no-skips', 'count a skipped test as failed, as CI does')
    .option('--sources', 'load the modules of src one by one, and not from a bundle')
    .option('--coverage', 'measure which lines of src run')
    .option('--save-costs', 'record the CPU times of the files that have passed')
    .parse()
  const flags = command.opts<Partial<Flags>>()
  const named = command.args.map(file => relative('', file).replaceAll('\\', '/'))
  const given = { ...flags.again && flags.tier === undefined && flags.short === undefined ? last : {}, ...flags }
  const { short = false, tier = short ? gateTiers.join() : 'fast', shard = '1/1' } = given
  if (!tier.split(',').every(isTier)) command.error(`--tier takes one or more of ${tiers.join(',')}`)
  if (flags.jobs !== undefined && !(Number.isInteger(flags.jobs) && flags.jobs > 0)) {
    command.error('--jobs takes the number of processes that run at the same time')
  }
  if (flags.shard !== undefined && named.length > 0) command.error('--shard divides tiers, and takes no files')
  if (flags.short && named.length > 0) command.error('--short chooses the files itself, and takes none')
  if (flags.again && flags.coverage) command.error('--coverage needs every file to run, so it does not take --again')
  return { ...flags, named, tier, shard, short }
}
