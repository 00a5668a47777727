/** Short rounds of `npm run trial rolling-restart`. An argument names another checkout for the first one. */
import t from 'tap'
import { featureRange } from '../../../src/base/versions.ts'
import { openRelease, withoutRelease } from '../../compat/0.3.0/release.ts'
import { rollingRestart } from './rolling-restart.ts'

t.setTimeout(900_000)

const backlogBytes = 24e6
const short = {
  limit: 'link',
  backlogBytes,
  bytesPerSecond: 6e6,
  partitions: 12,
  threads: 1,
  messagesPerSecond: 30,
  probe: { periodMs: 0, successes: 1 },
  // Elections on a busy machine would make leaders read some batches twice.
  flags: ['--raft-election-rtt', '60', '--log-flush', 'os']
} as const

t.test('a restarted broker is in sync and ready only when it has its backlog, which is read once', async t => {
  const root = process.argv[2]
  const report = await rollingRestart({ ...short, restarts: 1, before: root, after: root })
  t.ok(report.inSyncBytes >= backlogBytes, `in sync with ${report.inSyncBytes} bytes`)
  t.ok(report.copiedBytes >= backlogBytes, `ready with ${report.copiedBytes} bytes`)
  t.ok(report.readBytes <= 1.1 * report.copiedBytes, `the leaders read ${report.readBytes} bytes`)
  t.same([report.failures, report.lost], [[], 0])
})

t.test('an upgrade from be458845 under load can go by the readiness probe', { skip: withoutRelease }, async t => {
  const { root, level } = openRelease()
  const report = await rollingRestart({ ...short, restarts: 3, before: root })
  t.ok(report.copiedBytes >= backlogBytes, `ready with ${report.copiedBytes} bytes, in sync with ${report.inSyncBytes}`)
  t.same(report.levels, [level, level, level, featureRange.max])
  t.same([report.failures, report.lost], [[], 0])
})
