/**
 * Empties a topic with calls that every storage has. It lists the jobs before it deletes any, so it does not chase a
 * producer. A storage refuses to delete a reserved job without its token, so a job either runs or is removed.
 * It also refuses if the job has left the chosen state since it was listed.
 */
import { nextTurn } from '../../base/host/real-timers.ts'
import { invalidArgument } from '../../client/errors/error.ts'
import { type JobKey, sweepJobsMax } from '../storage/storage.ts'
import { checkedTopic, checkOptions } from './arguments.ts'
import type { QueueCore } from './queue-core.ts'
import { reads } from './relations.ts'
import { withFeature } from './support.ts'

/** Options of `queue.empty`. */
export interface EmptyOptions {
  /** Removes only the jobs that `stats` counts in this state. By default, all jobs are removed that are not running. */
  readonly state?: 'ready' | 'delayed' | 'blocked' | 'buried' | undefined
}

/** The ids of jobs, each with the id of its parent in a flow. */
type Listing = Map<number, number | undefined>

export const states = ['ready', 'delayed', 'blocked', 'buried'] as const
/** A topic with more jobs is emptied in several rounds. */
const listedMax = 1_000_000
/** The queue's other calls wait behind at most this many deletions. */
const deletionsAtOnce = 250

export async function emptyTopic (core: QueueCore, topic: string, options: EmptyOptions): Promise<number> {
  checkedTopic(topic)
  checkOptions(options, ['state'])
  const { state } = options
  if (state !== undefined && !states.includes(state)) throw invalidArgument('state', state, states.join(', '))
  return await core.call(async storage => {
    const counts = (await storage.counts(topic)).get(topic)
    let left = states.reduce((sum, name) => sum + (counts?.[name] ?? 0), counts?.reserved ?? 0)
    // A job whose delay or reservation has expired is ready. Each sweep moves some of them.
    for (let sweeps = left; sweeps > 0 && await storage.sweep([topic]) === 0; sweeps -= sweepJobsMax) await pause(core)
    for (let removed = 0;;) {
      const listing = await list(core, topic, state)
      for (const ids of parentsFirst(listing)) {
        const areGone = await Promise.all(
          ids.map(id => remove(core, { id, topic }, state, listing.get(id) !== undefined))
        )
        removed += areGone.filter(isGone => isGone).length
        await pause(core)
      }
      left -= listedMax
      if (listing.size < listedMax || left <= 0) return removed
    }
  }, reads.all)
}

async function list (core: QueueCore, topic: string, state: EmptyOptions['state']): Promise<Listing> {
  const storage = withFeature(core.storage, 'control')
  const listing: Listing = new Map()
  let cursor: string | undefined
  do {
    // Every job contains the empty text. Unlike `first`, a search also returns blocked jobs.
    const page = await storage.search(topic, { text: '', state, cursor })
    for (const job of page.jobs) {
      const actual = job.isBlocked === true ? 'blocked' : job.state
      if (actual !== 'reserved' && actual === (state ?? actual)) listing.set(job.id, job.parent)
    }
    cursor = page.cursor
    await pause(core)
  } while (cursor !== undefined && listing.size < listedMax)
  return listing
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
async function remove (core: QueueCore, job: JobKey, from: EmptyOptions['state'], isChild: boolean): Promise<boolean> {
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
