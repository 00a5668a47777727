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
import type { ActorId } from '../../base/domain/ids.ts'
import { remoteKind as kind } from '../../replica/remote-kind.ts'
import type { RemoteKind, RemoteKinds } from '../../replica/link-messages.ts'
import { idempotencyKeyBytesMax, ttrMsMax } from './messages.ts'
import type {
  AbandonJobs,
  ClaimedJob,
  ClaimJob,
  ClaimJobs,
  EndClaim,
  ExtendJob,
  FindJob,
  FinishJob,
  JobCaller,
  JobDone,
  JobFound,
  JobMessage,
  JobsClaimed,
  JobsKicked,
  JobsPut,
  JobState,
  KickJobs,
  ListTubes,
  NewJob,
  PauseTube,
  PutJobs,
  SeenJob,
  TubeCounts,
  TubesListed,
  UseTubes
} from './messages.ts'

type RemoteReply = JobsPut | JobsClaimed | JobDone | JobsKicked | JobFound | TubesListed

/** No real request has a longer list, so a longer one is treated as malformed. */
const listMax = 1_000_000
const isCount = integerOf(0)
const mayCount = optional(isCount)
const mayFlag = optional(isBoolean)
const isId = integerOf(1)
const isUint32 = integerOf(0, 2 ** 32 - 1)
/** A tube name has at most 200 bytes of UTF-8, which fits into a log entry. */
const isTube: Guard<string> = (value): value is string =>
  typeof value === 'string' && value.length > 0 && Buffer.byteLength(value) <= 200
const isTubeOrNone: Guard<string> = (value): value is string => value === '' || isTube(value)
const isState = oneOf<JobState>('ready', 'delayed', 'reserved', 'buried')
const isErrorCode = integerOf(-1, 2 ** 15 - 1)

const isIdempotencyKey: Guard<string> = (value): value is string =>
  typeof value === 'string' && Buffer.byteLength(value) <= idempotencyKeyBytesMax

const isText: Guard<string> = value => typeof value === 'string'
const caller = optional(objectOf<JobCaller>({ principal: isText, host: isText, listener: isText }))

const newJob: Guard<NewJob> = objectOf<NewJob>({
  tube: isTube,
  priority: isUint32,
  delayMs: isAmount,
  ttrMs: integerOf(1, ttrMsMax),
  ownId: isIdempotencyKey,
  body: isBytes
})
const described = {
  id: isId,
  tube: isTube,
  priority: isUint32,
  ttrMs: isCount,
  attempts: isCount,
  crashes: mayCount,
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
  lastError: optional(isText)
})
const tubeCounts = objectOf<TubeCounts>({
  name: isTube,
  urgent: isCount,
  ready: isCount,
  delayed: isCount,
  reserved: isCount,
  buried: isCount,
  oldestReadyMs: isAmount,
  waiting: isCount,
  using: isCount,
  watching: isCount,
  put: isCount,
  deleted: isCount,
  timeouts: isCount,
  pauses: isCount,
  pauseMs: isAmount,
  pauseLeftMs: isAmount
})
const tubeUse: Guard<readonly [string, number, number]> = (value): value is readonly [string, number, number] =>
  Array.isArray(value) && value.length === 3 && isTube(value[0]) && isCount(value[1]) && isCount(value[2])

const kinds: Readonly<Record<JobMessage['kind'] | RemoteReply['kind'], RemoteKind>> = {
  'put-jobs': kind<PutJobs>({ jobs: listOf(newJob, listMax) }, 'jobs-put'),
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
    error: optional(isText),
    caller
  }, 'job-done'),
  'extend-job': kind<ExtendJob>({ id: isCount, token: isCount, caller }, 'job-done'),
  'kick-jobs': kind<KickJobs>({ tube: isTube, limit: isCount }, 'jobs-kicked'),
  'find-job': kind<FindJob>(
    { id: isCount, tube: isTubeOrNone, state: isState, limit: isId, withBody: isBoolean, caller },
    'job-found'
  ),
  'pause-tube': kind<PauseTube>({ tube: isTube, pauseMs: isAmount }, 'job-done'),
  'list-tubes': kind<ListTubes>({ tube: isTubeOrNone, limit: isCount, caller }, 'tubes-listed'),
  'end-claim': kind<EndClaim>({ token: isId, isAbandoned: mayFlag, caller }),
  'abandon-jobs': kind<AbandonJobs>({ tokens: listOf(isId, listMax), postpone: mayFlag }, 'job-done'),
  'use-tubes': kind<UseTubes>({ from: integerOf<ActorId>(0), tubes: listOf(tubeUse, listMax) }),

  'jobs-put': kind<JobsPut>({ errorCode: isErrorCode, ids: listOf(isId, listMax), known: listOf(isCount, listMax) }),
  'jobs-claimed': kind<JobsClaimed>({ errorCode: isErrorCode, jobs: listOf(claimedJob, listMax) }),
  'job-done': kind<JobDone>({ errorCode: isErrorCode, isDone: isBoolean, isRepeated: isBoolean }),
  'jobs-kicked': kind<JobsKicked>({ errorCode: isErrorCode, count: isCount }),
  'job-found': kind<JobFound>({ errorCode: isErrorCode, jobs: listOf(seenJob, listMax) }),
  'tubes-listed': kind<TubesListed>({ errorCode: isErrorCode, tubes: listOf(tubeCounts, listMax), omitted: isCount })
}

export const remoteJobKinds: RemoteKinds = new Map(Object.entries(kinds))
