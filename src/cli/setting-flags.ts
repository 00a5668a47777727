/** The flag `--set NAME=VALUE` of the commands for topics, groups and defaults. */
import { suggestion } from '../base/text/nearest.ts'
import { BrokerError } from '../client/errors/broker-error.ts'
import { withoutUnit } from '../config/topic-config.ts'
import { ErrorCode } from '../protocol/domain/error-code.ts'
import { isUnknownSetting } from '../protocol/domain/refusal-texts.ts'
import type { ClientFlags } from './client-session.ts'
import { usageError } from './failure.ts'

export interface Setting {
  readonly name: string
  readonly value: string
}

interface Change {
  readonly name: string
  /** Null restores the default. */
  readonly value: string | null
}

const plainValue = (name: string, text: string): string =>
  withoutUnit(name, text, problem => {
    throw usageError(problem)
  })

export function settingsOf ({ set = [] }: Pick<ClientFlags, 'set'>, read = plainValue): Setting[] {
  const names = new Set<string>()
  return [...new Set(set)].map(word => {
    const [name = '', ...value] = word.split('=')
    // A script may have lost the value, and the default of a setting such as retention.ms can delete messages.
    if (value.length === 0) throw usageError(`--set ${word} has no value; write NAME=VALUE, or NAME= for the default`)
    if (names.has(name)) throw usageError(`--set ${name} takes one value, but has several; give it once`)
    names.add(name)
    return { name, value: read(name, value.join('=')) }
  })
}

export function changesOf (flags: Pick<ClientFlags, 'set'>, read = plainValue): Change[] {
  const changes = settingsOf(flags, read).map(({ name, value }) => ({ name, value: value === '' ? null : value }))
  if (changes.length > 0) return changes
  throw usageError('no setting named; use --set NAME=VALUE, and repeat it for more')
}

export const byName = (changes: readonly Change[]): Record<string, string | null> =>
  Object.fromEntries(changes.map(({ name, value }) => [name, value]))

export const changesAsText = (changes: readonly Change[]): string =>
  changes.map(({ name, value }) => `${name} ${value === null ? 'has its default again' : `= ${value}`}`).join(', ')

/** Runs the change. If the broker does not know a setting, the error also suggests the most similar one. */
export async function suggesting (
  settings: readonly Change[],
  knownNames: readonly string[],
  change: () => Promise<void>
): Promise<void> {
  try {
    await change()
  } catch (error) {
    if (!(error instanceof BrokerError) || error.code !== 'INVALID_CONFIG') throw error
    const { message } = error
    const unknown = settings.find(({ name }) => isUnknownSetting(message, name))
    if (unknown === undefined) throw error
    throw new BrokerError(ErrorCode.INVALID_CONFIG, message + suggestion(unknown.name, knownNames))
  }
}
