/** Checks that a storage has an optional feature, because it would ignore the feature's options silently. */
import { RingMQError } from '../client/errors/error.ts'
import type { JobStorage, NewJob } from './storage.ts'
import type { FlowStorage, LimitStorage, ResultStorage, ScheduleStorage } from './storage-features.ts'

interface Features {
  readonly results: ResultStorage
  readonly flows: FlowStorage
  readonly limits: LimitStorage
  readonly schedules: ScheduleStorage
}

const features = {
  results: { method: 'status', name: 'results and progress' },
  flows: { method: 'putFlow', name: 'flows' },
  limits: { method: 'setLimits', name: 'keys and limits' },
  schedules: { method: 'setSchedule', name: 'schedules' }
} as const

/** @throws RingMQError  NOT_SUPPORTED */
export function withFeature<Name extends keyof Features> (storage: JobStorage, feature: Name): Features[Name] {
  const { method, name } = features[feature]
  if (storage[method] !== undefined) return storage as unknown as Features[Name]
  throw new RingMQError(
    'NOT_SUPPORTED',
    `the queue's storage does not support ${name}; BrokerStorage, SQLiteStorage and MemoryStorage do`
  )
}

/** @throws RingMQError  NOT_SUPPORTED */
export function checkSupport (storage: JobStorage, { key, keepMs }: Pick<NewJob, 'key' | 'keepMs'>): void {
  if (key !== undefined) withFeature(storage, 'limits')
  if (keepMs !== undefined) withFeature(storage, 'results')
}
