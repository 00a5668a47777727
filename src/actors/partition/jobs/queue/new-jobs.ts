/**
 * Stores new jobs, in one batch per event loop turn. While a tube has a job with an idempotency key, in any state, no
 * second job with that key is stored.
 *
 * Before a put is reported as a duplicate, any change to the existing job must be committed, and this broker must
 * confirm that it still leads, because the job may have ended under a newer leader.
 */
import { assert } from '../../../../base/assert.ts'
import { ErrorCode } from '../../../../protocol/domain/error-code.ts'
import type { Offset } from '../../../../base/ids.ts'
import type { Columns } from '../../../../storage/pending/entries.ts'
import { SlotState } from '../../../../storage/pending/slots.ts'
import type { Outbox } from '../../../../runtime/actor.ts'
import { putBytesMax } from './job-entries.ts'
import { type JobNumbers, numberJobs, scopedKey } from './job-numbers.ts'
import type { JobDependencies } from '../job-dependencies.ts'
import { atOnce, chargedSlots, isJob, optionalColumnsOf, StoredOutcome } from '../job-slots.ts'
import type { NewJob, PauseTube, PutJobs, RetryToken, SetLimits } from '../messages.ts'
import { type Receipts, wasDone } from './receipts.ts'
import type { FlowCancels } from '../flows/flow-cancels.ts'
import type { InheritedHolds } from '../limits/inherited-holds.ts'
import type { Results } from '../flows/results.ts'
import { type ReplicaMemory, unlimitedMemory } from '../../../common/state-memory.ts'
import { countByTube, JobAdmission, type JobsByTube } from './job-admission.ts'
import type { Charge } from './job-quotas.ts'
import type { ReportLimit } from '../../../../runtime/metrics/shared-limits.ts'
import type { Due } from '../../../../storage/pending/deadlines.ts'
import { beganDuringJump } from '../../pending/jump-delays.ts'

/** The approximate size of a job in the log, not counting its body, tube name and idempotency key. */
const entryBytes = 64
/** The most bytes of trace context per put. Traces and job bodies must fit into one message between brokers. */
const putTracesBytesMax = 1 << 20
const sampledJobsMax = 9973
const nothing: readonly never[] = []
const noBody = new Uint8Array(0)
/** A dummy job for checking whether a scheduled job fits. All that matters is that it has an idempotency key. */
const anyRun: NewJob = { tube: '', priority: 0, delayMs: 0, ttrMs: 0, ownId: 'any', body: noBody }

/** Returns the bytes a debounce id adds to a batch. It is stored twice: in the job and in a record of the last put. */
const debounceBytes = ({ tube, debounceId }: NewJob): number =>
  debounceId === undefined ? 0 : 2 * (entryBytes + Buffer.byteLength(debounceId)) + Buffer.byteLength(tube)

/** Leaves out the duplicates, which have the id of an earlier job or none. */
const newAmong = (jobs: readonly NewJob[], ids: readonly number[], highestJob: number): NewJob[] =>
  jobs.filter((_, index) => highestJob < (highestJob = Math.max(highestJob, ids[index]!)))

type Setting = Pick<Columns, 'state'> & Due

export interface Put {
  readonly request: PutJobs | PauseTube | SetLimits
  readonly ids: readonly number[]
  /** The indexes of the jobs that already existed. */
  readonly known: readonly number[]
}
interface PutInFlight extends Put {
  readonly newJobs: number
  readonly newTubes: number
  readonly newKeys: number
  /** Set if the put was accepted while a replica was short of memory. */
  readonly byTube?: JobsByTube | undefined
  readonly charge: Charge | undefined
  readonly bytes: number
  /** The log offset just after these jobs. They are committed once the job store has applied the log up to here. */
  end: number
  /** The idempotency keys of the new jobs, see {@link scopedKey}. */
  readonly keys: readonly string[]
}

type Dependencies = JobDependencies<
  'replica' | 'busy' | 'jobLimits' | 'tables' | 'time' | 'responses' | 'entries' | 'bodies' | 'quotas'
>
export interface NewJobsOptions extends Dependencies {
  /** The partition's state, which every replica derives from the log. `highestJob` is the highest job id so far. */
  readonly state: { highestJob: number, pendingFrom: Offset | undefined }
  readonly limits: () => { readonly pendingMax: number }
  readonly stateMemory?: ReplicaMemory | undefined
  readonly results: Results
  readonly flowCancels: FlowCancels
  readonly receipts: Receipts
  readonly holds: InheritedHolds
  readonly respond: (put: Put, out: Outbox) => void
}

