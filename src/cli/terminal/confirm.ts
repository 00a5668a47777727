/** On a terminal, a command that may destroy unread data asks first. Without a terminal, as in cron, it just runs. */
import { printable } from '../../base/text/printable.ts'
import type { ClientFlags, Session } from '../client-session.ts'
import { CliError } from '../failure.ts'
import { canPrompt, prompt } from './prompt.ts'

export const yesOption = ['--yes', 'do not ask for confirmation on a terminal'] as const

/** With stderr redirected, nobody would see the question. */
export const mustConfirm = ({ yes }: Pick<ClientFlags, 'yes'>): boolean =>
  yes !== true && canPrompt() && process.stderr.isTTY

/**
 * Names the brokers too, because the right command for the wrong cluster is a common mistake.
 * @param effect  continues the words "this will"
 * @throws CliError  the user has not agreed
 */
export async function confirm ({ config }: Session, flags: Pick<ClientFlags, 'yes'>, effect: string): Promise<void> {
  if (!mustConfirm(flags)) return
  console.error(printable(`On ${config.brokerAddrs.join(', ')}, this will ${effect}.`))
  if (/^\s*y(es)?\s*$/i.test(await prompt('Continue? [y/N] '))) return
  throw new CliError('nothing was changed; answer y, or add --yes')
}
