/** Folders and backups that be458845 wrote (`write.ts`), opened by today's brokers. */
import { mkdirSync } from 'node:fs'
import t, { type Test } from 'tap'
import { Site } from '../../broker/salvage/kit.ts'
import { SecurityFolder, securityFolder } from '../../security/kit.ts'
import { until } from '../../until.ts'
import { accessAtOnce } from '../0727fdaa/access.ts'
import { readContents } from '../0727fdaa/contents.ts'
import { journalsAtOnce } from '../0727fdaa/journals.ts'
import { endsAtOnce } from '../0727fdaa/log-ends.ts'
import { messagesAtOnce, messagesTwoDaysLater } from '../0727fdaa/messages.ts'
import { checkDueWorkflows } from '../0727fdaa/workflows.ts'
import * as earlier from '../50de253/checks.ts'
import { Archive } from '../kit/archive.ts'
import { checkCopies, type Checks, type Holds, lasting, type Prefix, prefixes, runChecks } from '../kit/copies.ts'
import { type Clients, install } from '../kit/installation.ts'
import { setDate } from '../shifted-date.ts'
import { rebalanceAtOnce } from './consumer-groups.ts'
import { type Handles, jobsAndSchedulesAtOnce } from './contents.ts'
import { checkDueControl } from './job-control.ts'
import { openRelease, withoutRelease } from './release.ts'
import { sharesAtOnce, sharesRestored, sharesTwoDaysLater } from './share-groups.ts'

t.setTimeout(600_000)

const archive = new Archive(import.meta.dirname)
const three = archive.readJson<Holds<Handles> & { readonly busyCount: number }>('three')
const backupIds = archive.readJson<Record<Prefix, string>>('backups')
// TLS checks certificates against the real date, so they are issued before the first test moves the date.
const { dir } = await securityFolder(t)
archive.unpack('security', dir)
const security = new SecurityFolder(dir)

/** The checks of what was new in the release. Those of older features take long, and run on the single broker only. */
const atOnce: Checks<Handles> = { ...endsAtOnce(true), ...jobsAndSchedulesAtOnce, ...rebalanceAtOnce, ...sharesAtOnce }
const twoDaysLater: Checks<Handles> = {
  ...sharesTwoDaysLater,
  async 'schedules put their jobs, kept jobs expire, and a debounced one runs' (t, { jobs, prefix, handles }) {
    await checkDueWorkflows(t, jobs, prefix, handles.workflows)
    await checkDueControl(t, jobs, prefix, handles.control)
  }
}
const restored: Checks<Handles> = { ...accessAtOnce, ...messagesAtOnce, ...jobsAndSchedulesAtOnce, ...sharesRestored }

async function unpackStore (t: Test): Promise<Site> {
  const site = await Site.open(t)
  mkdirSync(site.store)
  archive.unpack('backups', site.store)
  return site
}

async function extendStore (t: Test, { options }: Clients): Promise<void> {
  const site = await unpackStore(t)
  const run = async (line: string): Promise<any> => JSON.parse((await site.run(`${line} --json`)).stdout)
  const cluster = `--profile ${security.paths.profile} --broker ${options.brokers[0]} --timeout 2m`
  t.hasStrict(await run(`cluster status ${cluster}`), { lastBackup: { id: backupIds.late } })
  const { id, bytes, uploadedBytes } = await run(`backup create --keep 2 ${cluster}`)
  t.ok(uploadedBytes < bytes, "a new backup reuses the release's chunks")
  t.hasStrict(await run('backup list'), [{ id: backupIds.late }, { id }])
  await t.resolves(site.run(`backup verify ${id}`))
}

async function restore (t: Test, id: string): Promise<Clients> {
  const [{ store }, brokers] = [await unpackStore(t), await install(t, 1, security)]
  const date = setDate(three.writtenAtMs + 60_000)
  await brokers.start({ env: { ...date, RINGMQ_RESTORE_FROM: store, RINGMQ_RESTORE_BACKUP: id } })
  const clients = await brokers.connect()
  t.teardown(clients[Symbol.asyncDispose])
  return clients
}

t.test('what one broker stored', async t => {
  const brokers = await install(t, 1)
  archive.unpack('one', brokers.folder)
  await checkCopies<Handles>(t, brokers, {
    holds: archive.readJson('one'),
    readContents,
    atOnce: { ...earlier.atOnce, ...messagesAtOnce, ...atOnce },
    twoDaysLater: { ...earlier.twoDaysLater, ...messagesTwoDaysLater, ...twoDaysLater }
  })
})

t.test('two of three secured brokers are upgraded; one of them goes back', { skip: withoutRelease }, async t => {
  const { root } = openRelease()
  const brokers = await install(t, 3, security)
  archive.unpack('three', brokers.folder)
  await checkCopies<Handles>(t, brokers, {
    holds: three,
    readContents,
    first: extendStore,
    atOnce: { ...atOnce, ...accessAtOnce, ...journalsAtOnce(three.busyCount) },
    twoDaysLater,
    roots: [[root], [root, root]]
  })
})

t.test('the first backup restores the early copy', async t => {
  const clients = await restore(t, backupIds.early)
  t.same((await clients.sdk.admin().listTopics()).filter(({ name }) => name.startsWith('late')), [])
  runChecks(t, restored, [{ ...clients, prefix: 'early', handles: three.handles.early }])
})

t.test('the second backup, which extends the first, restores both copies', async t => {
  const clients = await restore(t, backupIds.late)
  const groupCount = Object.keys(three.contents.groups).length
  await until(async () => (await clients.sdk.admin().listGroups()).length >= groupCount, 'all groups are listed')
  t.strictSame(lasting(await readContents(clients, three.handles)), lasting(three.contents))
  runChecks(t, restored, prefixes.map(prefix => ({ ...clients, prefix, handles: three.handles[prefix] })))
})
