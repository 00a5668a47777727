/**
 * A Raft group and its replicas, as they are seen from outside: what they hold, entry by entry, and what they say of
 * themselves.
 */
import { metadataTopicId } from '../../src/actors/controller/options.ts'
import type { Offset } from '../../src/base/ids.ts'
import type { Marker } from '../../src/protocol/record/transaction-marker.ts'
import type { Replica } from '../../src/replication/replica/replica.ts'
import type { Log } from '../../src/storage/log/log.ts'
import type { ConfigurationEntry } from '../../src/replication/raft/configurations.ts'
import type { Incarnation } from './incarnation.ts'

/** One batch in a log. */
export interface Entry {
  readonly base: number
  /** Exclusive. */
  readonly end: number
  readonly term: number
  readonly crc: number
  readonly maxTimestamp?: number
  readonly control: boolean
  readonly producerId: number
  readonly producerEpoch: number
  readonly baseSequence: number
  readonly bytes: number
  readonly isTransactional?: boolean
  /** That it is. */
  readonly marker?: Marker | undefined
  /** The log start that it sets. */
  readonly deletesBefore?: number | undefined
  /** Whether that start only follows its leader's files, which removes no archived objects. */
  readonly followsFiles?: boolean
  /** All of it, if it is about pending messages. */
  readonly hidden?: Uint8Array | undefined
  /** All of it, in a run with compaction. A leader's batch may lack its offset and term. */
  readonly batch?: Uint8Array | undefined
}

/** What changes when a replica moves. */
export interface Moving {
  readonly role: string
  readonly term: number
  readonly highWatermark: number
  readonly durableEnd: number
  readonly configurations: readonly ConfigurationEntry[]
}

/** One replica in one run of its broker. */
export class ReplicaView implements Moving {
  readonly group: GroupView
  readonly broker: number
  readonly log: Log
  /** The run of the broker that has opened the log. */
  incarnation: Incarnation | undefined
  /** In the order of the log. A batch that compaction has changed or removed appears as it was first written. */
  readonly entries: Entry[] = []
  /** The batches that the log really holds. */
  readonly stored: Entry[] = []
  role = 'follower'
  term = 0
  highWatermark = 0
  durableEnd = 0
  /** Whether it leads several voters, and calls its end final although it has committed no entry. */
  hasInherited = false
  /** How often either of the two has fallen. */
  setbacks = 0
  /** As this replica has them. */
  configurations: readonly ConfigurationEntry[] = []
  /** Of them. */
  version = -1
  /** A replica was made for the log; before that it says nothing. */
  speaks = false
  /**
   * What is here and behind it is being cut off, as Raft wants it: it may be there or not when the run ends in the
   * middle of that.
   */
  cutFrom = Infinity

  /** Its files were removed, or it has decided to discard them. */
  isGone = false

  constructor (group: GroupView, broker: number, log: Log) {
    this.group = group
    this.broker = broker
    this.log = log
    this.durableEnd = log.durableEndOffset
  }

  get logEnd (): number {
    return this.entries.at(-1)?.end ?? this.log.logEndOffset
  }

  add (entry: Entry): void {
    this.cutFrom = Infinity
    this.entries.push(entry)
  }

  truncateTo (end: number): void {
    // The log began anew: it holds nothing that it held before.
    const isAnew = this.log.firstOffset >= Math.min(end, this.logEnd)
    for (const entries of [this.entries, this.stored]) {
      if (isAnew) entries.length = 0
      while (entries.length > 0 && entries.at(-1)!.end > end) entries.pop()
    }
  }

  /** The entry that holds `offset`; undefined: none here does. */
  entryAt (offset: number): Entry | undefined {
    return entryAt(this.entries, offset)
  }

  hasMoved ({ role, term, highWatermark, log }: Replica): boolean {
    return role !== this.role || term !== this.term || highWatermark !== this.highWatermark ||
      log.durableEndOffset !== this.durableEnd ||
      log.logEndOffset < this.logEnd || log.logStartOffset > this.logEnd || !this.speaks
  }

  take ({ role, term, highWatermark, log, established, configuration }: Replica): void {
    this.hasInherited = role === 'leader' && established && highWatermark > 0 &&
      log.termAt(highWatermark - 1 as Offset)! < term && configuration.voters.length + configuration.outgoing.length > 1
    if (highWatermark < this.highWatermark || log.durableEndOffset < this.durableEnd) this.setbacks++
    this.role = role
    this.term = term
    this.highWatermark = highWatermark
    this.durableEnd = log.durableEndOffset
    this.truncateTo(log.logEndOffset)
    this.speaks = true
  }
}

export class GroupView {
  /** Whether a bit has flipped in any replica's files. */
  hadDamage = false
  readonly name: string
  /** By broker: of its present run, or of its last. */
  readonly replicas = new Map<number, ReplicaView>()
  /** By term. */
  readonly leaders = new Map<number, number>()
  /** A leader, or the active controller in its place, has asked for an election since the last one. */
  transferred = false
  /** What some replica called committed, whole and in order. */
  readonly committed: Entry[] = []
  /** In which term each of them was: that of the leader who did. */
  readonly committedIn: number[] = []
  /** The highest offsets in any compaction entry so far, committed or not. */
  cleanTo = 0
  purgeTo = 0
  /** The offset of the last such entry. */
  compactedAt = -1
  /** The highest log start of any replica so far. */
  start = 0
  /** The highest log start that any replica has begun to save, or any entry has set. */
  removedEnd = 0
  /** Whether it may have an archive. The archive's judge then decides which starts of logs count for `removedEnd`. */
  isTiered = false
  /** The archived offsets that DeleteRecords took as they were, because it could not download their chunks. */
  readonly uncheckedStarts = new Set<number>()
  /** In a restored cluster, the end of the batches that came from the backup. */
  restoredEnd = 0

  constructor (name: string) {
    this.name = name
  }

  get isMetadata (): boolean {
    return this.name.includes(metadataTopicId)
  }

  /** The last one that is committed, as far as some replica knows. */
  newestConfiguration (): ConfigurationEntry | undefined {
    let newest: ConfigurationEntry | undefined
    for (const replica of this.replicas.values()) {
      for (const entry of replica.configurations) {
        if ((newest === undefined || entry.offset > newest.offset) && this.#isCommitted(replica, entry.offset)) {
          newest = entry
        }
      }
    }
    return newest
  }

  /**
   * At an offset that is committed a leader that was deposed may hold something else: its own last change of members,
   * which nobody else has.
   */
  #isCommitted (replica: ReplicaView, offset: number): boolean {
    if (offset >= this.committedEnd) return false
    const held = replica.entryAt(offset)
    const committed = entryAt(this.committed, offset)
    // What is not in the log any more lies below its start, where all is committed.
    return held === undefined || committed === undefined || (held.term === committed.term && held.crc === committed.crc)
  }

  get committedEnd (): number {
    return this.committed.at(-1)?.end ?? 0
  }
}

/** By binary search among entries in order. */
export function entryAt (entries: readonly Entry[], offset: number): Entry | undefined {
  const entry = entries[indexAt(entries, offset)]
  return entry !== undefined && entry.base <= offset ? entry : undefined
}

/** Index of the first entry that ends above `offset`. */
export function indexAt (entries: readonly Entry[], offset: number): number {
  let low = 0
  let high = entries.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (entries[middle]!.end <= offset) low = middle + 1
    else high = middle
  }
  return low
}
