/** A partition's leader with transactions: their producers, coordinators and markers are what a test says. */
import type {
  MarkersWritten,
  OutcomeKnown,
  TransactionJoined
} from '../../../src/actors/coordinator/transactions/messages.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { transactionsTopic } from '../../../src/protocol/domain/internal-topics.ts'
import type { AskLeader } from '../../../src/replication/replica/link-messages.ts'
import { buildBatch, type RecordInput } from '../../../src/protocol/record/records.ts'
import { PartitionCluster, type PartitionClusterOptions, type Replying } from './replicated-kit.ts'

interface Written {
  readonly producerId?: number
  readonly epoch?: number
  readonly sequence?: number
  readonly adds?: boolean
  readonly id?: string
  readonly records?: readonly RecordInput[]
  readonly acks?: number
}

export class TransactionCluster extends PartitionCluster {
  /** @returns the correlation of an append */
  write (
    node: Replying,
    { producerId = 7, epoch = 0, sequence = 0, adds = false, id = 'orders', records = [{ value: 'x' }], acks = -1 }:
      Written = {}
  ): number {
    const batch = buildBatch({
      records,
      timestamp: 1_700_000_000_000,
      attributes: 0x10,
      producerId,
      producerEpoch: epoch,
      baseSequence: sequence
    })
    return this.ask(node, { kind: 'append', acks, records: batch, transaction: { id, adds } })
  }

  /** Returns the requests that the node sent to coordinators. */
  requests (node: Replying): AskLeader[] {
    return node.told.filter((message): message is AskLeader => message.kind === 'ask-leader')
  }

  /** Makes the coordinator reply to the newest request. */
  join (node: Replying, number: number, more: Partial<TransactionJoined> = {}): void {
    const { correlation } = this.requests(node).at(-1)!
    node.tell(
      {
        kind: 'transaction-joined',
        correlation,
        errorCode: 0,
        number,
        missing: [],
        ...more
      } satisfies TransactionJoined
    )
  }

  /** Makes all coordinators reply to their outcome requests. Those not in `known` do not know the transaction. */
  tellOutcome (node: Replying, known: Readonly<Record<number, Partial<OutcomeKnown>>> = {}): void {
    const requested = this.requests(node).filter(({ body }) => body.kind === 'find-outcome').slice(
      -transactionsTopic.partitions
    )
    for (const [index, { correlation }] of requested.entries()) {
      node.tell(
        {
          kind: 'outcome-known',
          correlation,
          errorCode: 0,
          outcome: 'unknown',
          number: 0,
          markerEpoch: -1,
          ...known[index]
        } satisfies OutcomeKnown
      )
    }
  }

  /** @returns the correlation of a request with one marker */
  mark (node: Replying, number: number, { producerId = 7, epoch = 0, isCommit = true } = {}): number {
    return this.ask(node, {
      kind: 'write-markers',
      markers: [{ producerId, epoch, number, isCommit, coordinatorTerm: 1 }]
    })
  }

  async errorOf (node: Replying, correlation: number): Promise<number> {
    await this.until(() => this.respond(node, correlation) !== undefined, 'an answer')
    const reply = this.respond(node, correlation)
    return reply.kind === 'markers-written' ? (reply as MarkersWritten).errorCodes[0]! : reply.errorCode
  }

  /** Begins transaction `number` with one batch. */
  async begin (node: Replying, number: number, written: Written = {}): Promise<void> {
    const correlation = this.write(node, written)
    this.join(node, number)
    if (await this.errorOf(node, correlation) !== ErrorCode.NONE) throw new Error('refused')
  }
}

export async function setUp (
  options: PartitionClusterOptions = {}
): Promise<{ cluster: TransactionCluster, leader: Replying }> {
  const cluster = new TransactionCluster({ initial: [1], ...options })
  return { cluster, leader: await cluster.elected() }
}

export async function done (cluster: PartitionCluster): Promise<void> {
  if (cluster.crashes.length > 0) throw new Error(cluster.crashes.join('\n'))
  await cluster.close()
}
