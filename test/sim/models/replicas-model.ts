/**
 * What one broker keeps on its disk, by the metadata log: replicas are given to it, taken away and given back while it
 * lags behind, and it starts again with less than it had replayed. Files may only go if the whole log, as it was
 * committed when their partition was stopped, or when the broker started, did not want them there.
 */
import { Forwards } from '../../../src/actors/controller/forwards.ts'
import { LocalReplicas } from '../../../src/actors/controller/local-replicas.ts'
import type {
  PartitionsPlaced,
  PartitionsRemoved,
  PartitionsStopped
} from '../../../src/actors/controller/placement-messages.ts'
import type { MetadataRecord } from '../../../src/actors/controller/metadata/record.ts'
import { MetadataState } from '../../../src/actors/controller/metadata/state.ts'
import type { Message } from '../../../src/base/effect.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import type { ActorId, Offset, PartitionIndex, TopicId } from '../../../src/base/ids.ts'
import { created, founders, member, members, topicId } from '../../actors/controller/records.ts'
import { ActorKit, KitOutbox } from '../../runtime/kit.ts'
import { Draws } from './draws.ts'

const steps = 150
const self = member(1)
const active = member(2)
const links = 9 as ActorId
const partitionActor = 100 as ActorId
const topics = [1, 2]
const partitions = 2

type Done = PartitionsPlaced | PartitionsStopped | PartitionsRemoved

class ReplicasModel {
  readonly #draws: Draws
  readonly #committed: MetadataRecord[] = topics.map(topic => created(topic, [[1, 2, 3], [2, 3, 4]]))
  /** As of everything that is committed. */
  readonly #truth = new MetadataState(founders(4))
  /** By partition that this broker is to hold: how much was committed when that began. */
  readonly #wantedSince = new Map<string, number>()
  /** By partition: how much was committed when it was stopped, or when the broker started. */
  readonly #judgedAt = new Map<string, number>()
  readonly deeds: string[] = []
  problem: string | undefined
  #incarnation = 0
  #replayed = 0
  #startedAt = 0
  #state!: MetadataState
  #replicas!: LocalReplicas
  #forwards!: Forwards
  #out!: KitOutbox
  /** What the supervisor has done and not told yet; and questions on their way to the active controller. */
  #done: Done[] = []
  #requested: number[] = []

  constructor (seed: number) {
    this.#draws = new Draws(seed)
    for (const record of this.#committed) this.#truth.apply(record)
    this.#note(0)
  }

  run (): string | undefined {
    this.#start(topics.length)
    for (let i = 0; i < steps && this.problem === undefined; i++) {
      this.#step()
      this.#settle()
    }
    return this.problem
  }

  #step (): void {
    const draws = this.#draws
    const kind = draws.below(12)
    if (kind < 3) this.#move()
    else if (kind < 6) this.#replay(1 + draws.below(2))
    else if (kind < 9) this.#tell()
    else if (kind === 9) this.#replicas.verify()
    else if (kind === 10) this.#respond()
    else if (draws.once(2)) {
      this.deeds.push('start')
      this.#start(topics.length + draws.below(this.#replayed - topics.length + 1))
    }
  }

