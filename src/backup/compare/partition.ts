/**
 * Compares the bounds and messages of one partition. Both logs are read side by side, and a message that only one has
 * is a difference unless retention or compaction explains it. See docs/internals/backup.md.
 *
 * If one log starts later than the other, a retention limit must explain that. Either every missing message is older
 * than Kafka's `retention.ms`, or RingMQ's log still holds `retention.bytes`. For Kafka's own start that setting
 * suffices, since nothing is lost. Further markers or aborted messages at one end are expected, unless a group's offset
 * then lies beyond RingMQ's end.
 *
 * Without `--full`, the command reads the offsets that lie within only one log's bounds, and the last few that lie in
 * both.
 */
import { systemClock } from '../../base/clock.ts'
import { hasCleanupPolicy } from '../../config/topic-config.ts'
import type { Semaphore } from '../../base/semaphore.ts'
import { Cursor } from './cursor.ts'
import { type FindingKind, inBoth, type Report } from './findings.ts'
import { OpenKeys } from './open-keys.ts'
import { askBoth, type Both, type ComparedLog } from './side.ts'

/** Tests lower these. */
export const compareTuning = {
  /** Without `--full`, this many offsets at the end are compared, and more if they hold no message. */
  lastOffsets: 10,
  /** How many open keys every partition may have. Each takes 32 bytes. */
  fewKeysMax: 2 ** 15,
  /** How many one partition at a time may have. The others are left to a further pass. */
  keysMax: 2 ** 21
}

export interface PartitionContext extends Report {
  readonly full: boolean
  /** Admits the one partition that may have many open keys. */
  readonly manyKeys: Semaphore
  /** Reports a further part of the partitions' {@link PartitionComparison.work}. */
  readonly onWork: (amount: number) => void
}

export class PartitionComparison {
  /** The partition's share of the progress bar. */
  readonly work: number
  readonly #logs: Both<ComparedLog>
  readonly #context: PartitionContext
  readonly #isCompacted: boolean
  /** Kafka's limits, or Infinity. */
  readonly #retention: { readonly ms: number, readonly bytes: number }
  /** The lower of the two starts. */
  readonly #start: number
  /** The lower of the two ends. */
  readonly #end: number
  /** For each log: the start at which its retention was last judged, and the time before which messages may be gone. */
  readonly #expiry = new Map<ComparedLog, { readonly start: number, readonly beforeMs: number }>()
  #hasCommonMessage = false
  #hasManyKeys = false
  #workDone = 0

