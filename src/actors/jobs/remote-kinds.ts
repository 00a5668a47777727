/** The schemas of the job requests and responses that brokers exchange. Every field is validated before it is used. */
import {
  type Guard,
  integerOf,
  isAmount,
  isBoolean,
  isBytes,
  listOf,
  objectOf,
  oneOf,
  optional
} from '../../base/encoding/guards.ts'
import type { ActorId } from '../../base/ids.ts'
import { isTubeName, jobBounds } from '../../domain/job-bounds.ts'
import { problemOfJobs } from '../../domain/job-options.ts'
import { remoteKind as kind } from '../../replica/remote-kind.ts'
import type { RemoteKind, RemoteKinds } from '../../replica/link-messages.ts'
import { idempotencyKeyBytesMax, isRetryToken, ttrMsMax } from './messages.ts'
import type {
  AbandonJobs,
  CancelJob,
  ChildrenListed,
  ClaimedJob,
  ClaimJob,
  ClaimJobs,
  EndClaim,
  EndWait,
  ExtendJob,
  FindJob,
  FindStatuses,
  FinishJob,
  JobCaller,
  JobCancelled,
  JobDone,
  JobFound,
  JobMessage,
  JobOutcome,
  JobsClaimed,
  JobsKicked,
  JobsPut,
  JobState,
  JobStatus,
  JobStatuses,
  KeyCounts,
  KickJobs,
  ListChildren,
  ListTubes,
  NewJob,
  OnChildFailure,
  PauseTube,
  PutJobs,
  RetryToken,
  SearchStep,
  SeenJob,
  SetLimits,
  TubeCounts,
  TubeLimits,
  TubesListed,
  UseTubes,
  WaitJobs
} from './messages.ts'

type RemoteReply =
  JobsPut |
  JobsClaimed |
  JobDone |
  JobCancelled |
  JobsKicked |
  JobFound |
  TubesListed |
  JobStatuses |
  ChildrenListed

/** No real request has a longer list, so a longer one is treated as malformed. */
const listMax = 1_000_000
const isCount = integerOf(0)
const mayCount = optional(isCount)
const mayFlag = optional(isBoolean)
const isId = integerOf(1)
const isUint32 = integerOf(0, 2 ** 32 - 1)
/** A tube name has at most 200 bytes of UTF-8, which fits into a log entry. */
const isTube: Guard<string> = (value): value is string => typeof value === 'string' && isTubeName(value)
const isTubeOrNone: Guard<string> = (value): value is string => value === '' || isTube(value)
const isState = oneOf<JobState>('ready', 'delayed', 'reserved', 'buried', 'blocked', 'failed', 'done')
const isErrorCode = integerOf(-1, 2 ** 15 - 1)

const isIdempotencyKey: Guard<string> = (value): value is string =>
  typeof value === 'string' && Buffer.byteLength(value) <= idempotencyKeyBytesMax

const isText: Guard<string> = value => typeof value === 'string'
const mayText = optional(isText)
const mayBytes = optional(isBytes)
const mayPolicy = optional(oneOf<OnChildFailure>('fail', 'run'))
const mayOutcome = optional(oneOf<JobOutcome>('completed', 'failed', 'cancelled'))
const isKey: Guard<string> = (value): value is string =>
  typeof value === 'string' && value !== '' && Buffer.byteLength(value) <= jobBounds.keyBytesMax
const mayBytesUpTo = (bytesMax: number): Guard<Uint8Array | undefined> =>
  optional((value): value is Uint8Array => isBytes(value) && value.length <= bytesMax)
const mayTextUpTo = (bytesMax: number): Guard<string | undefined> =>
  optional((value): value is string => isText(value) && Buffer.byteLength(value) <= bytesMax)
const hasRetryFields = objectOf<RetryToken>({ sender: isText, sequence: isCount, ageMs: isCount, timeoutMs: isCount })
const retry = optional((value): value is RetryToken => hasRetryFields(value) && isRetryToken(value))
const ids = listOf(isCount, listMax)
const caller = optional(objectOf<JobCaller>({ principal: isText, host: isText, listener: isText }))

