/** Asks before a topic gets a shorter retention or another cleanup policy, which delete messages too. */
import { ignoreDenial } from '../../client/errors/broker-error.ts'
import type { ClientFlags, Session } from '../client-session.ts'
import { confirm, mustConfirm } from '../terminal/confirm.ts'

const retentionLimits = ['retention.ms', 'retention.bytes']

/** @param changes  the new values by name, where null restores the default */
export async function confirmSettings (
  session: Session,
  flags: ClientFlags,
  changes: Readonly<Record<string, string | null>>
): Promise<void> {
  const names = [...retentionLimits, 'cleanup.policy'].filter(name => name in changes)
  if (names.length === 0 || !mustConfirm(flags)) return
  const { topic } = session.config
  const present = await session.cluster.effectiveSettings(topic, names).catch(ignoreDenial)
  const limitOf = (value: string | null | undefined): number => value === '-1' ? Infinity : Number(value ?? NaN)
  const risky = names.filter(name =>
    changes[name] !== present?.get(name) && !(limitOf(changes[name]) >= limitOf(present?.get(name)))
  )
  if (risky.length === 0) return
  const values = risky.map(name => `${name}=${changes[name] ?? 'its default'}`).join(' and ')
  await confirm(
    session,
    flags,
    `delete the messages that topic ${topic} does not keep with ${values}, read or not. They go only with their ` +
      'whole file, once its last write is older than retention.ms or newer files hold retention.bytes. To free the ' +
      'space at once, delete all of them with topic delete-records --before latest'
  )
}
