/** How the HTTP API reports the refusals of a full broker. */
import t from 'tap'
import { memoryShortageText } from '../../src/protocol/domain/memory-shortage.ts'
import { BrokerError } from '../../src/client/errors/broker-error.ts'
import { problemOf, problemResponse } from '../../src/console/api/problem.ts'
import { ErrorCode } from '../../src/protocol/domain/error-code.ts'

t.test('a refusal for lack of memory invites a later retry, unlike others with its code', async t => {
  const problem = problemOf(new BrokerError(ErrorCode.POLICY_VIOLATION, memoryShortageText('a')))
  t.has(problem, { status: 503, canRetry: true })
  t.equal(problemResponse(problem).headers.get('retry-after'), '10')
  t.has(problemOf(new BrokerError(ErrorCode.POLICY_VIOLATION, 'too many jobs')), { status: 409, canRetry: false })
})
