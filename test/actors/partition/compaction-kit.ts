/** A compacted partition on several brokers in virtual time, and ways to see what each replica's files hold. */
import type { MemberId } from '../../../src/base/ids.ts'
import { isGap } from '../../../src/protocol/record/gap-batch.ts'
import { batchHeaderBytes, isControl, recordCountOf } from '../../../src/protocol/record/record-batch.ts'
import { buildBatch, readRecords } from '../../../src/protocol/record/records.ts'
import { isMarker } from '../../../src/protocol/record/transaction-marker.ts'
import type { PartitionClusterOptions, Replying } from './replicated-kit.ts'
import { TransactionCluster } from './transactions-kit.ts'

export const deleteRetentionMs = 5000
export const compacted = {
  'cleanup.policy': 'compact',
  'min.cleanable.dirty.ratio': '0',
  'delete.retention.ms': String(deleteRetentionMs)
}

interface Producer {
  readonly producerId: number
  readonly baseSequence: number
  readonly timestamp?: number
}

const text = (bytes: Uint8Array | null): string => bytes === null ? '' : Buffer.from(bytes).toString()

/** Parses `key=value`, or `key=` for a tombstone. */
export function recordOf (pair: string): { key: string, value: string | null } {
  const [key, value] = pair.split('=') as [string, string]
  return { key, value: value === '' ? null : value }
}

/**
 * Returns the records in a replica's files in the form of {@link recordOf}, including those of aborted transactions.
 */
export function recordsOf (node: Replying): string[] {
  return node.batches().filter(({ bytes }) => !isControl(bytes, 0)).flatMap(({ bytes }) =>
    Array.from(
      readRecords(bytes.subarray(batchHeaderBytes), recordCountOf(bytes, 0)),
      ({ key, value }) => `${text(key)}=${text(value)}`
    )
  )
}

export const markersOf = (node: Replying): number => node.batches().filter(({ bytes }) => isMarker(bytes, 0)).length

export const gapsOf = (node: Replying): Array<[offset: number, end: number]> =>
  node.batches().filter(({ bytes }) => isGap(bytes, 0)).map(({ base, next }) => [base, next])

export class CompactedCluster extends TransactionCluster {
  constructor (options: PartitionClusterOptions = {}) {
    super({
      settings: compacted,
      limits: { messageBytesMax: 1 },
      ...options,
      config: { segmentMs: 1000, retentionMs: -1, ...options.config }
    })
  }

  /** Appends one batch at the leader, and returns the reply. */
  async append (pairs: readonly string[], producer?: Producer): Promise<any> {
    const timestamp = Math.floor(this.scheduler.clock.wallMs() + this.aheadMs)
    const records = buildBatch({ records: pairs.map(recordOf), timestamp, producerEpoch: 0, ...producer })
    const leader = await this.elected()
    const correlation = this.ask(leader, { kind: 'append', acks: -1, records })
    await this.errorOf(leader, correlation)
    return this.respond(leader, correlation)
  }

  /** Appends one batch for each record. */
  async put (...pairs: string[]): Promise<void> {
    for (const pair of pairs) {
      const { errorCode } = await this.append([pair])
      if (errorCode !== 0) throw new Error(`error ${errorCode}`)
    }
  }

  /** Waits until these replicas hold exactly these records. */
  async hold (pairs: readonly string[], nodes?: readonly Replying[]): Promise<void> {
    const holds = (node: Replying): boolean =>
      node.isUp && !node.log.isWorking && recordsOf(node).join() === pairs.join()
    for (let ms = 0; !(nodes ?? this.live).every(holds); ms += 250) {
      if (ms > 60_000) {
        throw new Error(`not ${pairs.join()}, but ${this.live.map(recordsOf).join(' | ')}\n${this.toString()}`)
      }
      await this.run(250)
    }
  }

  /** Keeps a replica from compacting, by leaving its disk enough space for appends only. */
  delayCleaning (node: Replying, isDelayed = true): void {
    node.disk.capacity = isDelayed ? 32 << 20 : Infinity
  }

  /** Loses the batches for a member from `offset` on; Infinity ends that. */
  stall (member: number, offset: number): void {
    this.links.lose = message =>
      message.to === member && message.kind === 'append-entries' && message.endOffset > Math.max(offset, message.offset)
  }

  /** Starts a new replica, and makes the group add it. */
  grow (member: number, generation: number): Replying {
    const node = this.add(member)
    node.start()
    this.assign([...this.nodes.keys()], generation)
    return node
  }

  async lead (node: Replying): Promise<void> {
    await this.until(() => {
      if (this.leader !== node) this.leader?.tell({ kind: 'transfer-leader', to: node.member as MemberId })
      return this.leader === node && node.replica.established
    }, `${node.member} leads`)
  }

  /** The number of times that a replica has discarded its log because of the leader's generation. */
  get discards (): number {
    const reasons = [...this.nodes.values()].flatMap(({ reopenings }) => reopenings)
    return reasons.filter(reason => reason.includes('was compacted differently')).length
  }

  /** @throws if an actor has crashed, or the number of discarded logs is not the expected one */
  async end (discards = 0): Promise<void> {
    if (this.discards !== discards || this.crashes.length > 0) {
      throw new Error(`${this.discards} logs were discarded instead of ${discards}\n${this.crashes.join('\n')}`)
    }
    await this.close()
  }
}
