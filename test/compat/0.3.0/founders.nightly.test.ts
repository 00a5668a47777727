/** The release restores a backup differently, so it must not found a cluster together with this version. */
import { join } from 'node:path'
import t from 'tap'
import { BrokerProcess } from '../../support/broker-process.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { openStore } from '../../../src/storage/objects/open-store.ts'
import { sampleId, writeSample } from '../../backup/restore/sample-backup.ts'
import { freePort } from '../../support/ports.ts'
import { openRelease, withoutRelease } from './release.ts'

t.test('founders of different releases refuse to restore together', { skip: withoutRelease }, async t => {
  const [folder, { root, level }] = [await temporaryFolder(t), openRelease()]
  const store = join(folder, 'store')
  await writeSample(await openStore(store, { create: true }), { featureLevel: level })
  const endpoints = [await freePort(), await freePort()].map(port => `127.0.0.1:${port}`).sort()
  const brokers = endpoints.map((address, index) => BrokerProcess.spawn({
    dataDir: join(folder, `b${index}`),
    flags: ['--threads', '1', '--node-id', `b${index}`, '--raft-addr', address],
    env: { RINGMQ_DISCOVERY_ENDPOINTS: endpoints.join(), RINGMQ_RESTORE_FROM: store, RINGMQ_RESTORE_BACKUP: sampleId },
    ...index === 0 && { root }
  }))
  await t.rejects(Promise.race(brokers.map(broker => broker.ready())), /another version|starts from backup \S+_level/)
  await Promise.all(brokers.map(broker => broker.kill()))
})
