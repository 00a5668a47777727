/**
 * Writes the messages of a partition's due schedules, in a batch that commits atomically with the schedules' updates. A
 * schedule's payload is its message as one encoded record.
 */
import { isDelayHeader } from '../../../../protocol/domain/delay-headers.ts'
import { ErrorCode } from '../../../../protocol/domain/error-code.ts'
import type { Offset } from '../../../../base/ids.ts'
import { type EntryWriter, joinedFlag } from '../../../../storage/pending/entries.ts'
import { batchHeaderBytes, setLogAppendTime } from '../../../../protocol/record/record-batch.ts'
import { buildBatch, encodeRecords, readRecords, type RecordInput } from '../../../../protocol/record/records.ts'
import type { Outbox } from '../../../../runtime/actor.ts'
import type { PartitionConfig, RunTemplate, SetSchedule } from '../../messages.ts'
import type { PendingReplica, PendingState } from '../io.ts'
import { needsPacking, type Rejection, type Run, type Runs, type StartedRun } from './runs.ts'

/** The headers added to each message of a schedule: its name, and the scheduled time in decimal ms since 1970. */
const nameHeader = 'ringmq-schedule'
const tickHeader = 'ringmq-tick'
/** A schedule's message must not set the two headers above. Nor may it set a delay: only direct sends can do that. */
const refusedHeader = /^ringmq-(schedule|tick)$/
/** The most bytes that `nameHeader` and `tickHeader` add to a message, not counting the schedule's name. */
const addedBytesMax = 64
/** Caps a schedule's message size even if the topic allows more, because brokers limit what they send each other. */
const messageBytesMax = 16 << 20

export interface MessageRunsOptions {
  readonly replica: PendingReplica
  readonly state: PendingState
  readonly limits: () => Partial<Pick<PartitionConfig, 'batchBytesMax' | 'compaction' | 'usesAppendTime'>>
}

export class MessageRuns implements Runs {
  readonly hasCapacity = true
  readonly #options: MessageRunsOptions
  #records: RecordInput[] = []

  constructor (options: MessageRunsOptions) {
    this.#options = options
  }

  /**
   * Pauses the schedules while their topic is compacted, because compaction would keep every run's log entry forever.
   * The controller does not know a topic's schedules, so it cannot refuse the change of `cleanup.policy`.
   */
  get pauseReason (): string | undefined {
    return this.#options.limits().compaction?.isEnabled === true
      ? 'no schedule runs while its topic has cleanup.policy=compact: delete the schedules, or change the policy back'
      : undefined
  }

  check ({ name, timing, template }: SetSchedule): Rejection | undefined {
    const { batchBytesMax = Infinity, compaction } = this.#options.limits()
    const { tube, priority, ttrMs, jobKey, keepMs, headers } = template
    const hasJobOptions = [priority, ttrMs, keepMs].some(number => number !== 0) || needsPacking(template)
    if (timing.overlap !== 'allow' || tube + jobKey !== '' || hasJobOptions) {
      return [ErrorCode.INVALID_REQUEST, 'only a schedule of jobs has a tube, job options or an overlap policy']
    }
    if (compaction?.isEnabled === true) {
      return [ErrorCode.POLICY_VIOLATION, 'a topic with cleanup.policy=compact accepts no schedules']
    }
    const refused = headers.find(({ key }) => isDelayHeader(key) || refusedHeader.test(key))
    if (refused !== undefined) {
      return [ErrorCode.INVALID_RECORD, `the message of a schedule cannot have the header ${refused.key.slice(0, 100)}`]
    }
    const bytes = batchHeaderBytes + this.payloadOf(template).length + Buffer.byteLength(name) + addedBytesMax
    const bytesMax = Math.min(batchBytesMax, messageBytesMax)
    if (bytes <= bytesMax) return undefined
    return [ErrorCode.MESSAGE_TOO_LARGE, `a run would have ${bytes} bytes; the limit for this topic is ${bytesMax}`]
  }

  payloadOf ({ key, value, headers }: RunTemplate): Uint8Array {
    return encodeRecords([{ key, value, headers }])
  }

  templateOf (_slot: number, payload: Uint8Array): RunTemplate {
    const [record] = readRecords(payload, 1)
    const { key, value, headers } = record!
    return { key, value, headers, tube: '', priority: 0, ttrMs: 0, jobKey: '', keepMs: 0 }
  }

  /** Always false, because a run of a message schedule is over as soon as its message is stored. */
  isRunning (): boolean {
    return false
  }

  fits (): boolean {
    return this.hasCapacity
  }

  start ({ name, tickMs, payload }: Run): StartedRun {
    const [record] = readRecords(payload, 1)
    const headers = [...record!.headers, { key: nameHeader, value: name }, { key: tickHeader, value: String(tickMs) }]
    // The id is the offset that the message will get. `push` returns the message's index plus 1, and the extra offset
    // is taken by the batch that updates the schedules, which is written first.
    return { id: this.#options.replica.log.logEndOffset + this.#records.push({ ...record, headers }) }
  }

  append (entries: EntryWriter, dateMs: number, out: Outbox): Offset {
    const { replica, state, limits } = this.#options
    const records = this.#records.splice(0)
    const frame = { type: entries.type, offsets: 1, timestampMs: dateMs }
    const start = replica.append(entries.frame(records.length > 0 ? joinedFlag : 0, frame), out)
    if (records.length === 0) return start
    const batch = buildBatch({ records, timestamp: dateMs })
    if (limits().usesAppendTime === true) setLogAppendTime(batch, dateMs)
    const end = replica.append(batch, out)
    // Add the messages to the deduplication table, so that it matches the followers' tables. They were not checked
    // against that table, because a schedule sends the same message again on purpose.
    state.remember(batch, start)
    return end
  }
}
