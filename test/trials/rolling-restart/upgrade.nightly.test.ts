/** A short round of `npm run trial rolling-restart` that begins with brokers of the last release. */
import t from 'tap'
import { featureRange } from '../../../src/protocol/domain/versions.ts'
import { openRelease, withoutRelease } from '../last-release.ts'
import { rollingRestart } from './rolling-restart.ts'
import { backlogBytes, short } from './short-round.ts'

t.test('an upgrade under load can go by the readiness probe', { skip: withoutRelease }, async t => {
  const { root, level } = openRelease()
  const report = await rollingRestart({ ...short, restarts: 3, before: root })
  t.ok(report.copiedBytes >= backlogBytes, `ready with ${report.copiedBytes} bytes, in sync with ${report.inSyncBytes}`)
  t.same(report.levels, [level, level, level, featureRange.max])
  t.same([report.failures, report.lost], [[], 0])
})
