/**
 * Writes the tables of docs/reference/compatibility.md, between their marks, from what `npm run record clients`
 * has seen.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import { type Recorded, readRecorded } from '../test/system/kafka-clients/compatibility/recorded.ts'
import { markdownTable, type Tables, withTables } from './marked-tables.ts'

export const page = 'docs/reference/compatibility.md'

const recorded = Object.values(readRecorded())
const ofKafka = recorded.filter(({ requests }) => requests !== null)
const ofJobs = recorded.filter(({ requests }) => requests === null)

/** What users do with a client, and the checks that show it. */
const abilities: Readonly<Record<string, RegExp>> = {
  'produce, consume': /^(quick|values)$/,
  'all codecs': /^codecs$/,
  'idempotent producer': /^idempotent$/,
  'consumer groups': /^(group|cooperative)$/,
  transactions: /^transactions,/,
  'topics, admin': /^(topics|discovery)$/
}

function clientTable (): string {
  const rows = ofKafka.map((
    { title, language, version, checks }
  ) => [title, language, version, ...Object.values(abilities).map(pattern => result(checks, pattern))])
  return markdownTable(['client', 'language', 'version', ...Object.keys(abilities)], rows)
}

/** Nothing if there was no check. */
function result (checks: Recorded['checks'], pattern = /^/): string {
  const chosen = Object.entries(checks).filter(([name]) => pattern.test(name))
  const failed = chosen.filter(([, isPassed]) => !isPassed).map(([name]) => name)
  return chosen.length === 0 ? '' : failed.length === 0 ? 'works' : `**fails**: ${failed.join('; ')}`
}

function jobTable (): string {
  const rows = ofJobs.map(({ title, language, version, checks }) => [title, language, version, result(checks)])
  return markdownTable(['client', 'language', 'version', 'result'], rows)
}

const tables: Tables = { clients: clientTable, 'clients of beanstalkd': jobTable }

/** Returns the page's text with the present tables in it. */
export const pageWithRecorded = (text: string): string => withTables(page, 'npm run docs compatibility', tables, text)

if (import.meta.url === pathToFileURL(process.argv[1] ?? '').href) {
  writeFileSync(page, pageWithRecorded(readFileSync(page, 'utf8')))
  console.log(`${page} holds ${recorded.length} clients`)
}
