/**
 * Decides how deleting, burying or releasing a job affects its stored result and the other jobs of its flow (a tree of
 * jobs). Each parent counts its children, which takes synchronous, atomic updates, so only the memory and SQLite
 * storages use this module. A lone job whose result is kept (`keep`) is treated as a flow of one job.
 */
import { resultsBytesMax, resultsMax } from './bounds.ts'
import { keyHasOtherValue } from './new-job.ts'
import { holdsKey, type JobState, type NewJob, type Outcome } from './storage.ts'
import type { Cancellation } from './storage-control.ts'
import type { ChildFailurePolicy, NewFlowJob, StoredChild, StoredStatus } from './storage-features.ts'

export type Ending = 'done' | 'failed' | 'cancelled'
export type NodeState = JobState | 'blocked' | Ending
/** An outcome that moves a job to another state, such as ready or buried, instead of deleting it. */
export type Move = Exclude<Outcome, { to: 'deleted' }>
export type Counter = 'unfinishedChildren' | 'buriedDescendants'

/** A snapshot of a job. In its fields, 0 and the empty text mean none. */
export interface JobNode extends Readonly<Record<Counter, number>> {
  readonly id: number
  readonly topic: string
  readonly state: NodeState
  readonly key: string
  readonly keepMs: number
  readonly parent: number
  /** The flow's `onChildFailure` option. It is set on every job of a flow, and empty for other jobs. */
  readonly policy: ChildFailurePolicy | ''
  readonly lastError: string
  readonly debounceId: string
  /** Orders the ready jobs of one priority. It is the id, or the turn of a debounced job that this one has replaced. */
  readonly turn: number
}

/** The operations on jobs that a storage must provide for the functions of this module. */
export interface JobNodes<Node extends JobNode> {
  /** Returns the job, or undefined if it does not exist, or has finished and its result has expired. */
  node(id: number): Node | undefined
  /** Returns the ids in ascending order. */
  childIds(job: Node): readonly number[]
  /** Returns the id of the job with this idempotency key, if there is one. */
  findUnique(job: Pick<NewJob, 'topic' | 'uniqueId'>): number | undefined
  /** Returns the body of an unfinished job. */
  body(job: Node): Buffer
  /** Returns the unfinished jobs with this debounce id. */
  debounced(job: Pick<JobNode, 'topic' | 'debounceId'>): Node[]
  /** Returns the result of a done job, or the progress of a reserved one. */
  content(job: Node): Pick<StoredStatus, 'result' | 'isResultDropped' | 'progress'>
  move(job: Node, outcome: Move): void
  remove(job: Node): void
  /** Marks the job finished. It stays stored at least until `unpin` is called. Cancelling frees its idempotency key. */
  finish(job: Node, ending: Ending, outcome: Outcome): void
  /** Allows a finished job to be removed once its result expires. It is safe to call more than once. */
  unpin(job: Node): void
  unblock(job: Node): void
  /** Returns how much longer the job holds its fairness key, or at most 0. */
  holdMs(job: Node): number
  /** Makes a ready or delayed job hold its fairness key for this long. It is delayed at least as long. */
  hold(id: number, holdMs: number): void
  count(id: number, counter: Counter, change: number): void
}

export const isFinished = (state: NodeState | StoredStatus['state']): state is Ending =>
  state === 'done' || state === 'failed' || state === 'cancelled'

/** Returns the number of children of each job of a new flow. */
export function childCounts (jobs: readonly NewFlowJob[]): number[] {
  const counts = jobs.map(() => 0)
  for (const { parent } of jobs) if (parent !== undefined) counts[parent]!++
  return counts
}

/**
 * Deletes, buries or releases a job, and updates the rest of its flow. The caller must have checked its token.
 *
 * @param onCancelled  is called if a release cancels the job
 * @returns false if the job's state does not allow the outcome
 */
export function settle<Node extends JobNode> (
  jobs: JobNodes<Node>,
  job: Node,
  outcome: Outcome,
  onCancelled?: () => void
): boolean {
  if (isFinished(job.state)) return false
  if (job.state === 'blocked' && !appliesToBlocked(outcome)) return false
  const successor = successorOf(jobs, job)
  const ending = successor !== undefined && outcome.to !== 'deleted' ? 'cancelled' : endingOf(outcome, {
    isHeld: job.state === 'reserved',
    isOrphan: job.parent !== 0 && outcome.to !== 'deleted' && jobs.node(job.parent)!.state === 'cancelled',
    parentRunsAnyway: job.parent !== 0 && job.policy === 'run'
  })
  if (ending !== undefined) {
    end(jobs, job, { ending, outcome, interrupts: false })
    if (outcome.to === 'ready') onCancelled?.()
  } else {
    jobs.move(job, outcome as Move)
    countBuried(jobs, job, Number(outcome.to === 'buried') - Number(job.state === 'buried'))
  }
  if (successor === undefined) return true
  jobs.unblock(successor)
  if (outcome.to === 'ready' && holdsKey(outcome) && successor.key === job.key) jobs.hold(successor.id, outcome.delayMs)
  return true
}

