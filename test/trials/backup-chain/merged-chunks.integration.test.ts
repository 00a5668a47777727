/** The last release and this version take turns at one chain of backups, whose chunks this version merges. */
import { execFile } from 'node:child_process'
import { globSync, utimesSync } from 'node:fs'
import { promisify } from 'node:util'
import t from 'tap'
import { readManifest } from '../../../src/backup/catalog.ts'
import { objectsOf } from '../../../src/backup/manifest-objects.ts'
import { RingMQ } from '../../../src/index.ts'
import { sizeOf } from '../../../src/storage/objects/objects.ts'
import { openStore } from '../../../src/storage/objects/open-store.ts'
import { Site } from '../../backup/salvage/kit.ts'
import { readTopic } from '../../compat/0.1.0-second/contents.ts'
import { openRelease, withoutRelease } from '../../compat/0.6.0/release.ts'
import { startRingmq } from '../../support/programs/subjects.ts'
import { startCommand } from '../../support/start-command.ts'

const rounds = 40

t.test('a partition gets 512 KiB before each backup', { skip: withoutRelease }, async t => {
  const [site, { root }] = [await Site.open(t), openRelease()]
  const startRelease = async (name: string, ...flags: string[]) => {
    const dataDir = site.path(name)
    const broker = await startRingmq({ flush: 'os', threads: 1, dataDir, root, flags: ['--jobs-port', '0', ...flags] })
    const address = `127.0.0.1:${broker.port}`
    const sdk = new RingMQ({ brokers: address, timeoutMs: 60_000 })
    return { address, sdk, [Symbol.asyncDispose]: async () => await sdk.close().finally(() => broker.stop()) }
  }
  await using original = await startRelease('data')
  const backUp = async (byRelease: boolean, keep: number): Promise<{ id: string, uploadedBytes: number }> => {
    const line = `backup create --json --keep ${keep} --timeout 1m --broker ${original.address}`
    const words = [...startCommand(root).slice(1, -1), ...line.split(' '), '--store', site.store]
    return JSON.parse((await (byRelease ? promisify(execFile)(process.execPath, words) : site.run(line))).stdout)
  }
  const values: string[] = []
  const ids: string[] = []
  let uploadedBytes = 0
  for (let round = 0; round < rounds; round++) {
    values.push(`order ${round} `.padEnd(512 * 1024, 'x'))
    await original.sdk.producer({ compression: 'none' }).send({ topic: 'orders', partition: 0, value: values.at(-1)! })
    const backup = await backUp([0, 20, 33, 35].includes(round), rounds)
    ids.push(backup.id)
    uploadedBytes += backup.uploadedBytes
  }
  const store = await openStore(site.store)
  const { chunks } = (await readManifest(store, ids.at(-1))).partitions[0]!
  t.equal(chunks.length, rounds - 30, 'the first 31 chunks are one')
  t.ok(uploadedBytes < 2 * sizeOf(chunks), `${uploadedBytes} bytes were uploaded for ${sizeOf(chunks)}`)

  const dataFiles = (): string[] => globSync('data/*/*/*', { cwd: site.store }).sort()
  const pruneDaysLater = async (keep: number): Promise<string> => {
    const past = new Date(Date.now() - 2 * 86_400_000)
    for (const path of globSync(`${site.store}/{data/*,removed}/*/*`)) utimesSync(path, past, past)
    return (await backUp(true, keep)).id
  }
  await pruneDaysLater(8)
  await pruneDaysLater(9)
  await t.resolves(site.run(`backup verify ${ids[33]}`), 'the release keeps the last backup with the small chunks')
  await using restored = await site.restore(ids[35]!)
  t.ok(String(await restored.values('orders')) === String(values.slice(0, 36)), "this version restores the release's")

  await using restoredByRelease = await startRelease('old', '--restore-from', site.store, '--restore-backup', ids[39]!)
  const read = await readTopic(restoredByRelease.sdk, 'orders', 'read-committed')
  t.ok(String(read.map(({ value }) => value)) === String(values), "the release restores this version's")

  const previous = await readManifest(store, await pruneDaysLater(1))
  const last = await readManifest(store, await pruneDaysLater(1))
  const needed = [previous.metadata, ...objectsOf(last)].map(({ name }) => name)
  t.same(dataFiles(), needed.sort(), 'in the end, the release removes exactly what is unused')
})
