/** Defines the `ringmq log` commands, which read a broker's files whether or not the broker is running. */
import type { Command } from 'commander'
import { examples } from '../help.ts'
import type { InspectFlags } from './log-command.ts'

export function addLogCommands (program: Command): void {
  const log = program.command('log').description('inspect the log files of a broker')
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
}
