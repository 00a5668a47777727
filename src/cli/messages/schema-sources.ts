/** Finds the registry that a command uses, and turns the errors of schemas into its failures. */
import { CodecError, FirstMessageError } from '../../console/schemas/codec.ts'
import { RegistryError } from '../../console/schemas/registry-client.ts'
import { Registry } from '../../console/schemas/registry.ts'
import type { Session } from '../client-session.ts'
import { CliError, exitCode, usageError } from '../failure.ts'
import { chooseRegistry } from '../profiles/registry-access.ts'
import type { SchemaFlags } from './schema-flags.ts'

export const registryAdvice = 'use --schema-registry-url URL, or --schema FILE'

/** A command has one registry, so that it prints each note once, and remembers which instance responds. */
const opened = new WeakMap<Session, Registry | undefined>()

export function openRegistry (session: Session, flags: SchemaFlags): Registry | undefined {
  if (!opened.has(session)) {
    const access = chooseRegistry(flags.schemaRegistryUrl, session.registry, session.config.profile)
    opened.set(session, access && new Registry(access))
    session.ended.addEventListener('abort', () => opened.get(session)?.close())
  }
  return opened.get(session)
}

export function failureOf (error: unknown, what: string): unknown {
  if (error instanceof RegistryError) return new CliError(error.message, exitCode[error.problem])
  const advice = error instanceof FirstMessageError ? '; --message-type chooses the message of a value' : ''
  return error instanceof CodecError ? usageError(`${what}: ${error.message}${advice}`) : error
}
