/** A small folder of a single broker, which holds what the release stores only after an accident. */
import { globSync } from 'node:fs'
import type { Test } from 'tap'
import { flipText } from '../../support/bit-flips.ts'
import { until } from '../../support/until.ts'
import { createTopic } from '../0.1.0-second/store.ts'
import { send } from '../0.5.0/history.ts'
import type { Archive } from '../kit/archive.ts'
import { importPackage, install } from '../kit/installation.ts'

/** The broker has listed a damaged segment, and has no other replica from which to repair it. */
export async function writeDamaged (t: Test, archive: Archive, root: string): Promise<void> {
  const brokers = await install(t, 1)
  await brokers.start({ roots: [root] })
  {
    await using clients = await brokers.connect(await importPackage(root))
    const topic = await createTopic(clients, 'orders', { 'retention.ms': '-1' })
    for (const word of ['old', 'new']) await send(clients, topic, word)
    await brokers.stop()
    await brokers.start({ roots: [root] })
    flipText(brokers.cluster.nodes[0]!.dataDir, (await clients.sdk.admin().getTopicInfo(topic)).id, 'old 0')
    await using reader = clients.sdk.reader({ topic })
    await t.rejects(reader.fetch({ partition: 0, offset: 0 }), { code: 'CORRUPT_MESSAGE' })
    await until(() => globSync('*/topics/*/damage', { cwd: brokers.folder }).length === 1, 'the damage is listed')
  }
  await brokers.stop()
  archive.pack('damaged', brokers.folder)
}
