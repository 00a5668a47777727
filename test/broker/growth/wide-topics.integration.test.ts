/** Topics with many partitions: how their changes are published, and what the CLI says while they are created. */
import { once } from 'node:events'
import t from 'tap'
import { Openings } from '../../../src/storage/maintenance/openings.ts'
import { MetadataCache } from '../../../src/net/gateway/metadata-cache.ts'
import { metadata } from '../../../src/protocol/apis/metadata.ts'
import { openBroker, openClient } from '../kit.ts'
import { createTopic } from '../requests.ts'
import { runHere } from '../../cli/in-process.ts'

t.test('new leaders are published without the rest of their topic', async t => {
  const client = await openClient(t, await openBroker(t))
  const changes = t.capture(MetadataCache.prototype, 'change', MetadataCache.prototype.change)
  await createTopic(client, 'wide', 120)
  t.equal(changes().flatMap(({ args: [{ topics }] }) => topics).length, 1, 'only its creation sends the whole topic')
  const { topics } = await client.call(metadata, 12, { topics: [{ name: 'wide' }], allowAutoTopicCreation: false })
  t.equal(topics[0]!.partitions.filter(({ errorCode }) => errorCode === 0).length, 120)
})

t.test('a creation that times out says that the topic may exist', async t => {
  const { address } = await openBroker(t)
  const gate = new EventTarget()
  t.capture(Openings.prototype, 'run', async (_: boolean, open: () => unknown) => await once(gate, 'open').then(open))
  const result = await runHere(t, ['topic', 'create', 'slow', '--broker', address, '--timeout', '5s'])
  gate.dispatchEvent(new Event('open'))
  t.match(result, { code: 6, stderr: /it may exist.*topic describe slow/ })
})
