/**
 * The runs of a partition's schedules. Each is a message in the data batch that is joined to the schedules' changes.
 * A schedule's payload is its message as one encoded record.
 */
import { ErrorCode } from '../../../domain/error-code.ts'
import type { Offset } from '../../../base/ids.ts'
import { type EntryWriter, joinedFlag } from '../../../pending/entries.ts'
import { batchHeaderBytes, setLogAppendTime } from '../../../record/record-batch.ts'
import { buildBatch, encodeRecords, readRecords, type RecordInput } from '../../../record/records.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import type { PartitionConfig, RunTemplate, SetSchedule } from '../../partition/messages.ts'
import type { PendingReplica, PendingState } from '../ports.ts'
import { needsPacking, type Rejection, type Run, type Runs, type StartedRun } from './runs.ts'

/** Each run has the schedule's name, and its tick in decimal milliseconds since 1970. */
const nameHeader = 'ringmq-schedule'
const tickHeader = 'ringmq-tick'
/** Only a client's batch is searched for headers that delay a message, so in a run they would have no effect. */
const refusedHeader = /^ringmq-(delay|deliver|schedule$|tick$)/
/** The size of the added headers without the name, and of the lengths that they may increase. */
const addedBytesMax = 64
/** A round's batch must fit into a message between brokers, whatever the topic allows. */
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
   * The controller does not know a topic's schedules, so it cannot refuse the change of policy. Compaction would keep
   * the entries of all ticks for ever.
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
    const refused = headers.find(({ key }) => refusedHeader.test(key))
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

  templateOf (_row: number, payload: Uint8Array): RunTemplate {
    const [record] = readRecords(payload, 1)
    const { key, value, headers } = record!
    return { key, value, headers, tube: '', priority: 0, ttrMs: 0, jobKey: '', keepMs: 0 }
  }

  /** A run ends when its message is stored. */
  isRunning (): boolean {
    return false
  }

  fits (): boolean {
    return this.hasCapacity
  }

  start ({ name, tickMs, payload }: Run): StartedRun {
    const [record] = readRecords(payload, 1)
    const headers = [...record!.headers, { key: nameHeader, value: name }, { key: tickHeader, value: String(tickMs) }]
    // The entries take the first offset.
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
    // Followers remember the batch too. It is never compared, because all runs of a schedule look alike.
    state.remember(batch, start)
    return end
  }
}
