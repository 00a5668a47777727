/** The cases with delayed messages, with few messages: `npm run test:cluster -- --cases delayed` sends many. */
import t from 'tap'
import { openNetwork } from '../network.ts'
import { Skipped } from '../round.ts'
import { delayedCases } from './cases.ts'
import { Stage } from './stage.ts'

// A busy machine is no failure.
t.setTimeout(600_000)

for (const [name, { needs, show }] of Object.entries(delayedCases)) {
  // Each case has a cluster of its own: what one leaves behind would decide how the next one goes.
  t.test(name, async t => {
    const network = await openNetwork('plain', 3)
    const options = { network, seed: 2, root: undefined, messages: 500, say: (line: string) => t.comment(line) }
    try {
      await using stage = await Stage.open({ ...options, smallDisks: needs === 'small disk' })
      t.pass(
        await show(stage).catch((error: unknown) => {
          throw stage.cluster.withLogs(error)
        })
      )
    } catch (error) {
      if (!(error instanceof Skipped)) throw error
      t.pass(name, { skip: error.message })
    }
  })
}