  /** Somebody moves a replica. */
  #move (): void {
    const draws = this.#draws
    const replicas = draws.once(2) ? members(1, 2, 3) : members(2, 3, 4)
    const topic = topicId(draws.pick(topics))
    const partition = draws.below(partitions) as PartitionIndex
    const record: MetadataRecord = {
      kind: 'partition-reassigned',
      id: topic,
      partition,
      replicas,
      adding: [],
      removing: []
    }
    this.#committed.push(record)
    this.#truth.apply(record)
    this.deeds.push(`${Number(topic)}-${partition} to ${replicas.join()}`)
    this.#note(this.#committed.length)
  }

  #note (count: number): void {
    for (const [id, { partitions }] of this.#truth.topics) {
      for (const [partition, { replicas }] of partitions.entries()) {
        const key = `${id}-${partition}`
        if (!replicas.includes(self)) this.#wantedSince.delete(key)
        else if (!this.#wantedSince.has(key)) this.#wantedSince.set(key, count)
      }
    }
  }

  // ---- the broker

  /** @param known  records that this start finds to be committed */
  #start (known: number): void {
    this.#out = new KitOutbox(new ActorKit({ receive: () => {} }))
    this.#done = []
    this.#requested = []
    this.#judgedAt.clear()
    this.#startedAt = this.#committed.length
    this.#replayed = 0
    this.#forwards = new Forwards(++this.#incarnation)
    this.#state = new MetadataState(founders(4))
    this.#replicas = new LocalReplicas({
      placer: {
        place: (topicId, specs) => ({
          run: () => {
            this.#done.push({
              kind: 'partitions-placed',
              topicId,
              partitions: specs.map(({ partition }) => partition),
              actors: specs.map(() => partitionActor)
            })
          }
        }),
        stop: (topicId, partitions) => ({
          run: () => {
            for (const partition of partitions) this.#judgedAt.set(`${topicId}-${partition}`, this.#committed.length)
            this.#done.push({ kind: 'partitions-stopped', topicId, partitions, stopped: true })
          }
        }),
        remove: (topicId, partitions) => ({ run: () => this.#remove(topicId, partitions) })
      },
      self,
      peers: [links],
      state: this.#state,
      // As the controller does when another one is active.
      readMetadata: done => {
        const forward = this.#forwards.add(
          { kind: 'read-metadata', timeoutMs: 0 },
          (reply, out) => done('errorCode' in reply && reply.errorCode === ErrorCode.NONE, out),
          active,
          this.#out,
          0
        )
        if (forward !== undefined) this.#requested.push(forward.number)
      }
    })
    this.#replay(known)
    this.#replicas.run(this.#out)
    this.#replicas.verify()
    this.#settle()
  }

  #replay (count: number): void {
    for (const record of this.#committed.slice(this.#replayed, this.#replayed + count)) {
      const { topic, partitions } = this.#state.apply(record)
      if (topic !== undefined) this.#replicas.assigned(topic, partitions ?? [...topic.partitions.keys()], this.#out)
      this.#replayed++
    }
    this.deeds.push(`replay to ${this.#replayed}`)
    this.#forwards.replayed(this.#replayed as Offset, this.#out)
  }

  /** The supervisor says what it has done. */
  #tell (): void {
    const done = this.#done.shift()
    if (done?.kind === 'partitions-placed') this.#replicas.placed(done, this.#out)
    else if (done?.kind === 'partitions-stopped') this.#replicas.stopped(done, this.#out)
    else if (done !== undefined) this.#replicas.removed(done, this.#out)
  }

  /** The active controller knows all that is committed. */
  #respond (): void {
    const number = this.#requested.shift()
    if (number === undefined) return
    const reply = { kind: 'metadata-read', errorCode: ErrorCode.NONE, errorMessage: null } as Message
    this.#forwards.onReply(
      { kind: 'forward-answered', life: this.#incarnation, number, reply, endOffset: this.#committed.length as Offset },
      this.#replayed as Offset,
      this.#out
    )
  }

  #settle (): void {
    for (const effect of this.#out.effects.splice(0)) effect.run(() => {})
  }

  #remove (topicId: TopicId, partitions: readonly PartitionIndex[]): void {
    for (const partition of partitions) {
      const key = `${topicId}-${partition}`
      const judgedAt = this.#judgedAt.get(key) ?? this.#startedAt
      const since = this.#wantedSince.get(key)
      this.deeds.push(`remove ${Number(topicId)}-${partition}`)
      if (since !== undefined && since <= judgedAt) {
        this.problem ??= `the files of ${
          Number(topicId)
        }-${partition} are removed with ${this.#replayed} records replayed, and are wanted here since the ${since}.`
      }
    }
    this.#done.push({ kind: 'partitions-removed', topicId, partitions, removed: true })
  }
}

/** @returns what is wrong, and the last deeds before it; undefined: nothing */
export async function runReplicasModel (seed: number): Promise<string | undefined> {
  const model = new ReplicasModel(seed)
  const problem = model.run()
  return problem === undefined ? undefined : `${problem}\n    after ${model.deeds.slice(-12).join('; ')}`
}
