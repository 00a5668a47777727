/** Requests for the partition of a message group that get none are counted. */
import t from 'tap'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { metrics } from '../../../../src/runtime/metrics/metrics.ts'
import { orderedSlots } from '../../../../src/protocol/apis/ordered-slots.ts'
import { NetworkKit, topic } from '../../network-kit.ts'

t.test('no majority gives a slot its partition', async t => {
  let errorCode: number = ErrorCode.NOT_CONTROLLER
  const kit = await NetworkKit.open(t, {
    controller: (message, out) =>
      out.tell(
        message.replyTo,
        {
          kind: 'slots-assigned',
          correlation: message.correlation,
          errorCode,
          errorMessage: null,
          partitions: errorCode === 0 ? [0] : []
        } as never
      )
  })
  const client = await kit.connect(t)
  t.match(await client.call(orderedSlots, 0, { name: topic, slots: [7] }), { errorCode, partitions: [] })
  t.equal(kit.metrics.at(metrics.orderedRoutingFailures), 1)
  errorCode = ErrorCode.NONE
  t.match(await client.call(orderedSlots, 0, { name: topic, slots: [7] }), { errorCode, partitions: [0] })
  t.equal(kit.metrics.at(metrics.orderedRoutingFailures), 1)
})
