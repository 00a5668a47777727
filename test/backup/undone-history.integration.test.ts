/**
 * A virtual machine returns to a snapshot that includes its memory, so its broker goes back in time without a restart.
 * Each test starts a broker twice from one copy of its folder, and hides the restart from the command.
 */
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import t, { type Test } from 'tap'
import * as running from '../../src/backup/cluster/running-cluster.ts'
import * as create from '../../src/backup/create.ts'
import type { ClusterIo } from '../../src/backup/source.ts'
import { ClusterAdmin } from '../../src/client/admin/cluster-admin.ts'
import { RingMQ, startBroker } from '../../src/index.ts'
import { openStore } from '../../src/storage/objects/open-store.ts'
import { runHere } from '../cli/in-process.ts'
import { openRelease, withoutRelease } from '../compat/0.6.0/release.ts'
import { Site } from './salvage/kit.ts'
import { cutterOf } from './cut-kit.ts'

const topic = 'orders'
const today = { ...running, ...create }
type Version = typeof today

interface Sequence {
  /** How many messages the real history gets after the snapshot. The undone one gets three. */
  readonly realCount?: number
  /** Whether the cluster keeps its note of the undone backup, as when only one of its brokers goes back. */
  readonly keepsNote?: boolean
  readonly deletedBelow?: number
  /** The commands that make the backups before the snapshot, of the undone history, and of the real one. */
  readonly commands?: readonly [Version, Version, Version]
}

/** Checks the restore of a topic with an empty partition, the metadata, the groups and the jobs. */
async function check (t: Test, sequence: Sequence): Promise<void> {
  const { realCount = 3, keepsNote = false, deletedBelow = 0, commands = [today, today, today] } = sequence
  const site = await Site.open(t)
  const store = await openStore(site.store, { create: true })
  let last: create.CreatedBackup | undefined

  async function live (folder: string, word: string, count: number, command: Version): Promise<void> {
    const options = { dataDir: site.path(folder), port: 0, threads: 1, loggingLevel: 'fatal' } as const
    await using broker = await startBroker(options)
    await using sdk = new RingMQ({ brokers: broker.address, timeout: 60_000 })
    const { io: real, cluster } = cutterOf(t, broker)
    const io: ClusterIo = {
      ...real,
      async request (...given) {
        const response = await real.request(...given)
        const told = response as { incarnation?: number }
        told.incarnation &&= 4711
        return response
      }
    }
    for (const name of [topic, word]) await sdk.admin().ensureTopic({ name, partitions: 2 })
    for (let n = 0; n < count; n++) await sdk.producer().send({ topic, partition: 0, value: word })
    await sdk.admin().resetOffsets(word, { topic, to: 'latest' })
    await runHere(t, ['jobs', 'put', word, 'a job', '--broker', broker.address])
    if (word === 'real' && deletedBelow > 0) await sdk.admin().deleteRecords(topic, { 0: deletedBelow })
    if (word === 'real' && keepsNote) await new ClusterAdmin(cluster).noteBackup(last!.note)
    // Version 0.6.0 calls this option `port`.
    const bothNames = { io, port: io }
    last = await command.createBackup({ source: new command.RunningCluster(io), store, ...bothNames })
    await new ClusterAdmin(cluster).noteBackup(last.note)
  }

  await live('data', 'early', 2, commands[0])
  site.copy('data', 'snapshot')
  await live('data', 'undone', 3, commands[1])
  await live('snapshot', 'real', realCount, commands[2])

  await using restored = await site.restore(last!.manifest.id)
  const expected = ['early', 'early', ...Array<string>(realCount).fill('real')].slice(deletedBelow)
  t.same(await restored.values(topic), expected)
  for (const line of ['topic list', 'group list', 'jobs stats']) {
    const { stdout } = await restored.run(line)
    t.same(['early', 'undone', 'real'].filter(word => stdout.includes(word)), ['early', 'real'], line)
  }
}

t.test('the real history has the same end', t => check(t, {}))
t.test('it has the same end, and the note of the undone backup remains', t => check(t, { keepsNote: true }))
t.test('it is longer and trimmed, and the note remains', t =>
  check(t, { realCount: 5, deletedBelow: 1, keepsNote: true }))

t.test('version 0.6.0 has begun the chain, without a checksum', { skip: withoutRelease }, async t => {
  const paths = ['backup/cluster/running-cluster.ts', 'backup/create.ts']
  const modules = await Array.fromAsync(
    paths,
    path => import(pathToFileURL(join(openRelease().root, 'src', path)).href)
  )
  const old = Object.assign({}, ...modules) as Version
  await check(t, { commands: [old, old, today], keepsNote: true })
})