export class NewJobs {
  /** The number of records kept only to detect retried schedule changes. They do not count toward the job limit. */
  scheduleReceipts = 0
  readonly #options: NewJobsOptions
  readonly #admission: JobAdmission
  #ofTurn: PutInFlight[] = []
  #inFlight: PutInFlight[] = []
  /** The number of new jobs that the store has not applied yet. */
  #count = 0
  /** An upper bound on the number of tubes that will be created by jobs which are written but not yet applied. */
  #tubes = 0
  /** An upper bound on the number of fairness keys that will be added by jobs which are written but not yet applied. */
  #keys = 0
  /** The size of all uncommitted puts, including those queued behind a write with the same idempotency key. */
  #bytes = 0
  /** For each idempotency key of a new job in flight, the waiting requests that put the same key. */
  readonly #waiting = new Map<string, Array<() => void>>()

  constructor (options: NewJobsOptions) {
    this.#options = options
    this.#admission = new JobAdmission(options.stateMemory ?? unlimitedMemory, options.tables)
  }

  /** Whether new jobs are waiting to be appended at the end of the event loop turn. */
  get isDue (): boolean {
    return this.#ofTurn.length > 0
  }

  /**
   * @param hasSpace  whether the disk has space for new jobs
   * @param jobs the request's jobs; a put that had to wait passes copies of them
   */
  put (request: PutJobs, hasSpace: boolean, dateMs: number, out: Outbox, jobs = request.jobs): void {
    const { replica, tables, entries, responses, state, respond, receipts, quotas } = this.#options
    const { slots } = tables
    const bytes = jobs.reduce((sum, job) => sum + job.body.length + debounceBytes(job), 0)
    if (bytes > putBytesMax) {
      const text = `the bodies of one put may have ${putBytesMax} bytes in all, and these have ${bytes}`
      return responses.reject(request, ErrorCode.MESSAGE_TOO_LARGE, out, text)
    }
    const newTubes = this.#newTubesOf(jobs)
    const problem = !hasSpace
      ? ErrorCode.KAFKA_STORAGE_ERROR
      : !replica.canAppend
      ? ErrorCode.NOT_LEADER_OR_FOLLOWER
      : this.#limitError(jobs, newTubes)
    const newKeys = this.#newKeysOf(jobs)
    const excess = this.#excessOf(jobs, newKeys)
    // If all jobs are duplicates of existing ones, nothing needs to be stored, so these errors do not apply.
    if ((problem !== ErrorCode.NONE || excess !== undefined) && this.#hasNew(jobs)) {
      if (problem === ErrorCode.NONE) return responses.reject(request, ErrorCode.POLICY_VIOLATION, out, excess)
      const text = problem === ErrorCode.POLICY_VIOLATION ? this.#reachedLimit(jobs, newTubes) : undefined
      return responses.reject(request, problem, out, text)
    }
    const allBytes = jobs.reduce(
      (sum, { tube, ownId, trace = '' }) => sum + entryBytes + tube.length + ownId.length + trace.length,
      bytes
    )
    const waiting = this.#waitingFor(jobs, out)
    if (waiting !== undefined) {
      // Copy the bodies before waiting, because the request's buffer is valid only during this event loop turn.
      const own = jobs.map(job => ({ ...job, body: new Uint8Array(job.body) }))
      this.#bytes += allBytes
      return waiting(() => {
        this.#bytes -= allBytes
        this.put(request, hasSpace, dateMs, out, own)
      })
    }
    if (this.#isKeyFreedByJump(jobs)) {
      // The client repeats the put. Held here, it would stall the other requests on its connection for a minute.
      const text = "the broker's clock has jumped, so an idempotency key may have expired; try again in a minute"
      return responses.reject(request, ErrorCode.LEADER_NOT_AVAILABLE, out, text)
    }
    const numbers = numberJobs(jobs, slots, state.highestJob)
    const { ids, known, keys } = numbers
    const charge = quotas.areSet ? quotas.chargeOf(newAmong(jobs, ids, state.highestJob)) : undefined
    const overQuota = quotas.refusal(charge, request.origin ?? 'unknown')
    if (overQuota !== undefined) return responses.reject(request, ErrorCode.POLICY_VIOLATION, out, overQuota)
    const byTube = this.#admission.isShort && this.#hasNew(jobs) ? countByTube(jobs) : undefined
    const refusal = byTube && this.#admission.refusal(byTube, request.origin, this.#count)
    if (refusal !== undefined) return responses.reject(request, refusal.errorCode, out, refusal.text)
    // A put of duplicates gets here even if the log accepts no appends. It then adds nothing to the batch.
    if (entries.isFull(allBytes) && replica.canAppend) this.flush(dateMs, out)
    const newJobs = this.#write(jobs, numbers, request.retry, dateMs)
    for (const key of keys) this.#waiting.set(key, [])
    const put = { request, ids, known, newJobs, newTubes, newKeys, byTube, charge, bytes: allBytes, keys, end: 0 }
    const hasReceipt = request.retry !== undefined && hasSpace && replica.canAppend
    if (hasReceipt) receipts.write(request, { ids, known })
    else if (newJobs === 0) return responses.confirm(out, () => respond(put, out))
    this.#add(put, 1)
    this.#ofTurn.push(put)
    out.turnEnd()
  }

