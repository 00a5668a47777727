/** Assembles the command line from its commands. */
import type { Command } from 'commander'
import { brokerProgram } from './base-program.ts'
import { addAclCommands } from './acl/acl-program.ts'
import { addAlertsCommands } from './alerts/alerts-program.ts'
import { addClusterCommands } from './cluster/cluster-program.ts'
import { addBenchCommands } from './bench/bench-program.ts'
import { addConfigCommands } from './broker/config-program.ts'
import { addCompletionCommand } from './completion/completion-program.ts'
import { addDelayCommands } from './delay/delay-program.ts'
import { addDlqCommands } from './dlq/dlq-program.ts'
import { addGroupCommands } from './group/group-program.ts'
import { addHalfCommands } from './half/half-program.ts'
import { addJobsCommands } from './jobs/jobs-program.ts'
import { addLogCommands } from './log/log-program.ts'
import { addMessageCommands } from './messages/message-program.ts'
import { addOrderedCommands } from './ordered/ordered-program.ts'
import { addProfileCommands } from './profiles/profile-program.ts'
import { addQuotaCommands } from './quota/quota-program.ts'
import { noteRepeatedFlags } from './repeated-flags.ts'
import { addScheduleCommands } from './schedule/schedule-program.ts'
import { addSecurityCommands } from './security/security-program.ts'
import { addTopCommand } from './top/top-program.ts'
import { addTopicCommands } from './topic/topic-program.ts'
import { addTransactionCommands } from './transaction/transaction-program.ts'
import { addUserCommands } from './user/user-program.ts'

/** Builds the command tree without running anything. */
export function buildProgram (): Command {
  const program = brokerProgram()
  addTopicCommands(program)
  addMessageCommands(program)
  addClusterCommands(program)
  addGroupCommands(program)
  addDelayCommands(program)
  addHalfCommands(program)
  addOrderedCommands(program)
  addDlqCommands(program)
  addTransactionCommands(program)
  addJobsCommands(program)
  addScheduleCommands(program)
  addTopCommand(program)
  addAlertsCommands(program)
  addSecurityCommands(program)
  addUserCommands(program)
  addAclCommands(program)
  addQuotaCommands(program)
  addProfileCommands(program)
  addConfigCommands(program)
  addBenchCommands(program)
  addLogCommands(program)
  addCompletionCommand(program)
  for (const command of program.commands) {
    // A broker's flags are settings, which wrappers override on purpose.
    if (!['broker', 'config'].includes(command.name())) noteRepeatedFlags(command)
  }
  return program
}
