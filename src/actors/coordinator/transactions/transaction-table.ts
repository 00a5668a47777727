/**
 * The committed state of the transactional ids in one partition of `__transactions`. It is identical on all replicas,
 * because it depends only on the log, not on clocks, randomness or settings. The coordinator validates what it logs.
 *
 * ```
 *   none ──joined──▶ open ──ending──▶ ending ──ended, or what comes next──▶ ended ──joined──▶ open
 * ```
 */
import { assert, unreachable } from '../../../base/assert.ts'
import type { StateMachine } from '../../../replication/replica/log-entries.ts'
import { isSame, type Owners, type Previous } from './identities.ts'
import { ParticipantSet } from './participants.ts'
import type {
  Identity,
  Participants,
  PartitionsJoined,
  ProducerInitialized,
  TransactionEnding,
  TransactionEntry
} from './transaction-entry.ts'

/**
 * The phase of a producer's newest transaction, or `none` before its first. In the phase `ending` the outcome is
 * decided, but may not have reached all partitions yet.
 */
type Phase = 'none' | 'open' | 'ending' | 'ended'

/** The estimated bytes per transactional id, without its name and partitions, and (below) per partition. */
export const rowBytes = 400
export const participantBytes = 20

/** A transactional id, with its newest transaction. */
export interface TransactionRow extends Owners {
  readonly id: string
  readonly timeoutMs: number
  /** The time of the last activity. */
  readonly at: number
  /** The number of the id's newest transaction, or 0 if there has been none. */
  readonly number: number
  readonly phase: Phase
  /** The producer id and epoch that wrote the newest transaction's records. */
  readonly writer: Identity | null
  readonly startedAt: number
  /** This and the next field apply only to a transaction that is ending or has ended. */
  readonly isCommit: boolean
  readonly markerEpoch: number
  /** The partitions that the transaction writes to. The set is empty once the transaction has ended. */
  readonly participants: ParticipantSet
}

type SavedIdentity = readonly [producerId: number, epoch: number] | null
export type SavedRow = readonly [
  id: string,
  timeoutMs: number,
  at: number,
  identity: SavedIdentity,
  previous: readonly [...identity: NonNullable<SavedIdentity>, by: Previous['by'], isCommit: boolean] | null,
  number: number,
  phase: Phase,
  writer: SavedIdentity,
  startedAt: number,
  isCommit: boolean,
  markerEpoch: number,
  participants: Participants
]
type Snapshot = readonly [rows: readonly SavedRow[]]

export class TransactionTable implements StateMachine<TransactionEntry> {
  readonly form = 'transactions-1'
  #rows = new Map<string, TransactionRow>()
  #nameBytes = 0
  #participants = 0

  get rows (): ReadonlyMap<string, TransactionRow> {
    return this.#rows
  }
  /** The estimated size of the table. */
  get bytes (): number {
    return this.#rows.size * rowBytes + this.#nameBytes + this.#participants * participantBytes
  }

  apply (entry: TransactionEntry): void {
    const row = this.#rows.get(entry.id)
    switch (entry.kind) {
      case 'producer':
        this.#initialize(row, entry)
        break
      case 'joined':
        if (row !== undefined) this.#join(row, entry)
        break
      case 'ending':
        if (row !== undefined) this.#end(row, entry)
        break
      case 'ended':
        if (row?.phase === 'ending' && row.number === entry.number) {
          this.#put({ ...row, phase: 'ended', at: entry.at, participants: new ParticipantSet() })
        }
        break
      case 'gone':
        if (row?.at === entry.at) this.#remove(row)
        break
      default:
        unreachable(entry)
    }
  }