  /** Writes the new jobs and returns how many there are. They share one batch, so a flow is never partly stored. */
  #write (jobs: readonly NewJob[], { ids, roots }: JobNumbers, retry: RetryToken | undefined, dateMs: number): number {
    const { entries, bodies, state, receipts } = this.#options
    const before = state.highestJob
    let bytesLeft = putTracesBytesMax
    for (let index = 0; index < jobs.length; index++) {
      const id = ids[index]!
      if (id <= state.highestJob) continue
      const job = jobs[index]!
      const { tube, priority, delayMs, ttrMs, ownId, body, parent, debounceId, trace } = job
      let optional = optionalColumnsOf(job, parent === undefined ? 0 : ids[parent]!, roots?.[index] !== undefined)
      if (trace !== undefined && this.#storesTrace(bytesLeft -= Buffer.byteLength(trace))) {
        optional = { ...optional, trace }
      }
      let due: Due['due'] = atOnce
      const held = this.#options.holds.dueOf(job, optional)
      if (held !== undefined || delayMs > 0) ({ due, optional } = held ?? this.#options.time.after(delayMs, optional))
      state.highestJob = id
      if (debounceId !== undefined && retry !== undefined && !receipts.markNewest(retry, scopedKey(tube, debounceId))) {
        this.#writeReplaced(id, job, dateMs)
        continue
      }
      entries.put(
        id,
        { due, state: SlotState.job, priority, attempts: 0, token: 0, idempotencyKey: ownId, ttrMs, tube, optional },
        body,
        dateMs
      )
      bodies.keep(id, body)
    }
    return state.highestJob - before
  }

