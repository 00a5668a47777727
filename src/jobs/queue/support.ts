/** Checks that a storage has an optional feature, because it would ignore the feature's options silently. */
import { jobFields, keyBytesMax } from '../../protocol/domain/job-fields.ts'
import { isSlowKeyRate, keyRateOf, type KeyRateLimits } from '../../protocol/domain/key-rate.ts'
import { RingMQError } from '../../client/errors/error.ts'
import { checkedText } from './arguments.ts'
import type { JobStorage, NewJob } from '../storage/storage.ts'
import type { ControlStorage, ScheduleControlStorage } from '../storage/storage-control.ts'
import type { FlowStorage, LimitStorage, ResultStorage, ScheduleStorage } from '../storage/storage-features.ts'

export interface Features {
  readonly results: ResultStorage
  readonly flows: FlowStorage
  readonly limits: LimitStorage
  readonly schedules: ScheduleStorage
  readonly control: ControlStorage
  readonly scheduleControl: ScheduleControlStorage
}

const features = {
  results: { method: 'status', name: 'results and progress' },
  flows: { method: 'putFlow', name: 'flows' },
  limits: { method: 'setLimits', name: 'keys and limits' },
  schedules: { method: 'setSchedule', name: 'schedules' },
  control: { method: 'cancel', name: 'control of jobs (add, cancel, findId, pause, search, debounceId, keepFailed)' },
  scheduleControl: { method: 'findSchedule', name: 'control of schedules, or scheduled flows' }
} as const

/** @throws RingMQError  NOT_SUPPORTED */
export function withFeature<Name extends keyof Features> (storage: JobStorage, feature: Name): Features[Name] {
  const { method, name } = features[feature]
  if (storage[method] !== undefined) return storage as unknown as Features[Name]
  throw unsupported(name)
}

/** @throws RingMQError  NOT_SUPPORTED */
export function checkKeyLimits (storage: JobStorage, option: 'keyRate' | 'holdKey'): void {
  if (storage.hasKeyLimits !== true) throw unsupported(option)
}

/** Returns the fairness key by which a call chooses jobs. @throws RingMQError  INVALID_ARGUMENT; NOT_SUPPORTED */
export function chosenKey (storage: JobStorage, key: unknown): string | undefined {
  if (key !== undefined) withFeature(storage, 'limits')
  return checkedText('key', key, keyBytesMax)
}

/** @throws RingMQError  NOT_SUPPORTED; INVALID_ARGUMENT if the rate is too slow for the storage */
export function checkKeyRate (storage: JobStorage, limits: KeyRateLimits): void {
  if (storage.hasSlowKeyRates !== true && isSlowKeyRate(keyRateOf(limits))) {
    const remedy = 'for a slower pace, use BrokerStorage, or postpone a job with holdKey'
    throw new RingMQError('INVALID_ARGUMENT', `keyRate must allow at least one job a minute in this storage; ${remedy}`)
  }
  checkKeyLimits(storage, 'keyRate')
}

const unsupported = (name: string): RingMQError =>
  new RingMQError(
    'NOT_SUPPORTED',
    `the queue's storage does not support ${name}; BrokerStorage, SQLiteStorage and MemoryStorage do`
  )

/** @throws RingMQError  NOT_SUPPORTED */
export function checkSupport (storage: JobStorage, job: Partial<NewJob>): void {
  if ((job.debounceId ?? job.keepFailedMs) !== undefined) withFeature(storage, 'control')
  if ((job.retries ?? job.backOffMs) !== undefined && storage.hasJobRetries !== true) {
    throw new RingMQError(
      'NOT_SUPPORTED',
      "only brokers store a job's own retries and backOff; give them to the Task that has the handler"
    )
  }
  for (const option of jobFields) if (job[option.field] !== undefined) withFeature(storage, option.storage)
}
