/** Salvages folders that each release wrote, and compares the restored cluster with what that release served. */
import { cpSync, globSync, readFileSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { accessAtOnce } from '../../compat/0.2.0/access.ts'
import { type Handles, readContents } from '../../compat/0.2.0/contents.ts'
import { journalsAtOnce } from '../../compat/0.2.0/journals.ts'
import { checkLimits, checkWorkflows } from '../../compat/0.2.0/workflows.ts'
import * as earlier from '../../compat/0.1.0-second/contents.ts'
import { Archive } from '../../compat/kit/archive.ts'
import { type Holds, lasting, prefixes } from '../../compat/kit/copies.ts'
import { install } from '../../compat/kit/installation.ts'
import { resetDate, setDate } from '../../compat/kit/shifted-date.ts'
import { Clients, readStored, type StoredTopic } from '../../compat/0.1.0/stored.ts'
import { securityFolder } from '../../security/kit.ts'
import { until } from '../../support/until.ts'
import { Site } from './kit.ts'

const compat = join(import.meta.dirname, '../../compat')
// The restored cluster gets a new security folder. Its certificates are issued before a test moves the date.
const security = await securityFolder(t)

t.test('0.1.0', async t => {
  const site = await Site.open(t)
  cpSync(join(compat, '0.1.0/one'), site.path(), { recursive: true })
  await using restored = await site.restore((await site.salvage('broker-1')).id, { logSegmentBytes: 16384 })
  const topics: Record<string, StoredTopic> = JSON.parse(readFileSync(site.path('holds.json'), 'utf8')).topics
  const clients = new Clients([restored.broker.address])
  t.teardown(() => clients.close())
  t.strictSame(await readStored(clients, Object.keys(Object.values(topics)[0]!.settings)), topics)
})

t.teardown(resetDate)

for (const release of ['0.1.0-second', '0.2.0']) {
  t.test(`survivors among three brokers of ${release}`, async t => {
    const isSecured = release === '0.2.0'
    const [site, archive] = [await Site.open(t), new Archive(join(compat, release))]
    const holds = archive.readJson<Holds<Handles> & { readonly busyCount: number }>('three')
    archive.unpack('three', site.path())
    const date = setDate(holds.writtenAtMs + 60_000)
    // The secured broker survives alone. In the other release, two survive, and each lacks what the other has.
    const emptied = isSecured ? [] : ['broker-1/topics/*[0-7]-*/*.log', 'broker-2/topics/*[89a-f]-*/*.log']
    for (const path of globSync(emptied.map(pattern => site.path(pattern)))) truncateSync(path)
    const { id, stdout } = await site.salvage('broker-1', ...isSecured ? [] : ['broker-2'])
    // Only one replica of each log is left, so the lost ones may have committed the transactions that were open.
    t.notMatch(stdout, /LOST(?!.*: the end of a transaction of producer "\w+-(open|abandoned|unfinished)")/)
    t.equal(stdout.includes('--security on'), isSecured)

    const brokers = await install(t, 1, isSecured ? security : undefined)
    await brokers.start({ env: { ...date, RINGMQ_RESTORE_FROM: site.store, RINGMQ_RESTORE_BACKUP: id } })
    await using clients = await brokers.connect()
    const groupCount = Object.keys(holds.contents.groups).length
    await until(async () => (await clients.sdk.admin().listGroups()).length >= groupCount, 'all groups are listed')
    const contents = await (isSecured ? readContents : earlier.readContents)(clients, holds.handles)
    t.strictSame(lasting(contents), lasting(holds.contents))
    if (!isSecured) return
    await Promise.all(prefixes.map(async prefix => {
      const handles = holds.handles[prefix]
      for (const check of Object.values({ ...accessAtOnce, ...journalsAtOnce(holds.busyCount) })) {
        await check(t, { ...clients, prefix, handles })
      }
      await checkWorkflows(t, clients.jobs, prefix, handles.workflows)
      await checkLimits(t, clients.jobs, prefix)
    }))
  })
}
