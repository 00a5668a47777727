/**
 * Empties a topic with calls that every storage has. It lists the jobs before it deletes any, so it does not chase a
 * producer. A storage refuses to delete a reserved job without its token, so a job either runs or is removed.
 * It also refuses if the job has left the chosen state since it was listed.
 */
import { nextTurn } from '../../base/host/real-timers.ts'
import { type JobKey, recordStateOf, sweepJobsMax } from '../storage/storage.ts'
import { checkedTopic, checkOptions } from './arguments.ts'
import { checkState, pagesOf, statesOf } from './listing.ts'
import type { QueueCore } from './queue-core.ts'
import type { StatsOptions } from './queue-options.ts'
import { reads } from './relations.ts'
import { chosenKey, withFeature } from './support.ts'

/** Options of `queue.empty`. */
export interface EmptyOptions extends StatsOptions {
  /** Removes only the jobs that `stats` counts in this state. By default, all jobs are removed that are not running. */
  readonly state?: 'ready' | 'delayed' | 'blocked' | 'buried' | 'failed' | undefined
}

/** The ids of jobs, each with the id of its parent in a flow. */
type Listing = Map<number, number | undefined>
type From = Exclude<EmptyOptions['state'], 'failed'>

const counted = ['ready', 'delayed', 'blocked', 'buried'] as const
export const states = [...counted, 'failed'] as const
/** A topic with more jobs is emptied in several rounds. */
const listedMax = 1_000_000
/** The queue's other calls wait behind at most this many deletions. */
const deletionsAtOnce = 250

export async function emptyTopic (core: QueueCore, topic: string, options: EmptyOptions): Promise<number> {
  checkedTopic(topic)
  checkOptions(options, ['state', 'key'])
  const { state } = options
  checkState(state, states)
  const key = chosenKey(core.storage, options.key)
  return await core.call(async storage => {
    const counts = (await storage.counts(topic, key)).get(topic)
    let left = counted.reduce((sum, name) => sum + (counts?.[name] ?? 0), counts?.reserved ?? 0)
    // A job whose delay or reservation has expired is ready. Each sweep moves some of them.
    for (let sweeps = left; sweeps > 0 && await storage.sweep([topic]) === 0; sweeps -= sweepJobsMax) await pause(core)
    for (let removed = 0;;) {
      const { listing, heldUp } = await list(core, topic, { state, key })
      const fromOf = (id: number): From => state !== 'failed' ? state : heldUp.has(id) ? 'blocked' : 'buried'
      for (const ids of parentsFirst(listing)) {
        const areGone = await Promise.all(
          ids.map(id => remove(core, { id, topic }, fromOf(id), listing.get(id) !== undefined))
        )
        removed += areGone.filter(isGone => isGone).length
        await pause(core)
      }
      left -= listedMax
      if (listing.size < listedMax || left <= 0) return removed
    }
  }, reads.all)
}

/** @returns the jobs, and the ids of those that a buried descendant holds up */
async function list (
  core: QueueCore,
  topic: string,
  { state, key }: EmptyOptions
): Promise<{ listing: Listing, heldUp: Set<number> }> {
  const storage = withFeature(core.storage, 'control')
  const [listing, heldUp]: [Listing, Set<number>] = [new Map(), new Set()]
  const exact = state === 'blocked' ? ['blocked', 'failed'] as const : statesOf(state)
  for await (const jobs of pagesOf(exact, { key }, page => storage.search(topic, page))) {
    for (const job of jobs) {
      if (job.state !== 'reserved') listing.set(job.id, job.parent)
      if (recordStateOf(job) === 'failed') heldUp.add(job.id)
    }
    core.cut.throwIfAborted()
    if (listing.size >= listedMax) break
  }
  return { listing, heldUp }
}

/** Returns the ids in groups. With `onChildFailure: 'run'`, a parent would start if its children were deleted first. */
function* parentsFirst (listing: Listing): Generator<number[]> {
  const ranks: [number[], number[], number[]] = [[], [], []]
  for (const [id, parent] of listing) ranks[parent === undefined ? 0 : listing.has(parent) ? 2 : 1].push(id)
  for (const ids of ranks) {
    for (let start = 0; start < ids.length; start += deletionsAtOnce) yield ids.slice(start, start + deletionsAtOnce)
  }
}

/** Returns whether the job is removed. A child may have been cancelled already, together with its flow. */
async function remove (core: QueueCore, job: JobKey, from: From, isChild: boolean): Promise<boolean> {
  const { storage } = core
  const isGone = await storage.finish(job, undefined, { to: 'deleted', from }) ||
    (isChild && ['cancelled', 'unknown'].includes((await storage.status!(job.id, undefined, job.topic)).state))
  if (isChild) core.changed(job.id)
  else core.waiters.wake(job.id)
  return isGone
}

/** Yields, because a storage in memory responds without I/O. @throws if the timeout of `close` has expired */
async function pause (core: QueueCore): Promise<void> {
  await nextTurn()
  core.cut.throwIfAborted()
}
