/**
 * The log level as Kafka's resource type BROKER_LOGGER. A broker has only the logger `root`. As in Kafka, a change is
 * not stored, so a restart returns to the configured level.
 */
import type { ConfigChange } from '../../../../actors/controller/messages.ts'
import { ErrorCode } from '../../../../protocol/domain/error-code.ts'
import type { LogLevel } from '../../../../base/logging/shared-level.ts'
import type { RequestOptions } from '../../request-context.ts'
import { done, type Outcome, rejection } from './config-resources.ts'

export const rootLogger = 'root'
const levels = ['TRACE', 'DEBUG', 'INFO', 'WARN', 'ERROR', 'FATAL']

/** Returns the name and the level of each logger, in Kafka's spelling. */
export function loggers ({ logLevel }: RequestOptions): Array<{ readonly name: string, readonly value: string }> {
  const level = logLevel?.get()
  return level === undefined ? [] : [{ name: rootLogger, value: level === 'silent' ? 'OFF' : level.toUpperCase() }]
}

/** Applies the changes, all or none. */
export function alterLoggers (
  changes: readonly ConfigChange[],
  validateOnly: boolean,
  { logLevel }: RequestOptions
): Outcome {
  const problem = changes.map(changeProblem).find(outcome => outcome !== undefined)
  if (problem !== undefined) return problem
  if (!validateOnly) { for (const { value } of changes) logLevel?.set(value!.toLowerCase() as LogLevel) }
  return done
}

function changeProblem ({ name, operation, value }: ConfigChange): Outcome | undefined {
  if (name !== rootLogger) {
    return rejection(`there is no logger ${name}: the only one is ${rootLogger}`, ErrorCode.INVALID_CONFIG)
  }
  if (operation !== 'set') return rejection(`the level of the logger ${rootLogger} can only be set`)
  return levels.includes(value!)
    ? undefined
    : rejection(`${value} is not a log level; allowed: ${levels.join(', ')}`, ErrorCode.INVALID_CONFIG)
}