/** Cancels a job in any state, along with the affected jobs of its flow, even those that are reserved. */
export function cancel<Node extends JobNode> (jobs: JobNodes<Node>, job: Node | undefined): Cancellation {
  if (job === undefined) return 'unknown'
  if (isFinished(job.state)) return 'finished'
  const successor = successorOf(jobs, job)
  end(jobs, job, { ending: 'cancelled', outcome: { to: 'deleted' }, interrupts: true })
  if (successor !== undefined) jobs.unblock(successor)
  return 'cancelled'
}

/** What a new job takes over from the earlier ones with its debounce id. */
interface Predecessors<Node> {
  /** Whether it must wait for a running job. */
  readonly isBlocked: boolean
  /** How long it holds its fairness key. */
  readonly holdMs: number
  /** The place in the order of ready jobs that it inherits from a waiting job. */
  readonly turn?: number | undefined
  /** The jobs that the caller must cancel. It does that last, so that their fairness key keeps its turn too. */
  readonly replaced: readonly Node[]
}

const noPredecessor = { isBlocked: false, holdMs: 0, replaced: [] }

export function predecessorsOf<Node extends JobNode> (
  jobs: JobNodes<Node>,
  { topic, debounceId, key = '' }: NewJob
): Predecessors<Node> {
  if (debounceId === undefined) return noPredecessor
  const earlier = jobs.debounced({ topic, debounceId })
  const holdMs = Math.max(0, ...earlier.map(job => job.key === key ? jobs.holdMs(job) : 0))
  const replaced = earlier.filter(({ state }) => state !== 'reserved')
  const turn = replaced.find(({ state }) => state !== 'buried')?.turn
  return { isBlocked: replaced.length < earlier.length, holdMs, turn, replaced }
}

/** Returns the job with the same debounce id that waits for this running job to end, if there is one. */
function successorOf<Node extends JobNode> (jobs: JobNodes<Node>, job: Node): Node | undefined {
  if (job.debounceId === '' || job.state !== 'reserved') return undefined
  return jobs.debounced(job).find(({ state }) => state === 'blocked')
}

/** Whether the outcome cancels the job. No other outcome is allowed while a job waits for other jobs. */
export const appliesToBlocked = (outcome: Outcome): boolean => outcome.to === 'deleted' && outcome.isLate !== true

interface Circumstances {
  /** Whether the job is reserved, so that the outcome comes from its worker or from the expiry of its TTR. */
  readonly isHeld: boolean
  /** Whether the job's parent was cancelled, so that releasing or burying the job cancels it too. */
  readonly isOrphan: boolean
  readonly parentRunsAnyway: boolean
}

/** Returns the final state that an outcome gives its job, or undefined if the job is only released or buried. */
export function endingOf (outcome: Outcome, { isHeld, isOrphan, parentRunsAnyway }: Circumstances): Ending | undefined {
  if (outcome.to === 'deleted') return isHeld || outcome.isLate === true ? 'done' : 'cancelled'
  if (isOrphan) return 'cancelled'
  return outcome.to === 'buried' && parentRunsAnyway ? 'failed' : undefined
}

interface End {
  readonly ending: Ending
  readonly outcome: Outcome
  /** Whether a cancellation also ends the job's reserved relatives. */
  readonly interrupts: boolean
}

/** Finishes a job and updates its flow. It recurses up the tree and down again, at most twice the flow's depth. */
function end<Node extends JobNode> (jobs: JobNodes<Node>, job: Node, how: End): void {
  if (job.keepMs === 0 && job.policy === '') return jobs.remove(job)
  const { ending, outcome, interrupts } = how
  if (job.state === 'buried') countBuried(jobs, job, -1)
  jobs.finish(job, ending, outcome)
  if (job.policy === '') return jobs.unpin(job)
  const children = jobs.childIds(job)
  if (ending === 'cancelled') {
    for (const id of children) {
      const child = jobs.node(id)
      if (child !== undefined && !isFinished(child.state) && (interrupts || child.state !== 'reserved')) {
        end(jobs, child, how)
      }
    }
  }
  if (job.parent !== 0) {
    jobs.count(job.parent, 'unfinishedChildren', -1)
    const parent = jobs.node(job.parent)!
    if (parent.state !== 'blocked') maybeUnpin(jobs, parent.id)
    else if (ending === 'cancelled' && job.policy === 'fail') end(jobs, parent, how)
    else if (parent.unfinishedChildren === 0) jobs.unblock(parent)
  }
  for (const id of [job.id, ...children]) maybeUnpin(jobs, id)
}

