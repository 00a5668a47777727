/** Large messages and large requests: each batch must fit into one replication request, and no turn may take long. */
import t from 'tap'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { Codec, compress } from '../../../../src/protocol/record/compression.ts'
import { encodeRecords, frameBatch, type RecordInput } from '../../../../src/protocol/record/records.ts'
import { done, later, setUp } from './kit.ts'

/** A small batch that unpacks to a large one. */
function packed (records: readonly RecordInput[]): object {
  return {
    kind: 'append',
    acks: -1,
    records: frameBatch(
      { records, attributes: Codec.gzip, timestamp: 1_700_000_000_000 },
      compress(Codec.gzip, encodeRecords(records))
    )
  }
}

t.test('a batch that would be too large for the links between brokers is refused', async t => {
  const { cluster, leader } = await setUp()
  const { logEndOffset } = leader.log
  const whole = 'x'.repeat(31 << 20)
  t.match(
    await cluster.call(leader, packed([later(whole, 1000)])),
    { errorCode: ErrorCode.MESSAGE_TOO_LARGE },
    'a message'
  )
  t.match(await cluster.call(leader, packed([{ value: whole }, later('x', 1000)])), {
    errorCode: ErrorCode.MESSAGE_TOO_LARGE
  }, 'what is left of a batch without them')
  t.equal(leader.log.logEndOffset, logEndOffset, 'nothing was written')
  t.match(await cluster.call(leader, packed([later('x'.repeat(1 << 20), 1000)])), { errorCode: ErrorCode.NONE })
  await done(cluster)
})

t.test('many questions at once are answered in several turns', async t => {
  const { cluster, leader } = await setUp({ initial: [1] })
  const messages = Array.from({ length: 10_000 }, () => ({ offset: 5, ownId: null }))
  const queries = [1, 2, 3].map(() => cluster.ask(leader, { kind: 'pending-command', action: 'query', messages }))
  const onReply = (): number => queries.filter(request => cluster.respond(leader, request) !== undefined).length
  await cluster.run(0.5)
  t.equal(onReply(), 2)
  await cluster.run(2)
  t.equal(onReply(), 3)
  await done(cluster)
})
