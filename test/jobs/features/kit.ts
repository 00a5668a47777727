/** What the conformance tests of the optional features share. */
import type { Test } from 'tap'
import type { JobStorage, NewJob, Outcome, StoredJob } from '../../../src/jobs/storage/storage.ts'
import { until } from '../../support/until.ts'
import type { Subject } from '../conformance.ts'
import { claim } from '../kit.ts'

export interface FeatureSubject extends Subject {
  /** The storage's time in milliseconds since 1970, which `advance` moves. It may be off by some seconds. */
  readonly wallMs: () => number | Promise<number>
}

export type FullStorage = Required<JobStorage>
/** Declares a test, which gets an empty storage. */
export type Check = (
  name: string,
  run: (t: Test, storage: FullStorage, subject: FeatureSubject) => Promise<void>
) => void

export const hourMs = 3_600_000
export const kicked: Outcome = { to: 'ready', delayMs: 0 }
export const deleted: Outcome = { to: 'deleted' }
export const resultOf = (text: string): Outcome => ({ to: 'deleted', result: Buffer.from(text) })
export const bodyOf = (text: string): Pick<NewJob, 'body'> => ({ body: Buffer.from(text) })
export const bodiesOf = (jobs: readonly StoredJob[]): string[] => jobs.map(job => String(job.body))

export type Taken = StoredJob & { readonly token: string }

/** Claims with a new token, which the jobs carry. */
export async function take (storage: JobStorage, topics: string | readonly string[], count = 1): Promise<Taken[]> {
  const token = crypto.randomUUID()
  return (await claim(storage, [topics].flat(), count, token)).map(job => ({ ...job, token }))
}

/** Claims jobs that a broker makes ready in a later step. */
export async function takeSoon (storage: JobStorage, topic: string, count = 1): Promise<Taken[]> {
  const jobs: Taken[] = []
  await until(async () => jobs.push(...await take(storage, topic, count - jobs.length)) === count, 'the jobs are ready')
  return jobs
}

export async function end (storage: JobStorage, job: Taken | undefined, outcome: Outcome): Promise<void> {
  if (job === undefined) throw new Error('no job was claimed')
  if (!await storage.finish(job, job.token, outcome)) throw new Error(`job ${job.id} is not reserved`)
}

/** Waits for the status, because a storage may cancel or remove jobs in several steps. */
export async function reaches (storage: FullStorage, id: number, state: string): Promise<void> {
  await until(async () => (await storage.status(id)).state === state, `job ${id} is ${state}`)
}

/** Keeps a queue from opening a storage that is already open. */
export const opened = (storage: JobStorage): JobStorage =>
  new Proxy(storage, {
    get: (target, name) => {
      const member: unknown = name === 'open' ? async () => {} : Reflect.get(target, name)
      return typeof member === 'function' ? member.bind(target) : member
    }
  })
