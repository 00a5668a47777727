/** Version 0.6.0 begins a chain of backups. This version continues it, and merges its chunks. */
import { execFile } from 'node:child_process'
import { globSync, utimesSync } from 'node:fs'
import { promisify } from 'node:util'
import t from 'tap'
import { readManifest } from '../../../src/backup/catalog.ts'
import { objectsOf } from '../../../src/backup/manifest-objects.ts'
import { sizeOf } from '../../../src/storage/objects/objects.ts'
import { openStore } from '../../../src/storage/objects/open-store.ts'
import { Site } from '../../backup/salvage/kit.ts'
import { openRelease, withoutRelease } from '../../compat/0.6.0/release.ts'
import { importBridge } from '../../compat/kit/installation.ts'
import { startRingmq } from '../../support/programs/subjects.ts'
import { startCommand } from '../../support/start-command.ts'

const rounds = 40
const releasedRounds = 10

t.test('a partition gets 512 KiB before each backup', { skip: withoutRelease }, async t => {
  const [site, { root }] = [await Site.open(t), openRelease()]
  const { RingMQ } = (await importBridge()).client
  const start = async (version?: { root: string }) =>
    await startRingmq({
      flush: 'os',
      threads: 1,
      dataDir: site.path('data'),
      keepData: true,
      ...version,
      flags: ['--jobs-port', '0']
    })
  let broker = await start({ root })
  await using stack = new AsyncDisposableStack()
  stack.defer(async () => await broker.stop())
  const backUp = async (byRelease: boolean, keep: number): Promise<{ id: string, uploadedBytes: number }> => {
    const line = `backup create --json --keep ${keep} --timeout 1m --broker 127.0.0.1:${broker.port}`
    const words = [...startCommand(root).slice(1, -1), ...line.split(' '), '--store', site.store]
    return JSON.parse((await (byRelease ? promisify(execFile)(process.execPath, words) : site.run(line))).stdout)
  }
  const values: string[] = []
  const ids: string[] = []
  let uploadedBytes = 0
  for (let round = 0; round < rounds; round++) {
    if (round === releasedRounds) broker = await broker.stop().then(() => start())
    await using sdk = new RingMQ({ brokers: `127.0.0.1:${broker.port}`, timeout: '1m' })
    values.push(`order ${round} `.padEnd(512 * 1024, 'x'))
    await sdk.producer({ compression: 'none' }).send({ topic: 'orders', partition: 0, value: values.at(-1)! })
    const backup = await backUp(round < releasedRounds, rounds)
    ids.push(backup.id)
    uploadedBytes += backup.uploadedBytes
  }
  const store = await openStore(site.store)
  const { chunks } = (await readManifest(store, ids.at(-1))).partitions[0]!
  t.equal(chunks.length, rounds - 30, 'the first 31 chunks are one')
  t.ok(uploadedBytes < 2 * sizeOf(chunks), `${uploadedBytes} bytes were uploaded for ${sizeOf(chunks)}`)
  await using early = await site.restore(ids[releasedRounds - 1]!)
  t.ok(
    String(await early.values('orders')) === String(values.slice(0, releasedRounds)),
    "the release's last is restored"
  )

  const dataFiles = (): string[] => globSync('data/*/*/*', { cwd: site.store }).sort()
  const pruneDaysLater = async (keep: number): Promise<string> => {
    const past = new Date(Date.now() - 2 * 86_400_000)
    for (const path of globSync(`${site.store}/{data/*,removed}/*/*`)) utimesSync(path, past, past)
    return (await backUp(false, keep)).id
  }
  await pruneDaysLater(9)
  await pruneDaysLater(10)
  await t.resolves(site.run(`backup verify ${ids[32]}`), 'the last backup with the small chunks stays whole')
  await using restored = await site.restore(ids.at(-1)!)
  t.ok(String(await restored.values('orders')) === String(values), 'the merged chunks are restored')

  const previous = await readManifest(store, await pruneDaysLater(1))
  const last = await readManifest(store, await pruneDaysLater(1))
  const needed = [previous.metadata, ...objectsOf(last)].map(({ name }) => name)
  t.same(dataFiles(), needed.sort(), 'in the end, exactly what is unused is removed')
})
