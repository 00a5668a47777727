/** A short round of `npm run trial rolling-restart`. An argument names another checkout for it. */
import t from 'tap'
import { rollingRestart } from './rolling-restart.ts'
import { backlogBytes, short } from './short-round.ts'

t.test('a restarted broker is in sync and ready only when it has its backlog, which is read once', async t => {
  const root = process.argv[2]
  const report = await rollingRestart({ ...short, restarts: 1, before: root, after: root })
  t.ok(report.inSyncBytes >= backlogBytes, `in sync with ${report.inSyncBytes} bytes`)
  t.ok(report.copiedBytes >= backlogBytes, `ready with ${report.copiedBytes} bytes`)
  t.ok(report.readBytes <= 1.1 * report.copiedBytes, `the leaders read ${report.readBytes} bytes`)
  t.same([report.failures, report.lost], [[], 0])
})
