/** Three founders fill their folder of a bucket at once, in which no object can be replaced. */
import t from 'tap'
import { RingMQ } from '../../../src/index.ts'
import { Site } from '../salvage/kit.ts'
import { Brokers } from '../../support/brokers.ts'
import { large, openSite } from '../import/site.ts'
import { needsSeaweed, startSeaweed } from '../seaweed.ts'
import { backUp, read, topic } from './kit.ts'

t.test('an import goes to a bucket, and its backup needs credentials for that', needsSeaweed, async t => {
  const seaweed = await startSeaweed()
  t.teardown(async () => await seaweed.close())
  const before = { ...process.env }
  t.teardown(() => {
    for (const name of Object.keys(seaweed.env)) delete process.env[name]
    Object.assign(process.env, before)
  })
  delete process.env.AWS_ENDPOINT_URL_S3
  Object.assign(process.env, seaweed.env)
  const { kafka, run, url } = await openSite(t)
  const log = kafka.create(topic, { 'retention.ms': '-1', 'remote.storage.enable': 'true' })
  log.replicaNodes = log.isrNodes = [0, 1]
  const all = [...'abcdefgh'].map((word, offset) => `${offset}:${word}`)
  for (const word of 'abcdefgh') log.write(large(word))
  const archiveStore = seaweed.url
  const brokers = await Brokers.three(t, { restoreFrom: url, restoreBackup: (await run()).id, archiveStore })
  const { address } = brokers.running.get(0)!
  await using sdk = new RingMQ({ brokers: address, timeout: 60_000 })
  t.same(await read(sdk), all)

  const site = await Site.open(t)
  const cluster = { run: async (line: string) => await site.run(`${line} --broker ${address} --timeout 60s`) }
  process.env.AWS_SECRET_ACCESS_KEY = ''
  await t.rejects(backUp(cluster), /archived history of orders-0: an S3 store needs AWS_ACCESS_KEY_ID/)
  const partial = await backUp(cluster, '--without-archive')
  await t.rejects(site.restore(partial.id), /has left history in the archive/, 'what cannot be read is no loss')
  Object.assign(process.env, seaweed.env)
  for (const { id } of [partial, await backUp(cluster)]) {
    await using restored = await site.restore(id)
    t.same(await read(restored.sdk), all)
  }
})