  /** Cancels a debounced job that arrived after a newer one. The cancelled job is stored only if it has `keepMs`. */
  #writeReplaced (id: number, { tube, priority, ttrMs, keepMs }: NewJob, dateMs: number): void {
    const { entries, bodies } = this.#options
    // The body cache starts a new buffer at each gap in the job ids. Add and remove this id to avoid a gap.
    bodies.keep(id, noBody)
    bodies.forget(id)
    if (keepMs === undefined) return
    const done = {
      ...this.#options.time.after(keepMs, { keepMs, outcome: StoredOutcome.cancelled }),
      state: SlotState.done
    }
    entries.put(id, { ...done, priority, attempts: 0, token: 0, idempotencyKey: '', ttrMs, tube }, noBody, dateMs)
  }

  #storesTrace (bytesLeft: number): boolean {
    const { tables, jobLimits } = this.#options
    return bytesLeft >= 0 && tables.slots.optional.textMemory('trace') < jobLimits.tracesBytesMax
  }

  /** Explains why there is no capacity for the jobs' fairness keys or debounce ids, or returns undefined. */
  #excessOf (jobs: readonly NewJob[], newKeys: number): string | undefined {
    const { tables, jobLimits: { keysMax, debounceIdsMax } } = this.#options
    if (newKeys > 0 && tables.tubes.keyCount + this.#keys + newKeys > keysMax) {
      return `at most ${keysMax} keys may have unfinished jobs: let workers catch up, or use fewer keys; ` +
        'under a keyRate, a key also counts until it has earned back its recent starts'
    }
    const isFull = tables.debounces.count >= debounceIdsMax &&
      jobs.some(({ tube, debounceId }) =>
        debounceId !== undefined && tables.debounces.find(tube, debounceId) === undefined
      )
    return isFull ? `at most ${debounceIdsMax} debounce ids may have unfinished jobs: let workers catch up` : undefined
  }

  #hasNew (jobs: readonly NewJob[]): boolean {
    return jobs.some(job => job.parent === undefined && !this.#exists(job))
  }

  #exists ({ tube, ownId }: NewJob): boolean {
    return ownId !== '' && this.#options.tables.slots.jobs!.findByKey(tube, ownId) !== -1
  }

  /** Whether a schedule may put one more job. It assumes that the job's tube and fairness key already exist. */
  get hasCapacity (): boolean {
    return this.#limitError([anyRun], 0) === ErrorCode.NONE
  }

  /** Whether the replicas have memory for the jobs of a schedule's run. */
  hasMemoryFor (jobs: readonly NewJob[]): boolean {
    return !this.#admission.isShort || this.#admission.refusal(countByTube(jobs), 'producer', this.#count) === undefined
  }

  /** Names the quota that the jobs of a schedule's run would exceed, if there is one. */
  quotaRefusal (jobs: readonly NewJob[]): string | undefined {
    const { quotas } = this.#options
    return quotas.areSet ? quotas.refusal(quotas.chargeOf(jobs)) : undefined
  }

  /** Whether the limits allow the jobs of a scheduled flow. */
  hasCapacityFor (jobs: readonly NewJob[]): boolean {
    const { tables, jobLimits: { keysMax } } = this.#options
    const newKeys = this.#newKeysOf(jobs)
    return this.#limitError(jobs, this.#newTubesOf(jobs)) === ErrorCode.NONE &&
      (newKeys === 0 || tables.tubes.keyCount + this.#keys + newKeys <= keysMax)
  }

  /**
   * Counts a schedule's new jobs toward the limits, and reserves the root job's idempotency key.
   * @returns a function to call once the store has applied the jobs, or undefined if the key is already in use
   */
  admit (jobs: readonly NewJob[], idempotencyKey: string): (() => void) | undefined {
    const [{ tube }, { quotas }] = [jobs.at(-1)!, this.#options]
    const key = scopedKey(tube, idempotencyKey)
    if (this.#waiting.has(key) || this.#options.tables.slots.jobs!.findByKey(tube, idempotencyKey) !== -1) {
      return undefined
    }
    const waiting: Array<() => void> = []
    this.#waiting.set(key, waiting)
    const charge = quotas.areSet ? quotas.chargeOf(jobs) : undefined
    quotas.count(charge, 1)
    this.#count += jobs.length
    return () => {
      quotas.count(charge, -1)
      this.#count -= jobs.length
      this.#waiting.delete(key)
      for (const again of waiting) again()
    }
  }

  /** Counts the tubes that the jobs would create. A tube counts repeatedly if its jobs are not adjacent. */
  #newTubesOf (jobs: readonly NewJob[]): number {
    const table = this.#options.tables.slots.jobs!
    let count = 0
    for (let i = 0; i < jobs.length; i++) {
      const { tube } = jobs[i]!
      if ((i === 0 || tube !== jobs[i - 1]!.tube) && !table.hasTube(tube)) count++
    }
    return count
  }

  #newKeysOf (jobs: readonly NewJob[]): number {
    const tubes = this.#options.tables.tubes
    let keys: Set<string> | undefined
    for (const job of jobs) {
      const { tube, key } = job
      if (key === undefined || tubes.find(tube)?.keys?.has(key) === true || this.#exists(job)) continue
      ;(keys ??= new Set()).add(scopedKey(tube, key))
    }
    return keys?.size ?? 0
  }

  measureLimits (report: ReportLimit): void {
    const { tables: { slots, tubes, debounces }, limits, jobLimits } = this.#options
    report('jobs', this.#limitedCount, limits().pendingMax, tubes.holders(tube => tube.unfinishedCount))
    report('tubes', slots.jobs!.tubeCount, jobLimits.tubesMax, tubes.holders(() => 1))
    report(
      'job_key_bytes',
      slots.jobs!.idempotencyKeysBytes,
      jobLimits.idempotencyKeysBytesMax,
      () => this.#sampled(slot => slots.jobs!.get(slot).idempotencyKey.length)
    )
    report('fairness_keys', tubes.keyCount, jobLimits.keysMax, tubes.holders(tube => tube.keys?.keyCount ?? 0))
    report(
      'debounce_ids',
      debounces.count,
      jobLimits.debounceIdsMax,
      () => this.#sampled(slot => Number(slots.optional.text(slot, 'debounceId') !== ''))
    )
    report(
      'paused_tubes',
      slots.countIn(SlotState.pause),
      jobLimits.pausedTubesMax,
      tubes.holders(tube => Number(tube.pause !== -1))
    )
  }

  /** Lists the tubes of some thousand jobs from all over the table, each with an amount. */
  *#sampled (amountOf: (slot: number) => number): Generator<readonly [string, number]> {
    const { slots } = this.#options.tables
    for (let slot = 0; slot < slots.end; slot += Math.ceil(slots.end / sampledJobsMax)) {
      if (isJob(slots, slot)) yield [slots.jobs!.tube(slot), amountOf(slot)]
    }
  }

  /** The slots that count against the limit on jobs. */
  get #limitedCount (): number {
    const { tables: { slots }, results } = this.#options
    return chargedSlots(slots) - this.scheduleReceipts - results.expiringCount + this.#count
  }

  #limitError (jobs: readonly NewJob[], newTubes: number): number {
    if (this.#reachedLimit(jobs, newTubes) !== undefined) return ErrorCode.POLICY_VIOLATION
    return this.#bytes >= this.#options.jobLimits.putsBytesMax ? ErrorCode.THROTTLING_QUOTA_EXCEEDED : ErrorCode.NONE
  }

  /** Names the limit on jobs, tubes or idempotency keys that the jobs would exceed, or returns undefined. */
  #reachedLimit (jobs: readonly NewJob[], newTubes: number): string | undefined {
    const { tables, limits, jobLimits: { tubesMax, idempotencyKeysBytesMax } } = this.#options
    const { tubeCount, idempotencyKeysBytes } = tables.slots.jobs!
    const { pendingMax } = limits()
    if (this.#limitedCount + jobs.length > pendingMax) {
      return `at most ${pendingMax} jobs may be stored (ringmq.pending.max): let workers catch up`
    }
    if (newTubes > 0 && tubeCount + this.#tubes + newTubes > tubesMax) {
      return `at most ${tubesMax} tubes may have jobs: let workers catch up, or use fewer tubes`
    }
    return idempotencyKeysBytes >= idempotencyKeysBytesMax && jobs.some(({ ownId }) => ownId !== '')
      ? `the idempotency keys of all jobs may have ${idempotencyKeysBytesMax} bytes: let workers catch up`
      : undefined
  }

  #add ({ newJobs, newTubes, newKeys, byTube, charge, bytes }: PutInFlight, times: 1 | -1): void {
    this.#options.quotas.count(charge, times)
    if (byTube !== undefined) this.#admission.count(byTube, times)
    this.#count += times * newJobs
    this.#tubes += times * newTubes
    this.#keys += times * newKeys
    this.#bytes += times * bytes
  }

  /**
   * Adds a tube's pause or limits to the next batch for the log. They are stored like a job without a body.
   * @returns false if a quota allows no further tube, in which case the request has been rejected
   */
  putSetting (id: number, request: PauseTube | SetLimits, setting: Setting, dateMs: number, out: Outbox): boolean {
    const { quotas, responses } = this.#options
    const charge = quotas.chargeOfSetting(request.tube)
    const overQuota = quotas.refusal(charge)
    if (overQuota !== undefined) {
      responses.reject(request, ErrorCode.POLICY_VIOLATION, out, overQuota)
      return false
    }
    quotas.count(charge, 1)
    const columns = { priority: 0, attempts: 0, token: 0, idempotencyKey: '', ttrMs: 0, tube: request.tube, ...setting }
    this.#options.entries.put(id, columns, noBody, dateMs)
    this.#options.receipts.write(request, wasDone)
    const counts = { newJobs: 0, newTubes: 0, newKeys: 0, charge, bytes: 0 }
    this.#ofTurn.push({ request, ids: nothing, known: nothing, ...counts, keys: nothing, end: 0 })
    return true
  }

  /**
   * Checks whether a put must wait because a job with one of its idempotency keys is being written. If so, returns a
   * function that registers a callback for when that write is applied. Otherwise returns undefined.
   */
  #waitingFor (jobs: readonly NewJob[], out: Outbox): ((again: () => void) => void) | undefined {
    const { busy, tables } = this.#options
    let awaited: number | undefined
    // Start with the last job. Writes are applied in order, so waiting for the last also covers the earlier ones.
    for (let i = jobs.length - 1; i >= 0; i--) {
      const { tube, ownId } = jobs[i]!
      if (ownId === '') continue
      const waiting = this.#waiting.get(scopedKey(tube, ownId))
      if (waiting !== undefined) {
        return again => {
          waiting.push(again)
        }
      }
      const slot = tables.slots.jobs!.findByKey(tube, ownId)
      if (slot === -1) continue
      // The loop goes on, so that one commit frees all expired keys of the put.
      const changing = busy.has(slot) ? slot : this.#freeKey(slot, out)
      awaited ??= changing
    }
    return awaited === undefined ? undefined : again => busy.wait(awaited, again)
  }

  /** Whether an idempotency key that is still taken would be free by a date that jobs do not follow yet. */
  #isKeyFreedByJump (jobs: readonly NewJob[]): boolean {
    const { tables: { slots }, time, results, flowCancels } = this.#options
    const latestMs: number = time.jump?.latestMs ?? time.dueMs
    return latestMs > time.dateMs && jobs.some(({ tube, ownId }) => {
      const slot = ownId === '' ? -1 : slots.jobs!.findByKey(tube, ownId)
      if (slot === -1) return false
      const expired = results.isOver(slot, latestMs) ? slot : flowCancels.findOver(slot, latestMs)
      return expired !== undefined && !beganDuringJump(slots, expired)
    })
  }

  /** Ends a job that has expired, so that its idempotency key can be reused. Returns the job to wait for, if any. */
  #freeKey (slot: number, out: Outbox): number | undefined {
    const { results, flowCancels } = this.#options
    if (!results.isOver(slot)) return flowCancels.cancelIfOver(slot, out)
    results.remove(slot)
    out.turnEnd()
    return slot
  }

  /** Appends the new jobs to the log. It is called at the end of the event loop turn, or when the batch is full. */
  flush (dateMs: number, out: Outbox): void {
    if (this.#ofTurn.length === 0) return
    const { replica, entries, state } = this.#options
    state.pendingFrom ??= replica.log.logEndOffset
    const end = entries.flushPuts(state.highestJob, dateMs, out)
    for (const put of this.#ofTurn) {
      put.end = end
      this.#inFlight.push(put)
    }
    this.#ofTurn = []
  }

  /** @param end how far the store has applied the log (an exclusive offset) */
  advance (end: number, out: Outbox): void {
    while (this.#inFlight.length > 0 && this.#inFlight[0]!.end <= end) {
      const put = this.#inFlight.shift()!
      this.#add(put, -1)
      this.#options.respond(put, out)
      const waiting = put.keys.flatMap(key => this.#waiting.get(key)!)
      for (const key of put.keys) this.#waiting.delete(key)
      for (const again of waiting) again()
    }
  }

  stop (): void {
    this.#ofTurn = []
    this.#inFlight = []
    this.#waiting.clear()
    this.#admission.inFlight.clear()
    this.#count = this.#tubes = this.#keys = 0
    this.#bytes = 0
  }

  checkInvariants (): void {
    const { responses } = this.#options
    const puts = [...this.#inFlight, ...this.#ofTurn]
    const sum = (of: (put: PutInFlight) => number): number => puts.reduce((total, put) => total + of(put), 0)
    for (const { request, keys } of puts) {
      assert(responses.open.has(request), 'a put gets no response before its commit')
      assert(keys.every(key => this.#waiting.has(key)), 'the idempotency keys of a put in flight are reserved')
    }
    assert(this.#inFlight.every(({ end }, i) => end >= (this.#inFlight[i - 1]?.end ?? 1)), 'puts commit in order')
    assert(this.#tubes === sum(put => put.newTubes), 'the new tubes are those of the puts in flight')
    assert(this.#keys === sum(put => put.newKeys), 'the new keys are those of the puts in flight')
    const total = (jobs?: JobsByTube): number => jobs?.values().reduce((all, count) => all + count, 0) ?? 0
    assert(total(this.#admission.inFlight) === sum(put => total(put.byTube)), 'tubes count only the jobs in flight')
    // Each run of a schedule reserves one idempotency key, and has at least one job.
    const [runs, runJobs] = [this.#waiting.size - sum(put => put.keys.length), this.#count - sum(put => put.newJobs)]
    assert(runs === 0 ? runJobs === 0 : runJobs >= runs, 'the new jobs are those of the puts and runs in flight')
    const queuedBytes = this.#bytes - sum(put => put.bytes)
    assert(responses.open.size === puts.length ? queuedBytes === 0 : queuedBytes >= 0, 'only open puts count as bytes')
  }
}
