/**
 * `npm run trial backup-chain`: makes a series of backups of a compacted topic with few changes, and restores the last.
 * It fails if a store gets more than 1.2 times what release be458845 uploads. Brokers restart before every tenth round.
 *
 * - `--backups N`: the number of backups in each store (default: 30)
 */
import { mkdirSync } from 'node:fs'
import { parseArgs } from 'node:util'
import { checkOut } from '../../../bench/earlier-commit.ts'
import { projectRoot } from '../../../bench/harness.ts'
import { dataFolder } from '../../../bench/subjects.ts'
import { Accounts } from './accounts.ts'

const backups = Number(parseArgs({ options: { backups: { type: 'string', default: '30' } } }).values.backups)
const released = checkOut('be458845')
const series = [
  { name: 'be458845', broker: released, root: released, stores: ['a'] },
  { name: 'this version, two stores in turn', broker: projectRoot, root: projectRoot, stores: ['a', 'b'] },
  { name: 'this version, with a broker of be458845', broker: released, root: projectRoot, stores: ['a'] }
]

const uploads = await Promise.all(series.map(async ({ broker, root, stores }, index) => {
  const folder = dataFolder(`chain-${index}`)
  mkdirSync(folder, { recursive: true })
  await using accounts = new Accounts(folder)
  let bytes = 0
  for (let round = 0; round < backups; round++) {
    if (round % 10 === 0) await accounts.restart(broker)
    await (round === 0 ? accounts.fill() : accounts.change())
    for (const store of stores) {
      const made = await accounts.backUp(store, { root })
      bytes += made.uploadedBytes
      if (round === backups - 1) await accounts.check(store, made)
    }
  }
  return Math.round(bytes / stores.length)
}))
for (const [index, bytes] of uploads.entries()) {
  console.log(`${series[index]!.name}: ${bytes} bytes for each store, ${(bytes / uploads[0]!).toFixed(3)} times`)
  if (bytes > 1.2 * uploads[0]!) process.exitCode = 1
}
