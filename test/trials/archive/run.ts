/**
 * Tries tiered storage on three broker processes and SeaweedFS. Each part ends by reading every message back.
 *
 * - `--part replace` archives `--megabytes` (2048), keeps 64 MiB of them local, and replaces a broker's disk.
 * - `--part kills` kills a broker `--kills` times (200) under a light load, if possible during an upload.
 * - `--part outages` takes the store down for `--minutes` (10), and then lets it fail in other ways. Alerts have their
 *   default settings. `--outages N` tries only the first N ways.
 *
 * Without `--part`, all three run.
 */
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { seededRandom } from '../../../src/base/prng.ts'
import { until } from '../../support/until.ts'
import { createTiered, metric, segmentsIn, untilCold } from '../../storage/tiering/kit.ts'
import { firingRules, outages, startS3Cluster, untilAlert } from '../../storage/tiering/s3-cluster.ts'
import { Ledger } from './ledger.ts'

type Site = Awaited<ReturnType<typeof startS3Cluster>>

const { values: flags } = parseArgs({
  options: {
    part: { type: 'string' },
    megabytes: { type: 'string', default: '2048' },
    kills: { type: 'string', default: '200' },
    minutes: { type: 'string', default: '10' },
    outages: { type: 'string', default: 'Infinity' }
  }
})
const topic = 'history'
const withinMs = 180_000
const secondsSince = (ms: number): number => Math.round((performance.now() - ms) / 1000)

async function replace ({ cluster, client, dataDirs }: Site): Promise<void> {
  const id = await createTiered(client, topic, 3, { 'segment.bytes': '16777216', 'local.retention.bytes': '67108864' })
  const ledger = new Ledger(client, topic, 64 * 1024)
  for (let sent = 0; sent < Number(flags.megabytes); sent += 4) await ledger.send(64)
  await cluster.eventually(
    'the history is archived',
    10 * withinMs,
    async () => dataDirs.every(dataDir => segmentsIn(dataDir, id).length <= 6)
  )
  await cluster.isHealthy(topic, withinMs)
  const { index, address } = cluster.nodes[(await cluster.leaderOf(topic, 0))!]!
  await cluster.kill(index)
  await cluster.erase(index)
  const startMs = performance.now()
  await cluster.start(index)
  await until(() => segmentsIn(dataDirs[index]!, id).length >= 4)
  await cluster.isHealthy(topic, withinMs)
  const copied = await metric(address, 'peer_received_bytes_total') + await metric(address, 'archive_received_bytes')
  console.log(`the new broker copied ${Math.round(copied / 1e6)} MB, and was in sync after ${secondsSince(startMs)} s`)
  assert(copied < 200e6, 'a replaced broker copies only the local files')
  await cluster.eventually('the new broker leads', 2 * withinMs, async () => await cluster.leaderOf(topic, 0) === index)
  await ledger.verify()
  console.log(`it downloaded ${Math.round(await metric(address, 'archive_received_bytes') / 1e6)} MB to serve them`)
  console.log(`the brokers' memory: ${cluster.memory.map(sample => Math.round(sample!.bytes / 1e6)).join(', ')} MB`)
}

async function kills ({ cluster, client, proxy, dataDirs }: Site): Promise<void> {
  const id = await createTiered(client, topic, 3)
  const ledger = new Ledger(client, topic, 2000)
  const stopLoad = ledger.keepSending()
  const random = seededRandom(1)
  let [count, inUpload] = [0, 0]
  while (count < Number(flags.kills)) {
    const leader = await cluster.leaderOf(topic, 0).catch(() => undefined) ?? 0
    const writing = Promise.withResolvers<boolean>()
    proxy.fault = ({ method }) => {
      if (method === 'PUT') writing.resolve(true)
      return undefined
    }
    const isUploading = await Promise.race([writing.promise, sleep(10_000, false)])
    // The pause spreads the kills over an upload's requests, the commit of its extent, and the deletion of its files.
    await sleep(300 * random.next() ** 2)
    const victims = [
      [leader],
      [leader],
      [(leader + 1) % 3],
      [leader, (leader + 1) % 3],
      [0, 1, 2]
    ][random.uint32() % 5]!
    await Promise.all(victims.map(async index => await cluster.kill(index)))
    await cluster.repair()
    count += victims.length
    if (isUploading) inUpload += victims.length
    if (count % 20 < victims.length) console.log(`${count} kills, ${inUpload} of them just after a write to the store`)
  }
  await untilCold(dataDirs, id, ledger.lastOffset)
  await stopLoad()
  await ledger.verify()
  await untilAlert(client)
}

async function suffer ({ cluster, client, proxy, dataDirs }: Site): Promise<void> {
  const id = await createTiered(client, topic, 3)
  const ledger = new Ledger(client, topic, 500)
  const stopLoad = ledger.keepSending()
  await untilCold(dataDirs, id, 100)
  for (const [name, { fault, rule }] of Object.entries(outages).slice(0, Number(flags.outages))) {
    proxy.fault = fault
    const startMs = performance.now()
    await ledger.send(1)
    const offset = ledger.lastOffset
    // A hung request takes up to a minute to fail, before the alert's own minute begins.
    if (name === 'hangs') await sleep(60_000)
    await untilAlert(client, rule)
    console.log(`the store ${name}: ${rule} fires after ${secondsSince(startMs)} s`)
    if (name === 'is down') await sleep(Math.max(0, startMs + 60_000 * Number(flags.minutes) - performance.now()))
    assert(dataDirs.every(dataDir => segmentsIn(dataDir, id)[0]!.base <= offset), 'no file leaves a disk')
    const backlog = await metric(cluster.addresses, 'archive_backlog_bytes')
    console.log(
      `  after ${secondsSince(startMs)} s: a backlog of ${backlog} bytes; alerts ${await firingRules(client)}`
    )
    proxy.fault = () => undefined
    const endMs = performance.now()
    const { lastOffset } = ledger
    const starts = (): number[] => dataDirs.map(dataDir => segmentsIn(dataDir, id)[0]!.base)
    // On a saturated machine, the helper's low priority makes this slow.
    for (let round = 1; Math.min(...starts()) <= lastOffset; round++) {
      assert(round < 600, 'uploads resume')
      await sleep(1000)
      if (round % 30 > 0) continue
      const left = await metric(cluster.addresses, 'archive_backlog_bytes')
      console.log(`  a backlog of ${left} bytes is left, and the logs start at ${starts()}`)
    }
    console.log(`  the backlog is archived ${secondsSince(endMs)} s after the store's repair`)
    await untilAlert(client)
  }
  await stopLoad()
  await ledger.verify()
}

const parts = Object.entries({ replace, kills, outages: suffer }).filter(([name]) => name === (flags.part ?? name))
assert(parts.length > 0, '--part is replace, kills or outages')
for (const [name, part] of parts) {
  await using stack = new AsyncDisposableStack()
  const site = await startS3Cluster({ teardown: end => stack.defer(end as () => Promise<void>) }, [])
  await part(site).catch((error: unknown) => {
    throw site.cluster.withLogs(error)
  })
  console.log(`${name}: passed`)
}
