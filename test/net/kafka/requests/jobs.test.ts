/** The handlers of the job APIs reject some requests before they ask the leader. */
import t from 'tap'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { handleJobWait } from '../../../../src/net/kafka/requests/jobs/job-statuses.ts'
import { handleJobFinish } from '../../../../src/net/kafka/requests/jobs/job-finish.ts'
import { handleJobPut } from '../../../../src/net/kafka/requests/jobs/jobs.ts'
import type { Message } from '../../../../src/base/effect.ts'
import type { AnyApi } from '../../../../src/protocol/api.ts'
import { jobFind, jobFinish, jobPut } from '../../../../src/protocol/apis/jobs.ts'
import { NetworkKit } from '../../network-kit.ts'

type Handler = (exchange: never, request: never, context: never) => boolean

/** The gateway has no methods, so a request that is passed on throws. */
function responseTo (handler: Handler, request: object): unknown {
  let response: unknown
  const exchange = { version: 1, session: {}, respond: (given: unknown) => (response = given) }
  const context = { gateway: {} }
  handler(exchange as never, { retry: null, next: [], ...request } as never, context as never)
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
  onChildFailure: undefined,
  trace: '',
  debounceId: '',
  keepFailedMs: 0
}
const finished = { id: 1, token: 1, to: 'deleted', delayMs: 0, priority: -1, error: '', value: null, retry: null }
const wait = { token: 1, isNew: true, removedIds: [], ids: [1], maxWaitMs: 0 }

t.test('a request beyond the bounds gets an error that names the cause', async t => {
  const { INVALID_REQUEST, MESSAGE_TOO_LARGE } = ErrorCode
  const cases = [
    [handleJobPut, { jobs: [{ ...job, parent: 0 }] }, INVALID_REQUEST, /must be a later job/],
    [handleJobPut, { jobs: [{ ...job, keepMs: -1 }] }, INVALID_REQUEST, /cannot be kept/],
    [handleJobPut, { jobs: [{ ...job, keepFailedMs: -1 }] }, INVALID_REQUEST, /failed job cannot be kept/],
    [handleJobPut, { jobs: [{ ...job, debounceId: 'é'.repeat(128) }] }, INVALID_REQUEST, /255 bytes/],
    [handleJobPut, { jobs: [{ ...job, debounceId: 'd', ownId: 'key' }] }, INVALID_REQUEST, /both/],
    [handleJobPut, { jobs: [{ ...job, parent: 1 }, { ...job, debounceId: 'd' }] }, INVALID_REQUEST, /of a flow/],
    [handleJobFinish, { jobs: [{ ...finished, value: new Uint8Array(65_537) }] }, MESSAGE_TOO_LARGE, /result .* 65536/],
    [
      handleJobFinish,
      { jobs: [{ ...finished, to: 'extended', value: new Uint8Array(1025) }] },
      MESSAGE_TOO_LARGE,
      /progress/
    ],
    [handleJobWait, { ...wait, ids: Array(10_001).fill(1) }, INVALID_REQUEST, /10000 job ids/],
    [handleJobWait, { ...wait, removedIds: [-1] }, INVALID_REQUEST, /negative/]
  ] as const
  for (const [handler, request, errorCode, errorMessage] of cases) {
    t.match(responseTo(handler, request), { errorCode, errorMessage })
  }
})

t.test('an unknown code for a state or a policy is invalid, and leaves the connection open', async t => {
  const client = await (await NetworkKit.open(t, {})).connect(t)
  const requests: Array<[AnyApi, number, any]> = [
    [jobPut, 1, { jobs: [{ ...job, onChildFailure: 3 }] }],
    [jobFinish, 0, { jobs: [{ id: 1, to: 4 }] }],
    [jobFinish, 0, { jobs: [{ id: 1, to: 'deleted', from: 7 }] }],
    [jobFind, 0, { tube: 'a', state: -1 }]
  ]
  for (const [api, version, request] of requests) {
    t.match(await client.call(api, version, request), { errorCode: ErrorCode.INVALID_REQUEST }, api.name)
  }
})

t.test('a request that finds the queue still being created is known to have had no effect', async t => {
  const { LEADER_NOT_AVAILABLE, REQUEST_TIMED_OUT, NOT_CONTROLLER, INVALID_PARTITIONS } = ErrorCode
  const outcomes = [REQUEST_TIMED_OUT, NOT_CONTROLLER, ErrorCode.INVALID_REPLICATION_FACTOR, INVALID_PARTITIONS]
  const kit = await NetworkKit.open(t, {
    controller: ({ replyTo, correlation }, out) => {
      const results = [{ errorCode: outcomes.shift(), errorMessage: 'why' }]
      out.tell(replyTo, { kind: 'topics-created', correlation, results } as Message)
    }
  })
  const client = await kit.connect(t)
  for (const errorCode of [LEADER_NOT_AVAILABLE, LEADER_NOT_AVAILABLE, LEADER_NOT_AVAILABLE, INVALID_PARTITIONS]) {
    t.match(await client.call(jobPut, 0, { jobs: [job] }), { errorCode, errorMessage: 'why' })
  }
})