const newJob: Guard<NewJob> = objectOf<NewJob>({
  tube: isTube,
  priority: isUint32,
  delayMs: isAmount,
  ttrMs: integerOf(1, ttrMsMax),
  ownId: isIdempotencyKey,
  body: isBytes,
  key: optional(isKey),
  keepMs: optional(isId),
  parent: mayCount,
  onChildFailure: mayPolicy,
  keepFailedMs: optional(isId),
  debounceId: mayText,
  trace: mayTextUpTo(jobBounds.traceBytesMax)
})
const areJobs = listOf(newJob, listMax)
const newJobs: Guard<readonly NewJob[]> = (value): value is readonly NewJob[] =>
  areJobs(value) && problemOfJobs(value) === undefined
const described = {
  id: isId,
  tube: isTube,
  priority: isUint32,
  ttrMs: isCount,
  attempts: isCount,
  crashes: mayCount,
  key: mayText,
  keepsResult: mayFlag,
  runKey: mayText,
  trace: mayText,
  body: isBytes
}
const claimedJob = objectOf<ClaimedJob>(described)
const seenJob = objectOf<SeenJob>({
  ...described,
  state: isState,
  createdMs: isAmount,
  delayMs: isAmount,
  remainingMs: isAmount,
  reserves: isCount,
  timeouts: isCount,
  releases: isCount,
  buries: isCount,
  kicks: isCount,
  lastError: mayText,
  stack: mayText,
  debounceId: mayText,
  keepFailedMs: mayCount,
  progress: mayBytes,
  keepMs: mayCount,
  parent: mayCount,
  children: mayCount,
  unfinishedChildren: mayCount,
  onChildFailure: mayPolicy,
  outcome: mayOutcome,
  resultDropped: mayFlag
})
const statuses = {
  errorCode: isErrorCode,
  jobs: listOf(
    objectOf<JobStatus>({
      id: isCount,
      state: (value): value is JobStatus['state'] => value === 'unknown' || isState(value),
      tube: isTubeOrNone,
      outcome: mayOutcome,
      isGone: mayFlag,
      result: mayBytes,
      resultDropped: mayFlag,
      progress: mayBytes,
      lastError: mayText
    }),
    listMax
  ),
  hasMore: isBoolean
}
const tubeLimits = objectOf<TubeLimits>({
  concurrency: isCount,
  keyConcurrency: isCount,
  rate: isCount,
  perMs: isCount,
  burst: isCount,
  attemptsMax: isCount,
  isStrict: mayFlag
})
const tubeCounts = objectOf<TubeCounts>({
  name: isTube,
  urgent: isCount,
  ready: isCount,
  delayed: isCount,
  reserved: isCount,
  buried: isCount,
  blocked: mayCount,
  failed: mayCount,
  done: mayCount,
  limits: optional(tubeLimits),
  heldBy: optional(oneOf('pause', 'concurrency', 'rate', 'keyConcurrency')),
  keys: mayCount,
  keysAtLimit: mayCount,
  busiestKeys: optional(listOf(objectOf<KeyCounts>({ key: isText, ready: isCount, reserved: isCount }), listMax)),
  oldestReadyMs: isAmount,
  waiting: isCount,
  using: isCount,
  watching: isCount,
  put: isCount,
  deleted: isCount,
  timeouts: isCount,
  pauses: isCount,
  exhausted: mayCount,
  pauseMs: isAmount,
  pauseLeftMs: isAmount
})
const tubeUse: Guard<readonly [string, number, number]> = (value): value is readonly [string, number, number] =>
  Array.isArray(value) && value.length === 3 && isTube(value[0]) && isCount(value[1]) && isCount(value[2])

