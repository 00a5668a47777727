/** What an import and a comparison say about a wrong flag, a wrong profile or a missing broker. */
import { writeFileSync } from 'node:fs'
import type { AddressInfo } from 'node:net'
import { createServer } from 'node:tls'
import { once } from 'node:events'
import t from 'tap'
import { kafkaWaits } from '../../../src/backup/kafka/kafka-io.ts'
import { openBroker, temporaryFolder } from '../../broker/kit.ts'
import { runHere } from '../../cli/in-process.ts'
import { Issued } from '../../security/openssl.ts'
import { override } from '../../support/override.ts'
import { openSite } from './site.ts'

t.test('a backup of Kafka suggests --from-kafka', async t => {
  const { command } = await openSite(t)
  t.match(await runHere(t, command.filter(word => word !== '--from-kafka')), { code: 7, stderr: /add --from-kafka/ })
})

t.test('a login that the protocol ignores is reported, and not awaited', async t => {
  const { kafka, url, refuses } = await openSite(t)
  kafka.intercept = api => api === 'apiVersions' ? undefined : 'end'
  writeFileSync(`${url}.config`, 'security.protocol=PLAINTEXT\nsasl.username=shop')
  await refuses(
    /set security.protocol=SASL_PLAINTEXT\n.*ignored: sasl.username\n.*cannot reach 127/,
    '--profile',
    `${url}.config`
  )
})

t.test("a missing truststore is named by Kafka's key", async t => {
  const folder = await temporaryFolder(t)
  const server = createServer(new Issued(folder, 'root').issue('kafka', 'server').tls).listen(0, '127.0.0.1')
  t.teardown(() => server.close())
  await once(server, 'listening')
  const [path, { port }] = [`${folder}/client.config`, server.address() as AddressInfo]
  writeFileSync(path, `security.protocol=SSL\nbootstrap.servers=127.0.0.1:${port}`)
  const create = ['create', '--from-kafka', '--store', `${folder}/store`, '--profile']
  for (const words of [create, ['compare', '--broker', (await openBroker(t)).address, '--kafka-profile']]) {
    t.match((await runHere(t, ['backup', ...words, path])).stderr, /set ssl.truststore.location to/)
  }
})

t.test('a wait names the missing broker and the remedy', async t => {
  const { kafka, run, restore, refuses } = await openSite(t)
  const log = kafka.create('orders').write('a')
  const { address } = await restore((await run('--final')).id)
  override(t, kafkaWaits, { noticeMs: 0, noticeGapMs: 0 })
  const compare = ['backup', 'compare', '--broker', address, '--kafka', `127.0.0.1:${kafka.port}`]
  const remedy = 'it has no leader; start broker 0, or leave the topic out with --exclude orders'
  for (const command of [run, () => runHere(t, compare)]) {
    let lookups = 0
    log.hasLeader = false
    kafka.intercept = (api, { topics }) => {
      if (api === 'metadata' && topics?.[0]?.name === 'orders' && ++lookups === 3) log.hasLeader = true
    }
    t.match((await command()).stderr, `waiting up to 60 s (--timeout) to read partition 0 of orders: ${remedy}`)
  }
  log.hasLeader = false
  override(t, kafkaWaits, { outageMs: 1 })
  await refuses(new RegExp(`even after .*${remedy}`))
})

t.test('an exclusion that matches nothing is reported first, and a pattern is refused', async t => {
  const { kafka, run, refuses } = await openSite(t)
  kafka.create('bi.clicks', { preallocate: 'true' })
  await refuses(/"bi\.\*" is not allowed.*not patterns/, '--exclude', 'bi.*')
  t.match((await run('--exclude', 'bi.clcks')).stderr, /^ringmq: --exclude bi.clcks leaves nothing.*mean bi.clicks\?/)
  kafka.topics.get('bi.clicks')!.isHidden = true
  t.notMatch((await run('--exclude', 'bi.clicks')).stderr, /exclude/)
  delete kafka.versions.describeLogDirs
  t.notMatch((await run('--exclude', 'bi.clicks')).stderr, /exclude/)
})
