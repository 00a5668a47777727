/** The restore of an import puts the history of tiered topics directly into the archive. */
import { join } from 'node:path'
import t from 'tap'
import { RingMQ } from '../../../src/index.ts'
import { runHere } from '../../cli/in-process.ts'
import { until } from '../../support/until.ts'
import { timestamp } from '../import/scripted-kafka.ts'
import { large, openSite } from '../import/site.ts'
import { objectsIn, read, topic, wordsOf } from './kit.ts'

const forever = { 'retention.ms': '-1' }

t.test('transactions cross the chunks of a topic that only --tier makes tiered', async t => {
  const { kafka, run, refuses, restore, url } = await openSite(t)
  const log = kafka.create(topic, forever).write(`deleted ${large('a')}`)
    .transact(1, large('b')).transact(2, large('aborted')).write(large('c'), { timestamp: timestamp + 5 }).elect()
    .transact(2, large('aborted')).finish(2, 'abort').transact(1, large('d')).finish(1, 'commit')
    .write(large('e')).write(large('f'))
  log.start = 1
  kafka.create('table', { 'cleanup.policy': 'compact' })
  await refuses(/--tier order names no imported topic.*orders[^]*compacted topics cannot/, '--tier', 'order,table')
  const { id, stderr } = await run('--final', '--tier', topic)
  t.match(stderr, /stay on the disks until you set local.retention.*: orders/)
  const { address } = await restore(id)
  await using sdk = new RingMQ({ brokers: address, timeout: 60_000 })
  t.same(await read(sdk), ['1:a', '2:b', '4:c', '7:d', '9:e', '10:f'])
  t.ok((await sdk.admin().getTopicStorage(topic))[0]!.localBytes < 100_000, 'only the last chunk is in the log')
  const compared = await runHere(t, [
    'backup',
    'compare',
    '--full',
    '--broker',
    address,
    '--kafka',
    `127.0.0.1:${kafka.port}`
  ])
  t.match(compared.stdout, /found no differences/)
  await using reader = sdk.reader({ topic, from: { time: new Date(timestamp + 1) } })
  t.equal((await reader[Symbol.asyncIterator]().next()).value!.offset, 4, 'a search by time finds its chunk')
  await sdk.admin().alterTopic(topic, { 'retention.bytes': '150000' })
  await until(() => objectsIn(join(url, '..', id, 'archive')).every(({ end }) => end > 7))
  t.same(wordsOf(await read(sdk)), [...'def'], 'imported extents expire like others')
})
