/** The short round of a case that the tiers of tests run. */
import t from 'tap'
import { openNetwork } from '../../../support/network.ts'
import { Skipped } from '../round.ts'
import type { DelayedCase } from './cases.ts'
import { Stage } from './stage.ts'

// A busy machine is no failure.
t.setTimeout(600_000)

/**
 * Runs a case as a test, with few messages and a cluster of its own, so that no case affects the next.
 * @param followers  cases that then use the same cluster, which saves its start
 */
export function testBriefly (name: string, first: DelayedCase, brokers: number, followers: DelayedCase[] = []): void {
  const { needs, flags } = first
  t.test(name, async t => {
    const network = await openNetwork('plain', brokers)
    const options = { network, seed: 2, root: undefined, messages: 500, say: (line: string) => t.comment(line) }
    try {
      await using stage = await Stage.open({ ...options, flags, smallDisks: needs === 'small disk' })
      for (const { show } of [first, ...followers]) {
        t.pass(
          await show(stage).catch((error: unknown) => {
            throw stage.cluster.withLogs(error)
          })
        )
      }
    } catch (error) {
      if (!(error instanceof Skipped)) throw error
      t.pass(name, { skip: error.message })
    }
  })
}
