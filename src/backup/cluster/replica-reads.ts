/**
 * Sends the reads of one log to its main replica, which is the leader or the one with a cut's hold. Once that replica
 * has failed to return a batch, each read is checked here, and goes to whichever replica has the batch intact. The
 * archive comes last.
 */
import { decode } from '../../base/encoding/msgpack.ts'
import { type ListedHistory, noCut } from '../../protocol/domain/cut-steps.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import type { RequestToWrite, ResponseToRead } from '../../protocol/api.ts'
import { backupRead } from '../../protocol/apis/backup-read.ts'
import { BackupError, unlessUnreadable } from '../../storage/objects/backup-error.ts'
import { type CheckedBatches, intactStart } from '../../storage/objects/batches.ts'
import { historyFolder } from '../history.ts'
import { archivedBatches } from './archived-batches.ts'
import { type Brokers, clusterWaits, leaderlessAdvice, type Located, nameOf, Unavailable } from './brokers.ts'

export type ReadRange = Omit<RequestToWrite<typeof backupRead>, 'cutId' | 'topicId' | 'partition'>
type Response = ResponseToRead<typeof backupRead>

export class ReplicaReads {
  readonly #brokers: Brokers
  readonly #located: Located
  readonly #cutId: number
  #isSuspect = false
  /** Is asked first, because replicas compact at their own pace, and a copy that alternates may never finish. */
  #lastServer: number | undefined

  constructor (brokers: Brokers, located: Located, cutId = noCut) {
    this.#brokers = brokers
    this.#located = located
    this.#cutId = cutId
  }

  /** Has all further reads checked. Returns false if they already are. */
  suspect (): boolean {
    return !this.#isSuspect && (this.#isSuspect = true)
  }

  /** @throws TopicDeleted, Unavailable, or a BackupError `damaged` if no replica has the first batch intact */
  async send (range: ReadRange): Promise<Response> {
    const waitMs = this.#cutId === noCut ? clusterWaits.leaderMs : clusterWaits.holderMs
    return await this.#brokers.retrying(waitMs, async isRetry => {
      const main = (this.#cutId === noCut ? this.#brokers.locate(this.#located) : this.#located).broker
      try {
        const wantsBatches = range.maxBytes > 0 && range.isSnapshot !== true
        return await (this.#isSuspect && wantsBatches ? this.#readIntact(main, range) : this.#request(main, range))
      } catch (error) {
        if (!(error instanceof Unavailable)) throw error
        // A file that compaction has just replaced fails once. One that is unreadable or missing fails again.
        if (isDamage(error) || (isRetry && isFileError(error))) this.suspect()
        await this.#brokers.tryRefresh()
        this.#brokers.locate(this.#located)
        const advice = main < 0 || error.errorCode === ErrorCode.NOT_LEADER_OR_FOLLOWER ? `; ${leaderlessAdvice}` : ''
        throw new Unavailable(`cannot read ${nameOf(this.#located)}: ${error.message}${advice}`, error.errorCode)
      }
    })
  }

  async #readIntact (main: number, range: ReadRange): Promise<Response> {
    const troubles: string[] = []
    let mayPass = false
    for (const broker of new Set([this.#lastServer ?? main, main, ...await this.#brokers.ids()])) {
      try {
        const response = await this.#request(broker, { ...range, fromFollower: broker !== main })
        if (response.data.length === 0) {
          if (broker === main) return response
          mayPass ||= response.end <= range.offset
          continue
        }
        const intact = intactStart(response.data)
        if (intact.start > range.offset || intact.end <= range.offset) {
          troubles.push(`broker ${broker} has a damaged batch at offset ${range.offset}`)
          continue
        }
        if (broker !== main) await this.#checkFollower(main, range, intact, response.cleanTo)
        if (troubles.length > 0) this.#warn(`broker ${broker}`, troubles)
        this.#lastServer = broker
        return { ...response, data: response.data.subarray(0, intact.bytes) }
      } catch (error) {
        if (!(error instanceof Unavailable) || (broker === main && !isFileError(error) && !isDamage(error))) throw error
        // This broker has no replica.
        if (error.errorCode === ErrorCode.NOT_LEADER_OR_FOLLOWER) continue
        troubles.push(isDamage(error) ? `${error.message} at offset ${range.offset}` : error.message)
        mayPass ||= !isDamage(error)
      }
    }
    const archived = await this.#readArchive(main, range).catch(unlessUnreadable)
    if (archived !== undefined) {
      this.#warn('the archive', troubles)
      return archived
    }
    const problem = `${troubles.join('; ')}, and no other replica has returned that batch; start any that is down, ` +
      `or else use --exclude ${this.#located.topic}, and see docs/operations/damaged-data.md#if-no-copy-is-intact`
    throw mayPass
      ? new Unavailable(problem)
      : new BackupError('damaged', `cannot read ${nameOf(this.#located)}: ${problem}`)
  }

  async #readArchive (main: number, { offset, end = 0 }: ReadRange): Promise<Response | undefined> {
    const { archiveOf, clusterId } = this.#brokers
    if (archiveOf === undefined) return undefined
    const status = await this.#request(main, { offset, maxBytes: 0 })
    const listed = await this.#request(main, { isHistory: true, offset, end: offset + 1, maxBytes: 0 })
    // A formerly tiered topic may be compacted now, and its old batches could bring deleted keys back.
    if (listed.archive === '' || status.cleanTo > offset) return undefined
    const { generation, rows: [extent] } = decode<ListedHistory>(listed.data)
    if (extent === undefined) return undefined
    const folder = historyFolder(clusterId!, this.#located, generation)
    const data = await archivedBatches(await archiveOf(listed.archive), folder, extent.index, { start: offset, end })
    return data && { ...status, data }
  }

  /** @throws Unavailable  unless a follower's batches can stand in for those of the main replica */
  async #checkFollower (main: number, range: ReadRange, batches: CheckedBatches, cleanTo: number): Promise<void> {
    const { previousTerm, end } = await this.#request(main, { offset: Math.min(batches.end, range.end!), maxBytes: 0 })
    if (previousTerm !== batches.lastTerm) throw new Unavailable("a follower's log differs from the leader's")
    // A follower has no hold, so it may have removed a value in favour of one that the cut lacks.
    if (cleanTo > end) throw new Unavailable('a follower has compacted its log beyond the cut')
  }

  #warn (server: string, troubles: readonly string[]): void {
    const name = nameOf(this.#located)
    this.#brokers.warnOnce(
      name,
      `reading ${name} from ${server}, because ${troubles.join('; ')}; see docs/operations/damaged-data.md`
    )
  }

  async #request (broker: number, range: ReadRange): Promise<Response> {
    const { topicId, partition } = this.#located
    const cutId = range.fromFollower === true ? noCut : this.#cutId
    return await this.#brokers.request(broker, backupRead, { cutId, topicId, partition, knowsArchive: true, ...range })
  }
}

const isDamage = ({ errorCode }: Unavailable): boolean => errorCode === ErrorCode.CORRUPT_MESSAGE

const isFileError = ({ errorCode }: Unavailable): boolean =>
  errorCode === ErrorCode.KAFKA_STORAGE_ERROR || errorCode === ErrorCode.OFFSET_NOT_AVAILABLE