const kinds: Readonly<Record<JobMessage['kind'] | RemoteReply['kind'], RemoteKind>> = {
  'put-jobs': kind<PutJobs>({ jobs: newJobs, retry }, 'jobs-put'),
  'claim-jobs': kind<ClaimJobs>(
    { tubes: listOf(isTube, listMax), limit: isId, token: isId, waitMs: isAmount, caller },
    'jobs-claimed'
  ),
  'claim-job': kind<ClaimJob>({ id: isCount, token: isId, caller }, 'jobs-claimed'),
  'finish-job': kind<FinishJob>({
    id: isCount,
    token: isCount,
    to: oneOf('deleted', 'ready', 'buried'),
    delayMs: isAmount,
    priority: integerOf(-1, 2 ** 32 - 1),
    postpone: mayFlag,
    error: mayText,
    result: mayBytesUpTo(jobBounds.resultBytesMax),
    resultDropped: mayFlag,
    isLate: mayFlag,
    mayBeLate: mayFlag,
    stack: mayTextUpTo(jobBounds.stackBytesMax),
    retry,
    caller
  }, 'job-done'),
  'cancel-job': kind<CancelJob>({ id: isCount, retry, caller }, 'job-cancelled'),
  'extend-job': kind<ExtendJob>({
    id: isCount,
    token: isCount,
    progress: mayBytesUpTo(jobBounds.progressBytesMax),
    caller
  }, 'job-done'),
  'kick-jobs': kind<KickJobs>({ tube: isTube, limit: isCount, buriedOnly: mayFlag }, 'jobs-kicked'),
  'find-job': kind<FindJob>(
    {
      id: isCount,
      tube: isTubeOrNone,
      state: isState,
      limit: isId,
      withBody: isBoolean,
      ownId: mayText,
      search: optional(objectOf<SearchStep>({ text: isText, inAnyState: isBoolean, cursor: isText })),
      caller
    },
    'job-found'
  ),
  'pause-tube': kind<PauseTube>({ tube: isTube, pauseMs: isAmount, isEndless: mayFlag, retry }, 'job-done'),
  'list-tubes': kind<ListTubes>({ tube: isTubeOrNone, limit: isCount, caller }, 'tubes-listed'),
  'find-statuses': kind<FindStatuses>({ ids, caller }, 'job-statuses'),
  'list-children': kind<ListChildren>({ parents: ids, after: isCount, limit: isId, caller }, 'children-listed'),
  'wait-jobs': kind<WaitJobs>(
    { token: isId, isNew: isBoolean, remove: ids, add: ids, waitMs: isAmount, caller },
    'job-statuses'
  ),
  'set-limits': kind<SetLimits>({ tube: isTube, limits: tubeLimits, retry }, 'job-done'),
  'end-wait': kind<EndWait>({ token: isId, caller }),
  'end-claim': kind<EndClaim>({ token: isId, isAbandoned: mayFlag, caller }),
  'abandon-jobs': kind<AbandonJobs>(
    { tokens: listOf(isId, listMax), postpone: mayFlag, wasReceived: mayFlag },
    'job-done'
  ),
  'use-tubes': kind<UseTubes>({ from: integerOf<ActorId>(0), tubes: listOf(tubeUse, listMax) }),

  'jobs-put': kind<JobsPut>({ errorCode: isErrorCode, errorMessage: mayText, ids, known: listOf(isCount, listMax) }),
  'jobs-claimed': kind<JobsClaimed>({ errorCode: isErrorCode, jobs: listOf(claimedJob, listMax) }),
  'job-done': kind<JobDone>({
    errorCode: isErrorCode,
    errorMessage: mayText,
    isDone: isBoolean,
    isRepeated: isBoolean
  }),
  'job-cancelled': kind<JobCancelled>({
    errorCode: isErrorCode,
    errorMessage: mayText,
    found: oneOf('cancelled', 'finished', 'unknown'),
    tube: isTubeOrNone
  }),
  'jobs-kicked': kind<JobsKicked>({ errorCode: isErrorCode, count: isCount }),
  'job-found': kind<JobFound>({ errorCode: isErrorCode, jobs: listOf(seenJob, listMax), cursor: mayText }),
  'job-statuses': kind<JobStatuses>(statuses),
  'children-listed': kind<ChildrenListed>({ ...statuses, counts: listOf(isCount, listMax) }),
  'tubes-listed': kind<TubesListed>({ errorCode: isErrorCode, tubes: listOf(tubeCounts, listMax), omitted: isCount })
}

export const remoteJobKinds: RemoteKinds = new Map(Object.entries(kinds))
