/** Fails when a page or a table in the documentation is not what the code gives now. */
import { existsSync, globSync, readFileSync } from 'node:fs'
import { page as compatibilityPage, pageWithRecorded } from './compatibility-table.ts'
import { pageWithTable } from './configuration-table.ts'
import { page as httpApiPage, pageWithRoutes } from './http-api-table.ts'
import { monitoringFiles } from './monitoring/files.ts'
import { page as protocolPage, pageWithTables } from './protocol-table.ts'
import { folder, referencePages } from './reference/pages.ts'
import { command as tablesCommand, tablesByPage, withSourceTables } from './source-tables/pages.ts'

const reference = referencePages()
const pages: ReadonlyArray<readonly [page: string, current: (text: string) => string, command: string]> = [
  ['docs/reference/configuration.md', pageWithTable, 'npm run docs configuration'],
  [protocolPage, pageWithTables, 'npm run docs protocol'],
  [httpApiPage, pageWithRoutes, 'npm run docs http-api'],
  [compatibilityPage, pageWithRecorded, 'npm run docs compatibility'],
  ...Object.keys(tablesByPage).map(page =>
    [page, (text: string) => withSourceTables(page, text), tablesCommand] as const
  ),
  ...[...monitoringFiles()].map(([path, text]) => [path, () => text, 'npm run docs monitoring'] as const),
  // A page that nothing writes any more should be gone.
  ...[...new Set([...reference.keys(), ...globSync(`${folder}/*.md`)])].map(page =>
    [page, () => reference.get(page) ?? '', 'npm run docs reference'] as const
  )
]

const stale = pages.filter(([page, current]) => {
  const text = existsSync(page) ? readFileSync(page, 'utf8') : undefined
  return text === undefined || current(text) !== text
})
for (const [page, , command] of stale) console.error(`${page} is out of date: ${command}`)
if (stale.length > 0) process.exitCode = 1
else console.log(`${pages.length} pages are up to date`)
