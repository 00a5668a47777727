/** Writes the tables and figures that the manual takes from the source, between their marks. */
import { readFileSync, writeFileSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import { roles } from '../../src/cli/acl/acl-program.ts'
import { markdownTable, type Tables, withTables } from '../marked-tables.ts'
import { commandTables } from './commands.ts'
import { exitCodeTable, metadataRecordTable } from './declarations.ts'
import { errorTables } from './errors.ts'
import { figuresOf } from './header-comments.ts'
import { metricList } from './metrics.ts'
import { performanceTables, readmeFigures } from './published-figures.ts'

export const command = 'npm run docs tables'

function roleTable (): string {
  const rows = Object.entries(roles).map(([name, about]) => [`\`${name}\``, about.replace(/--\w+/g, '`$&`')])
  return markdownTable(['role', 'is for a program that'], rows)
}

export const tablesByPage: Readonly<Record<string, Tables>> = {
  'README.md': { figures: readmeFigures },
  'docs/security/quick-start.md': { roles: roleTable },
  'docs/reference/commands.md': { ...commandTables, 'exit codes': exitCodeTable },
  'docs/reference/errors.md': errorTables,
  'docs/reference/metrics.md': { metrics: metricList },
  'docs/reference/performance.md': performanceTables,
  'docs/reference/protocol.md': figuresOf('src/protocol/frame.ts'),
  'docs/internals/controller.md': { records: metadataRecordTable },
  'docs/internals/raft.md': figuresOf(
    'src/replication/raft/follower.ts',
    'src/replication/raft/progress.ts',
    'src/replication/raft/membership.ts'
  ),
  'docs/internals/storage.md': figuresOf(
    'src/storage/disk/data-directory.ts',
    'src/actors/partition/cleanup/compaction-bounds.ts',
    'src/protocol/record/record-batch.ts',
    'src/storage/log/recovery/checkpoint.ts',
    'src/storage/disk/checked-file.ts',
    'src/storage/disk/hard-state-store.ts',
    'src/storage/pending/entries.ts',
    'src/storage/pending/extension-fields.ts',
    'src/storage/pending/body.ts',
    'src/storage/pending/packs.ts',
    'src/storage/pending/store-snapshot.ts',
    'src/protocol/record/transaction-marker.ts',
    'src/protocol/record/control-record.ts',
    'src/storage/log/journal/journal-format.ts'
  )
}

/** Returns the page's text with the present tables in it. */
export const withSourceTables = (page: string, text: string): string =>
  withTables(page, command, tablesByPage[page]!, text)

if (import.meta.url === pathToFileURL(process.argv[1] ?? '').href) {
  const pages = Object.keys(tablesByPage)
  for (const page of pages) writeFileSync(page, withSourceTables(page, readFileSync(page, 'utf8')))
  console.log(`${pages.length} pages hold tables from the source`)
}
