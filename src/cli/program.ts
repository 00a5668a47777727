/** Assembles the command line from its commands. */
import type { Command } from 'commander'
import { brokerProgram } from './base-program.ts'
import { addAclCommands } from './acl/acl-program.ts'
import { addAlertsCommands } from './alerts/alerts-program.ts'
import { addArchiveCommands } from './archive/archive-program.ts'
import { addBackupCommands } from './backup/backup-program.ts'
import { addClusterCommands } from './cluster/cluster-program.ts'
import { addBenchCommands } from './bench/bench-program.ts'
import { addConfigCommands } from './broker/config-program.ts'
import { addCompletionCommand } from './completion/completion-program.ts'
import { addDelayCommands } from './delay/delay-program.ts'
import { addDlqCommands } from './dlq/dlq-program.ts'
import { usageError } from './failure.ts'
import { addGroupCommands } from './group/group-program.ts'
import { addHalfCommands } from './half/half-program.ts'
import { addJobsCommands } from './jobs/jobs-program.ts'
import { addLogCommands } from './log/log-program.ts'
import { addMessageCommands } from './messages/message-program.ts'
import { addOrderedCommands } from './ordered/ordered-program.ts'
import { addProfileCommands } from './profiles/profile-program.ts'
import { addQuotaCommands } from './quota/quota-program.ts'
import { addScheduleCommands } from './schedule/schedule-program.ts'
import { addSecurityCommands } from './security/security-program.ts'
import { addTopCommand } from './top/top-program.ts'
import { addTopicCommands } from './topic/topic-program.ts'
import { addTransactionCommands } from './transaction/transaction-program.ts'
import { addUserCommands } from './user/user-program.ts'
import { checkValuesOf } from './value-checks.ts'

const sections = {
  'Running brokers:': [
    addConfigCommands,
    addClusterCommands,
    addTopCommand,
    addAlertsCommands,
    addBackupCommands,
    addArchiveCommands
  ],
  'Topics and messages:': [addTopicCommands, addMessageCommands, addGroupCommands, addDelayCommands],
  'Jobs and schedules:': [addJobsCommands, addScheduleCommands],
  'Inspecting and repairing delivery:': [addDlqCommands, addTransactionCommands, addHalfCommands, addOrderedCommands],
  'Security:': [addSecurityCommands, addUserCommands, addAclCommands, addQuotaCommands, addProfileCommands],
  'Tools:': [addBenchCommands, addLogCommands, addCompletionCommand]
}

/** Builds the command tree without running anything. */
export function buildProgram (): Command {
  const program = brokerProgram()
  for (const [heading, adders] of Object.entries(sections)) {
    program.commandsGroup(heading)
    for (const add of adders) add(program)
  }
  program.helpCommand('help [command]', 'show the help of a command')
  for (const command of program.commands) {
    // The flags of these two are settings, which have their own checks, and which scripts repeat to override them.
    if (['broker', 'config'].includes(command.name())) continue
    refuseRepeatedFlags(command.hook('preAction', (_group, chosen) => checkValuesOf(chosen)))
  }
  return program
}

/**
 * Makes a command and its subcommands fail if a later flag would replace the value of an earlier one. The values may be
 * secret, so are not shown.
 */
function refuseRepeatedFlags (command: Command): void {
  for (const inner of command.commands) refuseRepeatedFlags(inner)
  // A switch and its --no- form share an attribute.
  for (const [attribute, options] of Map.groupBy(command.options, option => option.attributeName())) {
    const values = new Set<unknown>()
    for (const option of options) command.on(`option:${option.name()}`, value => values.add(value ?? !option.negate))
    command.hook('preAction', () => {
      // A repeatable flag merges its values, so its final value equals none of those that were typed.
      if (values.size < 2 || !values.has(command.getOptionValue(attribute))) return
      throw usageError(`${options.map(({ long }) => long).join(' or ')} takes one value, but has several; give it once`)
    })
  }
}
