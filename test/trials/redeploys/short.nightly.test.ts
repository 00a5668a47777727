/** A short round of `npm run trial redeploys`. */
import t from 'tap'
import { temporaryFolder } from '../../broker/kit.ts'
import { runTrial } from './trial.ts'

t.test('the example services lose and repeat nothing in rolling deployments', async t => {
  const results = await runTrial({
    folder: await temporaryFolder(t),
    deployments: 3,
    workMsMax: 4000,
    seed: 1,
    hasHopeless: false
  })
  for (const { service, orders, problems } of results) {
    t.ok(orders > 0)
    t.strictSame(problems, [], service)
  }
})
