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
export const metadataBytes = 400
export const participantBytes = 20

/** A transactional id, with its newest transaction. */
export interface TransactionMetadata extends Owners {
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
export type SavedMetadata = readonly [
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
type Snapshot = readonly [byId: readonly SavedMetadata[]]

export class TransactionTable implements StateMachine<TransactionEntry> {
  readonly form = 'transactions-1'
  #byId = new Map<string, TransactionMetadata>()
  #nameBytes = 0
  #participants = 0

  get byId (): ReadonlyMap<string, TransactionMetadata> {
    return this.#byId
  }
  /** The estimated size of the table. */
  get bytes (): number {
    return this.#byId.size * metadataBytes + this.#nameBytes + this.#participants * participantBytes
  }

  apply (entry: TransactionEntry): void {
    const metadata = this.#byId.get(entry.id)
    switch (entry.kind) {
      case 'producer':
        this.#initialize(metadata, entry)
        break
      case 'joined':
        if (metadata !== undefined) this.#join(metadata, entry)
        break
      case 'ending':
        if (metadata !== undefined) this.#end(metadata, entry)
        break
      case 'ended':
        if (metadata?.phase === 'ending' && metadata.number === entry.number) {
          this.#put({ ...metadata, phase: 'ended', at: entry.at, participants: new ParticipantSet() })
        }
        break
      case 'gone':
        if (metadata?.at === entry.at) this.#remove(metadata)
        break
      default:
        unreachable(entry)
    }
  }

  snapshot (): Snapshot {
    return [Array.from(this.#byId.values(), (metadata): SavedMetadata => [
      metadata.id,
      metadata.timeoutMs,
      metadata.at,
      saved(metadata.identity),
      metadata.previous &&
      [metadata.previous.producerId, metadata.previous.epoch, metadata.previous.by, metadata.previous.isCommit],
      metadata.number,
      metadata.phase,
      saved(metadata.writer),
      metadata.startedAt,
      metadata.isCommit,
      metadata.markerEpoch,
      metadata.participants.list()
    ])]
  }

  restore ([byId]: Snapshot): void {
    for (const metadata of this.#byId.values()) this.#remove(metadata)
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
      ] of byId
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
    for (const metadata of this.#byId.values()) {
      checkMetadata(metadata)
      nameBytes += metadata.id.length
      participants += metadata.participants.count
    }
    assert(nameBytes === this.#nameBytes, 'the size of the names matches the rows')
    assert(participants === this.#participants, 'the total of participants matches the rows')
  }

  /**
   * Stores a producer's new id and epoch, along with the previous pair and the reason why that pair was replaced. If
   * the previous pair is already stored, its original reason is kept.
   */
  #initialize (
    metadata: TransactionMetadata | undefined,
    { id, producerId, epoch, previous, timeoutMs, at }: ProducerInitialized
  ): void {
    const isKept = metadata !== undefined && isSame(metadata.previous, previous)
    this.#put({
      number: 0,
      writer: null,
      startedAt: -1,
      isCommit: false,
      markerEpoch: -1,
      ...metadata,
      id,
      timeoutMs,
      at,
      identity: { producerId, epoch },
      previous: isKept
        ? metadata.previous
        : previous === null
        ? null
        : { ...previous, by: 'producer', isCommit: false },
      phase: 'none',
      participants: new ParticipantSet()
    })
  }

  #join (metadata: TransactionMetadata, { number, topics, at }: PartitionsJoined): void {
    if (number > metadata.number) {
      this.#put({
        ...metadata,
        number,
        phase: 'open',
        writer: metadata.identity,
        startedAt: at,
        at,
        participants: new ParticipantSet(topics)
      })
    } else if (number === metadata.number && metadata.phase === 'open') {
      const { count } = metadata.participants
      metadata.participants.add(topics)
      this.#participants += metadata.participants.count - count
      this.#put({ ...metadata, at })
    }
  }

  /**
   * Applies the decision to commit or abort a transaction. If none is open, this records an empty transaction, whose
   * only effect is to change the producer's epoch or id.
   */
  #end (
    metadata: TransactionMetadata,
    { number, isCommit, cause, markerEpoch, next, previous, at }: TransactionEnding
  ): void {
    const isNew = number > metadata.number
    if (!isNew && (number !== metadata.number || metadata.phase !== 'open')) return
    const isKept = isSame(metadata.previous, previous)
    this.#put({
      ...metadata,
      ...isNew ? { number, writer: metadata.identity, startedAt: at, participants: new ParticipantSet() } : {},
      phase: isNew ? 'ended' : 'ending',
      identity: next,
      previous: isKept ? metadata.previous : previous === null ? null : { ...previous, by: cause, isCommit },
      isCommit,
      markerEpoch,
      at
    })
  }

  #put (metadata: TransactionMetadata): void {
    const old = this.#byId.get(metadata.id)
    this.#participants += metadata.participants.count - (old?.participants.count ?? 0)
    if (old === undefined) this.#nameBytes += metadata.id.length
    this.#byId.set(metadata.id, metadata)
  }

  #remove (metadata: TransactionMetadata): void {
    this.#byId.delete(metadata.id)
    this.#nameBytes -= metadata.id.length
    this.#participants -= metadata.participants.count
  }
}

function checkMetadata (
  { identity, previous, number, phase, writer, markerEpoch, participants }: TransactionMetadata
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
