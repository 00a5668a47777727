/** What a thread passes on to the archive's helper. */
import { setImmediate as nextTurn } from 'node:timers/promises'
import t from 'tap'
import type { ArchiveRequests } from '../../../src/storage/tiering/requests.ts'
import { systemClock } from '../../../src/base/clock.ts'
import { createMetrics } from '../../../src/runtime/metrics/metrics.ts'
import {
  ArchiveSupport,
  type ArchiveSupportOptions,
  sentChecksMax
} from '../../../src/broker/archive/archive-support.ts'

t.test('many partitions start at once, and only a few have their extents copied to the helper', async t => {
  const config = { dataDir: '/data', archiveStore: '/history', archiveCacheBytes: 1 << 20 }
  const options = {
    init: { config, membership: { member: 1 }, metrics: createMetrics(1) },
    clock: systemClock,
    metadata: () => ({ cluster: { brokers: [{ member: 1 }] } }),
    history: () => ({})
  }
  const gate = Promise.withResolvers<any>()
  let sent = 0
  const run = () => {
    sent++
    return gate.promise
  }
  const support = new ArchiveSupport(options as unknown as ArchiveSupportOptions, { run, close: async () => {} })
  const checks = Array.from({ length: 3 * sentChecksMax }, () => support.run('check', {} as ArchiveRequests['check']))
  await nextTurn()
  t.equal(sent, sentChecksMax)
  gate.resolve({ result: { losses: [], repaired: [] } })
  await Promise.all(checks)
  t.equal(sent, checks.length)
})
