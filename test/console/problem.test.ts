/** How the HTTP API reports the refusals of a full broker. */
import t from 'tap'
import { memoryShortageText } from '../../src/protocol/domain/refusal-texts.ts'
import { BrokerError, brokerError } from '../../src/client/errors/broker-error.ts'
import { ConnectionError } from '../../src/client/errors/connection-error.ts'
import { retryNames, settlementIdOf } from '../../src/client/retries/retry-names.ts'
import { problemOf, problemResponse, Refusal } from '../../src/console/api/problem.ts'
import { ErrorCode } from '../../src/protocol/domain/error-code.ts'

t.test('a refusal for lack of memory invites a later retry, unlike others with its code', async t => {
  const problem = problemOf(new BrokerError(ErrorCode.POLICY_VIOLATION, memoryShortageText('a')))
  t.has(problem, { status: 503, canRetry: true })
  t.equal(problemResponse(problem).headers.get('retry-after'), '10')
  t.has(problemOf(new BrokerError(ErrorCode.POLICY_VIOLATION, 'too many jobs')), { status: 409, canRetry: false })
})

t.test('an outage that a route has noticed invites a retry, but a cancelled request does not', async t => {
  t.has(problemOf(new Refusal(503, 'LEADER_NOT_AVAILABLE', 'orders/0 has no leader')), { canRetry: true })
  t.has(problemOf(new Refusal(503, 'CLOSED', 'a change may have taken effect')), { canRetry: false })
})

t.test('a failed connection names the broker', async t => {
  const error = new ConnectionError({ host: '127.0.0.1', port: 1 }, 'ECONNREFUSED', { node: 3 })
  t.match(problemOf(error), { status: 503, detail: /^broker 3 cannot be reached .*ECONNREFUSED.*try again/ })
})

t.test('a refused redrive names its role', async t => {
  const detailOf = (name: string): string =>
    problemOf(brokerError(ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED, null, { transactionalId: ['Write', name] }))
      .detail
  t.match(detailOf(settlementIdOf(retryNames('orders', 'billing'))), 'the role `redrive`')
  t.notMatch(detailOf('shop'), 'role')
})

t.test('a limit of the job queue can be retried, as in the SDK, and keeps its status', async t => {
  const error = new BrokerError(ErrorCode.POLICY_VIOLATION, 'at most 5 keys may have unfinished jobs')
  for (const path of ['/tubes/:tube/jobs', '/flows', '/tubes/:tube/limits']) {
    t.has(problemOf(error, { path }), { status: 409, code: 'POLICY_VIOLATION', canRetry: true }, path)
  }
  t.has(problemOf(error, { path: '/topics/:topic/messages' }), { canRetry: false })
})
