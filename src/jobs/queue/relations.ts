/**
 * Which of a queue's calls wait for which earlier ones (call-order.ts). Puts do not wait for each other, because every
 * storage keeps them in order. No renewal waits for a put, and no call waits for a read.
 */
import type { JobKey, JobStorage, NewJob } from '../storage/storage.ts'
import type { Label, Relations } from './call-order.ts'

const anyChange = 'change'
export const anyPut = 'put'
/** A put that the storage does not have yet. Later puts must not overtake it. */
const heldPut = 'held put'
/** A call that may end a job, and that the storage does not have yet. It may make a job ready. */
const heldEnding = 'held ending'
/** A call that may free a key or debounce id, in a tube that is not known. */
const anyEnding = 'ending'
const ending = (topic: string): Label => `ending ${topic}`
/** A call that may free this key. Without one, it may free any key of the tube. */
const freeing = (topic: string, key?: string): Label =>
  key === undefined ? `freeing ${topic}` : `free ${topic} ${key.toWellFormed()}`
/** A put that the handler of this job has made. */
const followUp = (id: Label): Label => `follow-up ${id}`
const setting = (topic: string): Label => `setting ${topic}`
const keyCall = (verb: 'put' | 'cancel', topic: string, key: string): Label => `${verb} ${topic} ${key}`

const changing = (labels: readonly Label[], endings: readonly Label[] = []): Relations => ({
  after: labels,
  labels: [anyChange, ...labels, ...endings],
  mayEnd: endings.length > 0
})

export const changes = {
  /** A job whose reservation goes on. */
  progress: (id: number) => changing([id]),
  job: (id: number) => changing([id], [anyEnding]),
  /** Outcomes wait for puts. If every put with a key also waited for them, the two would run one at a time. */
  jobs: (jobs: readonly JobKey[], { reservedKeys }: JobStorage) =>
    changing(
      jobs.map(({ id }) => id),
      jobs.flatMap(({ id, topic }) => [ending(topic), freeing(topic, reservedKeys?.get(id))])
    ),
  key: (topic: string, key: string): Relations => ({
    ...reads.key(topic, key),
    labels: [anyChange, keyCall('cancel', topic, key)]
  }),
  setting: (topic: string) => changing([setting(topic)]),
  schedule: (name: string) => changing([`schedule ${name}`])
}

export const reads = {
  job: (id: number): Relations => ({ after: [id] }),
  /** What may keep a reserved job from starting. */
  start: ({ id, topic }: JobKey): Relations => ({ after: [id, setting(topic)] }),
  /** What a handler has left unawaited, before its task ends the job. */
  handler: (id: number): Relations => ({ after: [id], mayEnd: true }),
  key: (topic: string, key: string): Relations => ({
    after: [keyCall('put', topic, key), keyCall('cancel', topic, key), ending(topic), anyEnding],
    followsPuts: true
  }),
  setting: (topic: string): Relations => ({ after: [setting(topic)] }),
  schedule: (name: string): Relations => ({ after: [`schedule ${name}`] }),
  /** The next jobs, for a `reserve` that does not wait for any. */
  ready: (topics: readonly string[]): Relations => ({
    after: [heldPut, heldEnding, ...topics.map(setting)],
    followsPuts: true
  }),
  all: { after: [anyChange], followsPuts: true } as Relations
}

/**
 * Makes a call that may end a job follow the earlier puts, because a crash must not lose the job's follow-ups. While
 * puts wait for a server that is down or full, it follows only those of the job's handler. Otherwise one server would
 * stop all jobs, and a producer would keep the workers from making room for its puts.
 */
export const behindPuts = (relations: Relations, { putsInSteps, isPartlyDown }: JobStorage): Relations => ({
  ...relations,
  after: [
    ...relations.after,
    ...putsInSteps ? relations.after.map(followUp) : [],
    ...isPartlyDown ? [] : [putsInSteps ? anyPut : heldPut]
  ],
  whileWaiting: [heldEnding],
  followsPuts: true
})

const whileWaiting = [heldPut]

/** @param handledId  the job whose handler makes the put */
export function putting (jobs: ReadonlyArray<Omit<NewJob, 'delayMs'>>, handledId?: number): Relations {
  const after: Label[] = [heldPut]
  const labels: Label[] = [anyChange, anyPut]
  if (handledId !== undefined) labels.push(followUp(handledId))
  let lastTopic: string | undefined
  for (const { topic, uniqueId, debounceId } of jobs) {
    if (topic !== lastTopic) after.push(setting(lastTopic = topic))
    if (debounceId !== undefined) after.push(ending(topic), anyEnding)
    if (uniqueId === undefined) continue
    after.push(keyCall('cancel', topic, uniqueId), freeing(topic, uniqueId), freeing(topic), anyEnding)
    labels.push(keyCall('put', topic, uniqueId))
  }
  return { after, labels, whileWaiting }
}
