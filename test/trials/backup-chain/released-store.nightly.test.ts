/** A store that release be458845 has written, through a wrong clock, an upgrade and a return to an older folder. */
import { cpSync, renameSync, rmSync } from 'node:fs'
import t from 'tap'
import { checkOut, hasCommit } from '../../support/earlier-commit.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { Accounts, type Made } from './accounts.ts'

t.test('a store of be458845', { skip: !hasCommit('be458845') && 'the release is not in this clone' }, async t => {
  const [root, skewMs] = [checkOut('be458845'), 365 * 86_400_000]
  await using accounts = new Accounts(await temporaryFolder(t))
  await accounts.restart(root)
  let last = await accounts.backUp('store', { root, skewMs })
  await accounts.fill()
  await accounts.check('store', await accounts.backUp('store', { root }))
  const expectExtended = (made: Made, when: string): void => {
    t.ok(made.uploadedBytes < made.bytes / 10, `it is extended ${when}`)
    t.ok(made.id > last.id && made.createdMs <= Date.now(), 'the backup is the newest, and has the right time')
    last = made
  }

  await accounts[Symbol.asyncDispose]()
  cpSync(accounts.dataDir, `${accounts.dataDir}-copy`, { recursive: true })
  const table = new Map(accounts.table)
  await accounts.restart()
  await accounts.change()
  expectExtended(await accounts.backUp('store', { skewMs }), 'after the upgrade')
  t.match(last.stderr, "the backup gets the broker's time")

  await accounts[Symbol.asyncDispose]()
  rmSync(accounts.dataDir, { recursive: true })
  renameSync(`${accounts.dataDir}-copy`, accounts.dataDir)
  await Object.assign(accounts, { table }).restart()
  await accounts.change(20)
  expectExtended(await accounts.backUp('store'), 'after the folder was put back')
  await t.resolves(accounts.check('store', last))
})
