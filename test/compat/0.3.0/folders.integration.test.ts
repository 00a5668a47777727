/** Folders and backups that be458845 wrote (`write.ts`), opened by today's brokers. */
import t, { type Test } from 'tap'
import { until } from '../../support/until.ts'
import { readContents } from '../0.2.0/contents.ts'
import { checkCopies, lasting, prefixes, runChecks } from '../kit/copies.ts'
import { type Clients, install } from '../kit/installation.ts'
import { Stores } from '../kit/stores.ts'
import { allAtOnce, allTwoDaysLater, restored } from './checks.ts'
import type { Handles } from './contents.ts'
import { archive, checkThree, three } from './three-brokers.ts'

const stores = await Stores.open(t, archive)

const restore = async (t: Test, id: string): Promise<Clients> =>
  await stores.restore(t, await stores.unpack(t, 'backups'), id, three.writtenAtMs)

t.test('what one broker stored', async t => {
  const brokers = await install(t, 1)
  archive.unpack('one', brokers.folder)
  await checkCopies<Handles>(t, brokers, {
    holds: archive.readJson('one'),
    readContents,
    atOnce: allAtOnce,
    twoDaysLater: allTwoDaysLater
  })
})

t.test('what three secured brokers stored', async t => await checkThree(t, stores))

t.test('the first backup restores the early copy', async t => {
  const clients = await restore(t, stores.ids.early)
  t.same((await clients.sdk.admin().listTopics()).filter(({ name }) => name.startsWith('late')), [])
  runChecks(t, restored, [{ ...clients, prefix: 'early', handles: three.handles.early }])
})

t.test('the second backup, which extends the first, restores both copies', async t => {
  const clients = await restore(t, stores.ids.late)
  const groupCount = Object.keys(three.contents.groups).length
  await until(async () => (await clients.sdk.admin().listGroups()).length >= groupCount, 'all groups are listed')
  t.strictSame(lasting(await readContents(clients, three.handles)), lasting(three.contents))
  runChecks(t, restored, prefixes.map(prefix => ({ ...clients, prefix, handles: three.handles[prefix] })))
})