  /** @param config  the topic's settings in Kafka */
  constructor (logs: Both<ComparedLog>, config: Readonly<Record<string, string>>, context: PartitionContext) {
    const limit = (name: string): number =>
      hasCleanupPolicy(config, 'delete') && Number(config[name]) >= 0 ? Number(config[name]) : Infinity
    this.#logs = logs
    this.#context = context
    this.#isCompacted = hasCleanupPolicy(config, 'compact')
    this.#retention = { ms: limit('retention.ms'), bytes: limit('retention.bytes') }
    this.#start = Math.min(logs[0].start, logs[1].start)
    this.#end = Math.min(logs[0].end, logs[1].end)
    this.work = 1 + (context.full ? this.#end - this.#start : 0)
  }

  /** Reports at most one difference each for the end, the start and the messages between them. */
  async run (): Promise<void> {
    const [kafka, ringmq] = this.#logs
    const start = Math.min(this.#end, Math.max(kafka.start, ringmq.start))
    try {
      await this.#compareEnds()
      if (await this.#agree(this.#start, start) && start > this.#start) {
        const text = `the start offset is ${inBoth(kafka.start, ringmq.start)}, which the topic's retention explains`
        this.#context.expected.add('start', kafka.name, text)
      }
      this.#hasCommonMessage = false
      let count = this.#context.full ? Infinity : compareTuning.lastOffsets
      for (let end = this.#end; end > start && !this.#hasCommonMessage; end -= count, count *= 8) {
        if (!await this.#agree(Math.max(start, end - count), end)) break
      }
      this.#reportWork(this.work)
    } finally {
      if (this.#hasManyKeys) this.#context.manyKeys.release()
    }
  }

  async #compareEnds (): Promise<void> {
    for (const { side, end, highWatermark } of this.#logs) {
      if (end < highWatermark) this.#differ('end', `${side.name} has an open transaction from offset ${end} on`)
    }
    const longer = this.#logs.find(({ end }) => end > this.#end)
    if (longer === undefined) return
    const text = `the end offset is ${inBoth(this.#logs[0].end, this.#logs[1].end)}`
    const hasMessage = await new Cursor(longer, this.#end, longer.end).find(() => true)
    // Offsets that retention has deleted may have held messages too.
    if (hasMessage || longer.start > this.#end) this.#differ('end', text)
    else this.#context.expected.add('end', longer.name, `${text}, with no committed message between them`)
  }

  /** Reports the first difference among the messages in this range, and returns whether there is none. */
  async #agree (start: number, end: number): Promise<boolean> {
    while (start < end) {
      const keys = new OpenKeys(this.#logs, this.#start)
      const reached = await this.#pass(start, end, keys)
      if (reached === undefined) return false
      const value = await keys.findDifference(this.#end)
      if (value !== undefined) {
        this.#reportLone(value)
        return false
      }
      start = reached
    }
    return true
  }

  /**
   * Compares messages until `end` or until `keys` is full, and then reads on for as long as keys are open.
   * @returns where the next pass must start, or undefined after a difference
   */
  async #pass (start: number, end: number, keys: OpenKeys): Promise<number | undefined> {
    const open = (log: ComparedLog): Cursor => new Cursor(log, start, this.#isCompacted ? this.#end : end)
    const [kafka, ringmq] = [open(this.#logs[0]), open(this.#logs[1])]
    for (;;) {
      const first = kafka.offset <= ringmq.offset ? kafka : ringmq
      const other = first === kafka ? ringmq : kafka
      if (first.place === 'end' || (first.offset >= end && keys.size === 0)) return end
      if (first.place === 'unread' || other.place === 'unread') {
        this.#reportWork(Math.min(first.offset, end) - this.#start)
        await askBoth([kafka, ringmq], cursor => cursor.read())
      } else if (keys.size === 0 && kafka.hasSameBatch(ringmq)) {
        this.#hasCommonMessage = true
        kafka.skipBatch()
        ringmq.skipBatch()
      } else if (first.place === 'batch') first.step()
      else if (first.offset < other.offset) {
        const isDeleted = first.offset < other.log.start
        if (isDeleted && this.#expiry.get(other.log)?.start !== other.log.start) await this.#judgeRetention(other.log)
        if (isDeleted && this.#hasExpired(first, other.log)) keys.close(first)
        else if (this.#isCompacted && first.hasKey) {
          if (keys.size >= compareTuning.fewKeysMax && !this.#hasManyKeys) await this.#admitManyKeys()
          if (keys.size >= compareTuning.keysMax) end = Math.min(end, first.offset)
          keys.note(first, first.offset < end)
          // Kafka's compaction drops the messages without a key, and RingMQ's keeps them.
        } else if (first.offset < end && (!this.#isCompacted || first === kafka)) return this.#reportLone(first)
        first.step()
      } else if (other.place === 'batch') other.step()
      else {
        const part = first.offset < end ? kafka.differenceTo(ringmq) : undefined
        if (part !== undefined) return this.#differ('message', `the ${part} differ at offset ${first.offset}`)
        this.#hasCommonMessage = true
        keys.close(kafka)
        kafka.step()
        ringmq.step()
      }
    }
  }

  async #admitManyKeys (): Promise<void> {
    await this.#context.manyKeys.acquire()
    this.#hasManyKeys = true
  }

  /**
   * Retention by size leaves at least `retention.bytes`. Kafka's size is not checked, because a part of its log may be
   * in tiered storage, and because what only Kafka has deleted is not lost.
   */
  async #judgeRetention (log: ComparedLog): Promise<void> {
    const { ms, bytes } = this.#retention
    const isFull = bytes < Infinity && (log.side.name === 'Kafka' || await log.bytes() >= bytes)
    this.#expiry.set(log, { start: log.start, beforeMs: isFull ? Infinity : systemClock.wallMs() - ms })
  }

  /** A message without a timestamp ages with its file, and RingMQ's files are new. */
  #hasExpired ({ timestamp }: Cursor, log: ComparedLog): boolean {
    const { beforeMs } = this.#expiry.get(log)!
    return timestamp < 0 && log.side.name === 'RingMQ' ? beforeMs === Infinity : timestamp < beforeMs
  }

  #reportLone (message: Cursor): undefined {
    const [{ log, offset, hasKey }, [kafka, ringmq]] = [message, this.#logs]
    const what = this.#isCompacted && hasKey ? `the key ${message.keyText()} with its last value` : 'the message'
    const text = `only ${log.side.name} has ${what} at offset ${offset}`
    if (offset >= Math.max(kafka.start, ringmq.start)) return this.#differ('message', text)
    this.#differ('start', `the start offset is ${inBoth(kafka.start, ringmq.start)}; ${text}, which has not expired`)
  }

  #differ (kind: FindingKind, text: string): undefined {
    this.#context.differences.add(kind, this.#logs[0].name, text)
  }

  #reportWork (done: number): void {
    const amount = Math.max(0, Math.min(done, this.work) - this.#workDone)
    this.#workDone += amount
    this.#context.onWork(amount)
  }
}
