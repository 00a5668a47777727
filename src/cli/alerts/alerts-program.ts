/** Defines the `ringmq alerts` commands, with their flags and help. */
import type { Command } from 'commander'
import { addClientGroup } from '../client-command.ts'

export function addAlertsCommands (program: Command): void {
  const add = addClientGroup(program, 'alerts', 'list and silence alerts', () => import('./alerts-commands.ts'))

  add('list', 'list the firing alerts and the silences', ['list', 'list --past'], commands => commands.listAlerts)
    .option('--past', 'also list the resolved alerts')
  add('rules', 'list the rules with their thresholds', ['rules'], commands => commands.listRules)
  add(
    'silence [rule]',
    'keep the alerts of a rule, or all, from being sent to webhooks',
    ['silence BrokerDown --subject broker-2 --for 2h', "silence --for 30m --comment 'new disks'"],
    commands => commands.silence
  )
    .requiredOption('--for <duration>', 'how long the silence lasts')
    .option('--subject <name>', 'only the alerts of the broker, topic, group or tube with this whole name')
    .option('--comment <text>', 'the reason, for others to read')
  add('unsilence <id>', 'end a silence', ['unsilence 3f9c2a71b0de'], commands => commands.unsilence)
  add('test [webhook]', 'make each broker send a test alert to its webhooks', ['test'], commands => commands.test)
}
