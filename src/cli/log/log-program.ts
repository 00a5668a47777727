/** Defines the `ringmq log` commands, which work on a broker's files whether or not the broker is running. */
import type { Command } from 'commander'
import { examples } from '../help.ts'
import type { InspectFlags } from './log-command.ts'

export function addLogCommands (program: Command): void {
  const log = program.command('log').description('inspect the log files of a broker, or give them up')
  log.command('inspect <path>').description(
    "show the batches of a partition's folder or of one segment, and check them; changes nothing"
  )
    .option('--records', 'also show the records of each batch, one per line')
    .option('--json', 'one line of JSON for each batch')
    .addHelpText(
      'after',
      examples(
        'log inspect data/topics/00000000000000000000000000000001-0',
        'log inspect data/topics/00000000000000000000000000000001-0/00000000000000000000.log --records'
      ) +
        '\nThe folder of a partition is topics/TOPIC-ID-PARTITION in the data folder; ' +
        'topic list shows the id, which is written without dashes there.'
    )
    .action(async (path: string, flags: InspectFlags) =>
      await (await import('./log-command.ts')).inspectLog(path, flags)
    )
  log.command('give-up <folder>').description(
    "make the broker's next start set a partition's folder aside, and copy it from other replicas or begin it empty"
  )
    .addHelpText(
      'after',
      examples('log give-up data/topics/5f0c2a9e7b3d4c81a6e49d07c3b1f258-0') +
        '\nThe folder may be missing. Its files are kept, with the suffix .damaged. ' +
        'Without other replicas, new messages reuse its offsets.'
    )
    .action(async (folder: string) => await (await import('./give-up-command.ts')).giveUpLog(folder))
}
