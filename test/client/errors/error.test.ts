/** Tests the properties and messages of the client's errors. */
import t from 'tap'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { BrokerError } from '../../../src/client/errors/broker-error.ts'
import { RingMQError } from '../../../src/index.ts'

t.test('an error says by both names whether the call may succeed later', async t => {
  for (const canRetry of [true, false]) {
    t.match(new RingMQError('TIMEOUT', 'no answer', { canRetry }), { canRetry, retriable: canRetry })
  }
})

t.test('errors of a cluster without a majority say that brokers may be down', async t => {
  for (const code of [ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.COORDINATOR_NOT_AVAILABLE]) {
    t.match(
      new BrokerError(code).message,
      /; the leader or a majority of the brokers may be down($|, or a full broker or a quota)/
    )
    t.equal(new BrokerError(code, 'a reason').message, 'a reason')
  }
  t.equal(new BrokerError(ErrorCode.INVALID_RECORD).message, 'invalid record')
})
