/**
 * `npm run trial backup-chain`: makes a series of backups of a compacted topic with few changes, and restores the last.
 * It fails if a store gets more than 1.2 times what release be458845 uploads. Brokers restart before every tenth round.
 * Every written byte counts, including manifests, their spares and drafts.
 *
 * - `--backups N`: the number of backups in each store (default: 30)
 */
import assert from 'node:assert/strict'
import { mkdirSync } from 'node:fs'
import { relative, sep } from 'node:path'
import { parseArgs } from 'node:util'
import { checkOut } from '../../support/earlier-commit.ts'
import { projectRoot } from '../../support/folders.ts'
import { dataFolder } from '../../support/programs/subjects.ts'
import { Accounts } from './accounts.ts'

const backups = Number(parseArgs({ options: { backups: { type: 'string', default: '30' } } }).values.backups)
const released = checkOut('be458845')
const nodeFlags = [`--import=${import.meta.resolve('./count-writes.ts')}`]
const series = [
  { name: 'be458845', root: released, stores: ['a'] },
  { name: 'this version, two stores in turn', root: projectRoot, stores: ['a', 'b'] }
]

const uploads = await Promise.all(series.map(async ({ root, stores }, index) => {
  const folder = dataFolder(`chain-${index}`)
  mkdirSync(folder, { recursive: true })
  await using accounts = new Accounts(folder)
  const written = new Map<string, number>()
  for (let round = 0; round < backups; round++) {
    if (round % 10 === 0) await accounts.restart(root)
    await (round === 0 ? accounts.fill() : accounts.change())
    for (const store of stores) {
      const made = await accounts.backUp(store, { root, nodeFlags })
      for (const [, bytes, path] of made.stderr.matchAll(/^wrote (\d+) bytes to (.*)/gm)) {
        const kind = relative(folder, path!).split(sep)[1]!
        written.set(kind, (written.get(kind) ?? 0) + Number(bytes) / stores.length)
      }
      if (round === backups - 1) await accounts.check(store, made)
    }
  }
  assert(written.has('data'), 'the writes were not counted')
  return { written, bytes: Math.round(written.values().reduce((sum, bytes) => sum + bytes)) }
}))
for (const [index, { written, bytes }] of uploads.entries()) {
  const ratio = bytes / uploads[0]!.bytes
  const parts = Array.from(written, ([kind, bytes]) => `${kind} ${Math.round(bytes)}`).join(', ')
  console.log(`${series[index]!.name}: ${bytes} bytes for each store (${parts}), ${ratio.toFixed(3)} times`)
  if (ratio > 1.2) process.exitCode = 1
}
