/** A tiny turn of every replicated load of `bench/compare.ts`. test/sim/steady has the limits of its counts. */
import t from 'tap'
import { replicaGroups } from '../../../bench/compare/replica-cases.ts'
import { messagesCase } from '../../../bench/compare/replica-turns.ts'
import { startTarget } from '../../../bench/compare/targets.ts'
import { projectRoot } from '../../support/folders.ts'
import { stopWarmTools } from '../../../bench/peers/warm-tools.ts'

const groups = replicaGroups(true)
/** A slow machine needs longer heartbeat intervals and election timeouts. */
const flags = ['--raft-heartbeat-rtt', '8', '--raft-election-rtt', '20']

const brokers = await startTarget({ name: 'this', root: projectRoot, threads: 1, flags, hasTlsLinks: true }, groups[0]!)
t.teardown(brokers.stop)
t.teardown(stopWarmTools)

t.test('the probe counts messages and file operations', async t => {
  const work = await messagesCase(t.name, { partitions: 30, hasKeys: true, consumers: 2, messages: 80_000, tailMs: 0 })
    .open(brokers)
  const { details } = await work.turn()
  await work.close!()
  for (const name of ['messages for fetches', 'appends and acknowledgements', 'segment writes', 'journal writes']) {
    t.ok(details![`per batch: ${name}`]! > 0, name, { details })
  }
})

t.test('every row gives figures', async t => {
  for (const benchCase of groups.flatMap(({ cases }) => cases)) {
    const work = await benchCase.open(brokers)
    const { ranSeconds, seconds, details } = await work.turn()
    await work.close?.()
    t.ok([ranSeconds, seconds, ...Object.values(details!)].every(Number.isFinite), benchCase.name, { details })
  }
})
