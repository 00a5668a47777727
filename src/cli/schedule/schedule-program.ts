/** Defines the `ringmq schedule` commands, with their flags and help. */
import type { Command } from 'commander'
import { addClientGroup } from '../client-command.ts'
import { collect } from '../command.ts'
import { addOptionFlags } from '../jobs/option-flags.ts'

const namedCommands = [
  ['show', 'show a schedule with its message or job, its last run and its next runs'],
  ['pause', 'stop the runs of a schedule until it is resumed, even if it is set again'],
  ['resume', 'let a paused schedule go on with its next run'],
  ['trigger', 'run a schedule now, even if it is paused; prints the id of the job or the offset of the message'],
  ['delete', 'delete a schedule; its earlier runs stay']
] as const

export function addScheduleCommands (program: Command): void {
  const add = addClientGroup(
    program,
    'schedule',
    'send a message or put a job at regular times',
    () => import('./schedule-commands.ts')
  )

  const set = add('set <name>', 'create or replace a schedule; prints its next runs', [
    "set report --topic reports --cron '0 9 * * MON-FRI' --time-zone Europe/Berlin --message go",
    `set sweep --tube cleanup --every 5m --message '{"days":30}'`
  ], commands => commands.setSchedule)
    .option('--topic <name>', 'send a message to this topic at each run')
    .option('--tube <name>', 'put a job into this tube at each run')
    .option('--message <text>', 'text of the message or job (default: empty)')
    .option('--cron <expression>', 'minute, hour, day, month and weekday, in quotes; or seconds first; or @daily')
    .option('--time-zone <name>', 'time zone of --cron, such as Europe/Berlin (default: UTC)')
    .option('--every <duration>', 'interval such as 5m; it runs at its multiples since 1970')
    .option('--every-offset <duration>', 'shifts the runs of --every: 10m with 1h runs at ten past each hour')
    .option('--window <duration>', 'after an outage, make up for each run that is less late than this (default: 1m)')
    .option('--missed <policy>', 'older missed runs merge into one (once) or are dropped (skip) (default: once)')
    .option('--key <text>', 'key of the message, or fairness key of the job')
    .option('--partition <index>', 'for a topic: partition of the schedule and its messages (default: that of the key)')
    .option('--header <name=value>', 'for a topic: a header; repeat it for more', collect)
    .option('--overlap <policy>', 'for a tube: while the last run is unfinished, wait, skip or allow (default: wait)')
    .option('--priority <n>', 'for a tube: the job with the smallest number goes first (default: 1024)')
    .option('--ttr <duration>', 'for a tube: how long a worker may hold the job (default: 60s)')
  addOptionFlags(set, ({ schedule }) => schedule && `for a tube: ${schedule}`)
    .option('--flow <file>', 'put the flow in this JSON file at each run, as jobs put-flow would; - reads stdin')
    .addHelpText(
      'after',
      '\nSetting the same timing again loses and repeats no run. ' +
        'A name belongs to its tube, so the same name with another --tube is a second schedule.'
    )
  add(
    'list',
    'list schedules with their next and last runs',
    ['list', 'list --topic reports', 'list --tube cleanup --json'],
    commands => commands.listSchedules
  )
    .option('--topic <name>', 'only the schedules of this topic')
    .option('--tube <name>', 'only the schedules of this tube')
    .addHelpText('after', "\nTimes are in each schedule's time zone. Dropped runs were missed, or overlapped another.")
  for (const [verb, description] of namedCommands) {
    const examples = [`${verb} report --topic reports`, `${verb} sweep --tube cleanup`]
    add(`${verb} <name>`, description, examples, commands => commands[`${verb}Schedule`])
      .option('--topic <name>', 'its topic')
      .option('--tube <name>', 'its tube')
      .option('--partition <index>', 'only in this partition of the topic')
  }
}