/** Lets a finished job expire, unless it has an unfinished parent or child that still needs its outcome. */
function maybeUnpin<Node extends JobNode> (jobs: JobNodes<Node>, id: number): void {
  const job = jobs.node(id)
  if (job === undefined || !isFinished(job.state) || job.unfinishedChildren > 0) return
  const parent = job.parent === 0 ? undefined : jobs.node(job.parent)
  if (parent === undefined || isFinished(parent.state)) jobs.unpin(job)
}

function countBuried<Node extends JobNode> (jobs: JobNodes<Node>, job: Node, change: number): void {
  if (change === 0) return
  for (let id = job.parent; id !== 0; id = jobs.node(id)?.parent ?? 0) jobs.count(id, 'buriedDescendants', change)
}

/** @throws RingMQError  IDEMPOTENCY_KEY_USED */
export function checkKeys<Node extends JobNode> (jobs: JobNodes<Node>, added: readonly NewJob[]): void {
  for (const job of added) {
    const id = job.mustMatch === true ? jobs.findUnique(job) : undefined
    const known = id === undefined ? undefined : jobs.node(id)
    if (known !== undefined && !isFinished(known.state) && !jobs.body(known).equals(job.body)) {
      throw keyHasOtherValue(job)
    }
  }
}

/** Returns the job, unless a topic is given and the job belongs to another. */
export const inTopic = <Node extends JobNode>(job: Node | undefined, topic = job?.topic): Node | undefined =>
  job?.topic === topic ? job : undefined

export function statusOf<Node extends JobNode> (jobs: JobNodes<Node>, job: Node | undefined): StoredStatus {
  if (job === undefined) return { state: 'unknown' }
  const error = job.lastError === '' ? {} : { error: job.lastError }
  switch (job.state) {
    case 'done':
      return { state: 'done', ...jobs.content(job) }
    case 'cancelled':
      return { state: 'cancelled' }
    case 'buried':
    case 'failed':
      return { state: job.state, ...error }
    case 'reserved':
      return { state: 'pending', ...error, ...jobs.content(job) }
    case 'delayed':
    case 'ready':
      return { state: 'pending', ...error }
    case 'blocked': {
      if (job.buriedDescendants === 0) return { state: 'pending' }
      const children = jobs.childIds(job).values().map(id => jobs.node(id)!)
      const cause = children.find(child => child.state === 'buried' || child.buriedDescendants > 0)
      return { ...statusOf(jobs, cause), state: 'failed' }
    }
  }
}

/** Whether the job or one of its descendants can still run without a kick. */
export function canRun<Node extends JobNode> (jobs: JobNodes<Node>, job: Node | undefined): boolean {
  if (job === undefined) return false
  if (isFinished(job.state)) return job.unfinishedChildren > 0
  if (job.buriedDescendants === 0) return job.state !== 'buried'
  // A buried job holds up only one child, so the counts often spare the walk through a large flow.
  return job.unfinishedChildren > job.buriedDescendants || jobs.childIds(job).some(id => canRun(jobs, jobs.node(id)))
}

export function childrenOf<Node extends JobNode> (jobs: JobNodes<Node>, job: Node | undefined): StoredChild[] {
  if (job === undefined || job.policy === '' || isFinished(job.state)) return []
  return jobs.childIds(job).map(id => {
    const child = jobs.node(id)!
    return { id, topic: child.topic, ...statusOf(jobs, child) }
  })
}

/** What `admitResult` needs to keep a storage's finished jobs within their limits. */
export interface ResultBudget {
  /** The limit of the whole storage. Results get a quarter of it, so that they never keep new jobs out. */
  readonly bytesMax: number
  /**
   * Returns the number and size of the finished jobs. A job that its parent or child still needs cannot be evicted, so
   * only its result's bytes count. Counted in full, such jobs could leave no room for any later result.
   */
  totals(): { readonly count: number, readonly bytes: number }
  /**
   * Removes an expired job. Otherwise it drops the oldest result's bytes if that `helps`, and as a last resort removes
   * the oldest finished job. It spares the jobs that a flow still needs, and returns false if there is no other.
   */
  evict(helps: boolean): boolean
}

const noResult = Buffer.alloc(0)

/** Evicts results until one more finished job fits, and returns what is stored as its result. */
export function admitResult (budget: ResultBudget, outcome: Outcome): { result: Buffer, isDropped: boolean } {
  const { result = noResult, isResultDropped = false } = outcome.to === 'deleted' ? outcome : {}
  const bytesMax = Math.min(resultsBytesMax, budget.bytesMax / 4)
  const fits = (): boolean => {
    const { count, bytes } = budget.totals()
    return count < resultsMax && bytes + result.length + finishedJobBytes <= bytesMax
  }
  while (!fits()) {
    if (result.length > bytesMax || !budget.evict(budget.totals().count < resultsMax)) {
      return { result: noResult, isDropped: isResultDropped || result.length > 0 }
    }
  }
  return { result, isDropped: isResultDropped }
}

/** The fixed size that each finished job adds to the total size of results, unless its flow still needs the job. */
export const finishedJobBytes = 500
