/** Formats dead letters for the `dlq` commands. */
import type { DeadLetter } from '../../client/retries/failed-message.ts'
import { bytesAsJson } from '../terminal/output.ts'
import { Table, tableText } from '../terminal/table.ts'
import { spanAsText } from '../terminal/times.ts'

export interface LetterCount {
  readonly topic: string
  readonly group: string
  /** The name of the dead-letter topic. */
  readonly deadLetters: string
  readonly count: number
  readonly lastFailure: Date | null
}

const unknown = '-'
const errorChars = 60

const ago = (date: Date | null, nowMs: number): string =>
  date === null ? unknown : `${spanAsText(Math.max(0, nowMs - date.getTime()))} ago`
const shortened = (text: string): string => text.length <= errorChars ? text : `${text.slice(0, errorChars - 1)}…`

export function countsAsText (counts: readonly LetterCount[], nowMs: number): string {
  const table = new Table(['topic', 'group', 'dead letters', 'last failure', 'kept in'])
  for (const { topic, group, count, lastFailure, deadLetters } of counts) {
    table.push([topic, group, count, ago(lastFailure, nowMs), deadLetters])
  }
  return table.toString()
}

export function lettersAsText (letters: readonly DeadLetter[], nowMs: number): string {
  return tableText(letters, {
    id: letter => letter.id,
    key: letter => letter.key === null ? unknown : shortened(String(letter.key)),
    attempts: letter => letter.attempts,
    'last failure': letter => ago(letter.lastFailure, nowMs),
    error: letter => shortened(letter.error ?? unknown)
  })
}

/** Returns the lines that describe one dead letter in full. */
export function letterAsText (
  { id, topic, partition, offset, timestamp, key, value, headers, attempts, error, firstFailure, lastFailure }:
    DeadLetter
): string[] {
  return [
    `${id}  from ${topic}, partition ${partition}, offset ${offset}, sent at ${
      new Date(timestamp).toJSON() ?? timestamp
    }`,
    `  failed ${attempts === 1 ? 'once' : `${attempts} times`}${
      lastFailure === null
        ? ''
        : `, from ${(firstFailure ?? lastFailure).toISOString()} to ${lastFailure.toISOString()}`
    }`,
    ...error === null ? [] : [`  error: ${error}`],
    ...key === null ? [] : [`  key: ${String(key)}`],
    ...Object.entries(headers).map(([name, header]) => `  header ${name}: ${String(header)}`),
    `  value: ${String(value)}`
  ]
}

export function letterAsJson ({ key, value, headers, ...rest }: DeadLetter): object {
  return {
    ...rest,
    ...bytesAsJson('key', key),
    ...bytesAsJson('value', value),
    headers: Object.entries(headers).map(([name, header]) => ({ name, ...bytesAsJson('value', header) }))
  }
}