  snapshot (): Snapshot {
    return [Array.from(this.#rows.values(), (row): SavedRow => [
      row.id,
      row.timeoutMs,
      row.at,
      saved(row.identity),
      row.previous && [row.previous.producerId, row.previous.epoch, row.previous.by, row.previous.isCommit],
      row.number,
      row.phase,
      saved(row.writer),
      row.startedAt,
      row.isCommit,
      row.markerEpoch,
      row.participants.list()
    ])]
  }

  restore ([rows]: Snapshot): void {
    for (const row of this.#rows.values()) this.#remove(row)
    for (
      const [
        id,
        timeoutMs,
        at,
        identity,
        previous,
        number,
        phase,
        writer,
        startedAt,
        isCommit,
        markerEpoch,
        participants
      ] of rows
    ) {
      this.#put({
        id,
        timeoutMs,
        at,
        identity: restored(identity),
        previous: previous === null
          ? null
          : { producerId: previous[0], epoch: previous[1], by: previous[2], isCommit: previous[3] },
        number,
        phase,
        writer: restored(writer),
        startedAt,
        isCommit,
        markerEpoch,
        participants: new ParticipantSet(participants)
      })
    }
  }

  checkInvariants (): void {
    let nameBytes = 0
    let participants = 0
    for (const row of this.#rows.values()) {
      checkRowInvariants(row)
      nameBytes += row.id.length
      participants += row.participants.count
    }
    assert(nameBytes === this.#nameBytes, 'the size of the names matches the rows')
    assert(participants === this.#participants, 'the total of participants matches the rows')
  }

  /**
   * Stores a producer's new id and epoch, along with the previous pair and the reason why that pair was replaced. If
   * the previous pair is already stored, its original reason is kept.
   */
  #initialize (
    row: TransactionRow | undefined,
    { id, producerId, epoch, previous, timeoutMs, at }: ProducerInitialized
  ): void {
    const isKept = row !== undefined && isSame(row.previous, previous)
    this.#put({
      number: 0,
      writer: null,
      startedAt: -1,
      isCommit: false,
      markerEpoch: -1,
      ...row,
      id,
      timeoutMs,
      at,
      identity: { producerId, epoch },
      previous: isKept ? row.previous : previous === null ? null : { ...previous, by: 'producer', isCommit: false },
      phase: 'none',
      participants: new ParticipantSet()
    })
  }

  #join (row: TransactionRow, { number, topics, at }: PartitionsJoined): void {
    if (number > row.number) {
      this.#put({
        ...row,
        number,
        phase: 'open',
        writer: row.identity,
        startedAt: at,
        at,
        participants: new ParticipantSet(topics)
      })
    } else if (number === row.number && row.phase === 'open') {
      const { count } = row.participants
      row.participants.add(topics)
      this.#participants += row.participants.count - count
      this.#put({ ...row, at })
    }
  }

  /**
   * Applies the decision to commit or abort a transaction. If none is open, this records an empty transaction, whose
   * only effect is to change the producer's epoch or id.
   */
  #end (row: TransactionRow, { number, isCommit, cause, markerEpoch, next, previous, at }: TransactionEnding): void {
    const isNew = number > row.number
    if (!isNew && (number !== row.number || row.phase !== 'open')) return
    const isKept = isSame(row.previous, previous)
    this.#put({
      ...row,
      ...isNew ? { number, writer: row.identity, startedAt: at, participants: new ParticipantSet() } : {},
      phase: isNew ? 'ended' : 'ending',
      identity: next,
      previous: isKept ? row.previous : previous === null ? null : { ...previous, by: cause, isCommit },
      isCommit,
      markerEpoch,
      at
    })
  }

  #put (row: TransactionRow): void {
    const old = this.#rows.get(row.id)
    this.#participants += row.participants.count - (old?.participants.count ?? 0)
    if (old === undefined) this.#nameBytes += row.id.length
    this.#rows.set(row.id, row)
  }

  #remove (row: TransactionRow): void {
    this.#rows.delete(row.id)
    this.#nameBytes -= row.id.length
    this.#participants -= row.participants.count
  }
}

function checkRowInvariants (
  { identity, previous, number, phase, writer, markerEpoch, participants }: TransactionRow
): void {
  participants.checkInvariants()
  const isUnfinished = phase === 'open' || phase === 'ending'
  assert(isUnfinished === (participants.count > 0), 'a transaction has participants until it has ended everywhere')
  assert(!isSame(identity, previous), 'the previous owner differs from the present one')
  assert((number > 0) === (writer !== null), 'an id has a writer from its first transaction on')
  if (phase === 'none') return
  assert(writer !== null, 'a transaction has a writer')
  if (phase === 'open') assert(isSame(writer, identity), 'an open transaction belongs to the present owner')
  else assert([0, 1].includes(markerEpoch - writer.epoch), "a marker has its writer's epoch, or the next one")
}

function saved (identity: Identity | null): SavedIdentity {
  return identity === null ? null : [identity.producerId, identity.epoch]
}

function restored (identity: SavedIdentity): Identity | null {
  return identity === null ? null : { producerId: identity[0], epoch: identity[1] }
}
