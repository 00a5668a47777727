/** One of the two clusters of a comparison, and its partitions. Both are read as the import reads Kafka. */
import type { Offset } from '../../base/ids.ts'
import { describeLogDirs } from '../../protocol/apis/describe-log-dirs.ts'
import { BackupError } from '../../storage/objects/backup-error.ts'
import { copyTuning } from '../copy/tuning.ts'
import { KafkaLog } from '../kafka/kafka-log.ts'
import type { KafkaIo } from '../kafka/kafka-io.ts'
import { describePartition, type Leaders, type Led } from '../kafka/leaders.ts'
import { TopicDeleted } from '../source.ts'

/** How often in a row a read may find that the log has changed. */
const attemptsMax = 10

export interface Side {
  readonly name: 'Kafka' | 'RingMQ'
  readonly io: KafkaIo
  /** Throws an error that says in which cluster the given one occurred. */
  readonly fail: (error: unknown) => never
}

export type Both<Item> = readonly [kafka: Item, ringmq: Item]

export const askBoth = <Item, Result>(both: Both<Item>, ask: (item: Item) => Promise<Result>): Promise<Both<Result>> =>
  Promise.all([ask(both[0]), ask(both[1])])

export class ComparedLog {
  readonly side: Side
  readonly name: string
  /** It rises when retention overtakes a read. */
  start = 0
  /** The last stable offset at the last survey. */
  end = 0
  highWatermark = 0
  logEnd = 0
  readonly #leaders: Leaders
  readonly #led: Led
  readonly #log: KafkaLog
  readonly #tombstoneMs: number | undefined
  #hasStatus = false

  constructor (side: Side, leaders: Leaders, led: Led, tombstoneMs: number | undefined) {
    this.#tombstoneMs = tombstoneMs
    this.side = side
    this.name = describePartition(led)
    this.#leaders = leaders
    this.#led = led
    this.#log = new KafkaLog(leaders, led)
  }

  async survey (): Promise<void> {
    const facts = { bytes: 0, tombstoneMs: this.#tombstoneMs }
    const { logStart, end, highWatermark, logEnd } = await this.#log.survey(facts).catch(error => this.#fail(error))
    this.start = logStart
    this.end = end
    this.highWatermark = highWatermark
    this.logEnd = logEnd
  }

  /**
   * Returns batches from `offset` or from the start, with gaps for the aborted ones. It returns none only if the start
   * has reached `end`.
   * @param used  the result of an earlier read, which may now be overwritten
   */
  async read (offset: number, end: number, used: Uint8Array): Promise<Uint8Array> {
    this.#leaders.buffers.recycle(used)
    try {
      for (let attempt = 0; attempt < attemptsMax; attempt++) {
        if (attempt > 0 || !this.#hasStatus) await this.#log.status()
        this.#hasStatus = true
        this.start = Math.max(this.start, this.#log.bounds.logStart)
        if (this.start >= end) return new Uint8Array()
        const from = Math.max(offset, this.start)
        const { batches } = await this.#log.read(from as Offset, end as Offset, copyTuning.readBytes)
        if (batches.length > 0) return batches
      }
      throw new BackupError('failed', `${this.name} was truncated during the comparison`)
    } catch (error) {
      return this.#fail(error)
    }
  }

  /** Returns the size of the leader's log. */
  async bytes (): Promise<number> {
    const { io } = this.side
    const { results } = await io.retrying(`read the size of ${this.name}`, async () => {
      const { leaderId, topic, partition } = await this.#leaders.locate(this.#led)
      return await io.request(leaderId, describeLogDirs, {
        topics: [{ name: topic, partitions: [partition] }],
        withArchive: this.side.name === 'RingMQ'
      })
    }).catch(error => this.#fail(error))
    const { partitionSize = 0, archive } = results.flatMap(({ topics }) => topics)[0]?.partitions[0] ?? {}
    return archive ? archive.archivedBytes + archive.unarchivedBytes : partitionSize
  }

  #fail (error: unknown): never {
    const text = `${this.#led.topic} was deleted during the comparison`
    return this.side.fail(error instanceof TopicDeleted ? new BackupError('failed', text) : error)
  }
}
