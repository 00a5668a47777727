/** The cases with delayed messages, one after the other on one cluster, with few messages: `npm run test:cluster -- --cases delayed` sends many. */
import t from 'tap'
import { openNetwork } from '../network.ts'
import { Skipped } from '../round.ts'
import { delayedCases } from './cases.ts'
import { Stage } from './stage.ts'

// A busy machine is no failure.
t.setTimeout(600_000)

const options = { network: await openNetwork('plain', 3), seed: 2, root: undefined, messages: 500, say: (line: string) => t.comment(line) }
const stage = await Stage.open({ ...options, smallDisks: true }).catch(async (error: unknown) => {
  if (!(error instanceof Skipped)) throw error
  return await Stage.open({ ...options, smallDisks: false })
})
t.teardown(async () => await stage[Symbol.asyncDispose]())

for (const [name, { needs, show }] of Object.entries(delayedCases)) {
  const lacks = needs === 'small disk' && stage.disks.length === 0
  t.test(name, { skip: lacks ? 'no small disk can be mounted here' : false }, async t => {
    // A case may leave a broker down.
    await stage.cluster.repair()
    t.pass(await show(stage).catch((error: unknown) => { throw stage.cluster.withLogs(error) }))
  })
}
