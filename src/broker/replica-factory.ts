/** Makes the replicas of a reactor thread: joins a group's log to the votes, the links and the disk reads of this broker. */
import { ReplicaState, type DerivedState } from '../replica/replica-state.ts'
import { metadataGroupKey } from '../actors/controller/options.ts'
import { entriesReader } from '../replica/entries.ts'
import { Replica, type ReplicaTiming } from '../replica/replica.ts'
import type { BrokerConfig } from '../base/config/config.ts'
import type { RaftGroupKey, MemberId, ThreadIndex } from '../base/domain/ids.ts'
import type { Logger } from '../base/logging/logger.ts'
import { type MetricRow, metrics } from '../base/metrics/metrics.ts'
import type { RandomSource } from '../base/prng.ts'
import type { Log } from '../log/log.ts'
import type { AmnesiaNote, AmnesiaNotes } from '../replica/amnesia-notes.ts'
import type { ReadThrottle } from '../log/read-throttle.ts'
import type { SegmentReader } from '../log/segment-reader.ts'
import { peersId, votesId, type ReactorInit } from './actor-specs.ts'
import type { RaftLimits } from '../raft/options.ts'

/** On their way to one follower of one group. */
const inflightBytesMax = 8 * 1024 * 1024
/**
 * As with the group commit of a disk: under load the next message takes along all that has come meanwhile, and costs no more than one
 * batch would have. One would leave the link idle between an answer and the next message.
 */
const inflightMessagesMax = 2

export interface ReplicasOptions {
  readonly init: ReactorInit
  readonly thread: ThreadIndex
  readonly random: RandomSource
  readonly reader: SegmentReader
  /** For reads of followers that lag; undefined: they are not slowed. */
  readonly throttle: ReadThrottle | undefined
  readonly metrics: MetricRow
  readonly logger: Logger
}

export class ReplicaFactory {
  readonly #options: ReplicasOptions
  readonly #timing: ReplicaTiming
  readonly #limits: RaftLimits

  constructor (options: ReplicasOptions) {
    const { config } = options.init
    this.#options = options
    this.#timing = timingOf(config)
    this.#limits = { inflightBytesMax, inflightMessagesMax, messageBytesMax: config.performanceMaxBatchBytes }
  }

  /** @param initial  the voters that the group was made with */
  state (initial: readonly MemberId[], owner: DerivedState): ReplicaState {
    return new ReplicaState({ voters: initial, outgoing: [], learners: [] }, owner)
  }

  /**
   * @param loss       what is noted of the log here: that it is not what it was, see {@link Raft}
   * @param intendedMembers      who is to be in the group, as the controller means it
   */
  make (
    group: RaftGroupKey,
    log: Log,
    state: ReplicaState,
    { amnesia, notes }: { amnesia: AmnesiaNote | undefined, notes: AmnesiaNotes },
    intendedMembers: readonly MemberId[] = []
  ): Replica {
    const { init, thread, random, reader, throttle, metrics: row, logger } = this.#options
    return new Replica({
      log,
      state,
      group,
      self: init.membership.member,
      votes: votesId(init.threads),
      peers: peersId(init.threads, thread),
      random,
      timing: this.#timing,
      limits: this.#limits,
      // A broker that comes back can do nothing before it knows the metadata.
      readEntries: entriesReader(log.directory, reader, group === metadataGroupKey ? undefined : throttle),
      onElection: () => row.add(metrics.elections),
      onDamage: (offset, from) => {
        if (from !== init.membership.member) {
          logger.warn(
            { group, offset, from },
            'dropped damaged batches from the leader of a partition: it sends them again'
          )
        } else {
          logger.error(
            { group, offset },
            'the log holds damaged batches: if this broker leads, it asks another replica that has all records to do so'
          )
        }
      },
      intendedMembers,
      alwaysSynced: group === metadataGroupKey,
      amnesia: amnesia ?? (init.amnesia && log.config.flush !== 'always' ? 'maybe' : undefined),
      notes,
      noted: amnesia !== undefined
    })
  }
}

function timingOf (config: BrokerConfig): ReplicaTiming {
  return {
    tickMs: config.raftRttMs,
    heartbeatTicks: config.raftHeartbeatRtt,
    electionTicks: config.raftElectionRtt,
    checkQuorum: config.raftCheckQuorum,
    lagMsMax: config.replicaLagMsMax
  }
}
