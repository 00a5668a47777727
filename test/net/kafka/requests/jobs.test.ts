/** The handlers of the job APIs reject some requests before they ask the leader. */
import t from 'tap'
import { ErrorCode } from '../../../../src/base/domain/error-code.ts'
import { schedulesLevel } from '../../../../src/base/versions.ts'
import { handleJobChildren, handleJobWait } from '../../../../src/net/kafka/requests/job-statuses.ts'
import { handleJobFinish, handleJobLimits, handleJobPut } from '../../../../src/net/kafka/requests/jobs.ts'
import { handleScheduleList, handleScheduleSet } from '../../../../src/net/kafka/requests/schedules.ts'

type Handler = (exchange: never, request: never, context: never) => boolean

/** The context has no gateway, so a request that is passed on throws. */
function responseTo (handler: Handler, request: object, featureLevel = schedulesLevel): unknown {
  let response: unknown
  const exchange = { version: 1, respond: (given: unknown) => (response = given) }
  handler(exchange as never, request as never, { metadata: { cluster: { featureLevel } } } as never)
  return response
}

const body = new Uint8Array()
const job = {
  tube: 'a',
  priority: 1,
  delayMs: 0,
  ttrMs: 1,
  ownId: '',
  body,
  key: '',
  keepMs: 0,
  parent: -1,
  onChildFailure: 0
}
const finished = { id: 1, token: 1, to: 0, delayMs: 0, priority: -1, error: '', value: null }
const wait = { token: 1, isNew: true, removedIds: [], ids: [1], maxWaitMs: 0 }

t.test('below the feature level, the error names it', async t => {
  const requests = [
    [handleJobPut, { jobs: [{ ...job, key: 'anna' }] }],
    [handleJobFinish, { jobs: [{ ...finished, value: body }] }],
    [handleJobWait, wait],
    [handleJobChildren, { parents: [1], after: 0, limit: 1 }],
    [handleJobLimits, { tube: 'a', concurrency: 1 }],
    [handleScheduleSet, { topic: 'a' }],
    [handleScheduleList, { topic: '' }]
  ] as const
  for (const [handler, request] of requests) {
    const expected = { errorCode: ErrorCode.UNSUPPORTED_VERSION, errorMessage: /level 13, and the cluster is at 12/ }
    t.match(responseTo(handler, request, schedulesLevel - 1), expected, handler.name)
  }
})

t.test('a request beyond the bounds gets an error that names the cause', async t => {
  const { INVALID_REQUEST, MESSAGE_TOO_LARGE } = ErrorCode
  const cases = [
    [handleJobPut, { jobs: [{ ...job, parent: 0 }] }, INVALID_REQUEST, /must be a later job/],
    [handleJobPut, { jobs: [{ ...job, keepMs: -1 }] }, INVALID_REQUEST, /cannot be kept/],
    [handleJobFinish, { jobs: [{ ...finished, value: new Uint8Array(65_537) }] }, MESSAGE_TOO_LARGE, /result .* 65536/],
    [handleJobFinish, { jobs: [{ ...finished, to: 3, value: new Uint8Array(1025) }] }, MESSAGE_TOO_LARGE, /progress/],
    [handleJobWait, { ...wait, ids: Array(10_001).fill(1) }, INVALID_REQUEST, /10000 job ids/],
    [handleJobWait, { ...wait, removedIds: [-1] }, INVALID_REQUEST, /negative/]
  ] as const
  for (const [handler, request, errorCode, errorMessage] of cases) {
    t.match(responseTo(handler, request), { errorCode, errorMessage })
  }
})
