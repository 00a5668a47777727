/**
 * Judges the replicas and the store against each partition's {@link History}.
 *
 * - ArchivedIsReadable: every visible batch above the start is in a replica's log, or in an intact object of a
 *   committed extent that this replica has.
 * - StartIsJustified: the start moves only as retention, DeleteRecords or the end of a generation demands.
 * - RemovedIsDead: no removed object belongs to a live extent, or to another cluster. Only a sole replica with a full
 *   disk may remove what is due before the start's entry is committed, because the archive may be what fills that disk.
 * - GraceIsKept: an object of a committed extent stays for the agreed grace after its deletion is committed.
 */
import { Metadata } from '../../../src/actors/controller/metadata/metadata.ts'
import { ColdSearches } from '../../../src/actors/partition/archive/cold-searches.ts'
import type { BrokerConfig } from '../../../src/config/config.ts'
import { generationOf } from '../../../src/config/tiering.ts'
import { type ArchiveExtent, endInName } from '../../../src/protocol/domain/archive.ts'
import type { Log } from '../../../src/storage/log/log.ts'
import { Replica } from '../../../src/replication/replica/replica.ts'
import { beginningMs } from '../broker-clock.ts'
import { type Entry, entryAt, type GroupView, indexAt, type Moving, type ReplicaView } from '../group-view.ts'
import type { Invariant } from '../invariant.ts'
import { override } from '../mutations/mutation.ts'
import type { FetchSeen, StartTold, TimeFound } from '../offset-observations.ts'
import { visibleIn } from '../offset-view.ts'
import { partitionStateIn } from '../snapshot.ts'
import type { Shape } from '../swarm.ts'
import { undoAll } from '../undo.ts'
import type { World } from '../world.ts'
import { Bucket, placeOf } from './bucket.ts'
import { Copies } from './copies.ts'
import { Grace } from './grace.ts'
import { History, startSetBy, type TopicFacts, type Upload, uploadOf } from './history.ts'

/** A broker's date may be this far ahead, because it corrects a wrong clock by messages that take time. */
const dateErrorMs = 100

export class ArchiveJudge implements Invariant {
  readonly bucket: Bucket
  readonly copies: Copies
  readonly grace: Grace
  readonly counts = new Map<string, number>()
  /** The users' topics by id, as far as any broker has applied the metadata. */
  readonly topics = new Map<string, TopicFacts>()
  /** By the name of the Raft group's folder. */
  readonly histories = new Map<string, History>()
  readonly #world: World
  readonly #mayLoseCommits: boolean
  readonly #logs = new WeakMap<Log, { view: ReplicaView, start: number, end: number }>()
  /** The objects that any committed extent has needed. */
  readonly #committedObjects = new Set<string>()
  #defaults: Partial<BrokerConfig>

  constructor (world: World, { archive, apart, flush, config }: Shape) {
    this.#world = world
    this.#mayLoseCommits = apart && flush !== 'always'
    this.#defaults = config
    this.grace = new Grace(config)
    this.bucket = new Bucket(world, config.archiveStore!, archive!.store, name => this.count(name))
    this.copies = new Copies(world, this.bucket)
    this.bucket.onRemove = name => this.#objectRemoved(name)
  }

  get wallMs (): number {
    return beginningMs + this.#world.nowMs
  }

  count (name: string, more = 1): void {
    this.counts.set(name, (this.counts.get(name) ?? 0) + more)
  }

  /** Changes the default retention that all brokers agree on. What the previous one has expired may stay gone. */
  agreeOn (defaults: BrokerConfig): void {
    for (const history of this.histories.values()) this.#noteRemovedEnd(history)
    this.#defaults = defaults
    for (const topic of this.topics.values()) Object.assign(topic, this.#limitsOf(topic.config))
  }

  /** Call it after the watch has begun, which must see each commit first. @returns how to undo it */
  follow (): () => void {
    const judge = this
    return undoAll(
      override(Metadata.prototype, 'apply', apply =>
        function (this: Metadata, record) {
          const before = [...this.state.topics.keys()]
          apply.call(this, record)
          for (const id of before) if (!this.state.topics.has(id)) judge.#generationSeen(id, Infinity)
          for (const { id, name, config } of this.state.topics.values()) judge.#topicSeen(id, name, config)
        }),
      override(ColdSearches.prototype, 'findVisibleEnd', find =>
        async function (this: ColdSearches, offset) {
          const end = await find.call(this, offset)
          judge.count(end === undefined ? 'cold-deletions-without-chunk' : 'cold-deletions')
          if (end === undefined) { for (const { group } of judge.histories.values()) group.uncheckedStarts.add(offset) }
          return end
        }),
      override(Replica.prototype, 'receive', receive =>
        function (this: Replica, message, out) {
          const event = receive.call(this, message, out)
          judge.#replicaSeen(this)
          return event
        })
    )
  }

  opened (group: GroupView, view: ReplicaView): void {
    const folder = folderOf(group)
    const topic = this.topics.get(folder.split('-')[0]!)
    if (topic === undefined) return
    if (!this.histories.has(folder)) this.histories.set(folder, new History(group, topic))
    group.isTiered = true
    this.#logs.set(view.log, { view, start: -1, end: 0 })
    // Without syncs, the only replica may lose the end of its log, and write other batches there.
    if (this.#mayLoseCommits && view.logEnd < group.committedEnd) {
      group.committed.length = group.committedIn.length = indexAt(group.committed, view.logEnd)
      this.histories.get(folder)!.hasLostTail = true
      this.count('lost-tails')
    }
  }

  reset (group: GroupView): void {
    if (this.histories.get(folderOf(group))?.rows.length) this.count('resets-with-rows')
  }

  appended (group: GroupView, { broker }: ReplicaView, entry: Entry): void {
    this.#checkStart(group, startSetBy(entry), `the entry at ${entry.base} on broker ${broker}`)
  }

  startTold (group: GroupView, { who, offset }: StartTold): void {
    this.#checkStart(group, offset, who)
  }

  outOfRange (group: GroupView): void {
    const history = this.histories.get(folderOf(group))
    if (history !== undefined) this.#noteRemovedEnd(history)
  }

  moved (group: GroupView, { entries, highWatermark }: ReplicaView, before: Moving): void {
    const history = this.histories.get(folderOf(group))
    if (history === undefined) return
    const from = Math.max(before.highWatermark, group.committedEnd)
    for (const entry of entries.slice(indexAt(entries, from), indexAt(entries, highWatermark))) {
      const offset = startSetBy(entry)
      const upload = uploadOf(entry)
      if (upload !== undefined) this.#uploadCommitted(history, upload)
      if (offset <= (history.starts.at(-1)?.offset ?? 0)) continue
      const { length } = history.rows.filter(({ end }) => end <= offset)
      history.starts.push({ offset, wallMs: this.wallMs, endsExtent: length > 0 && entry.followsFiles !== true })
      this.count(offset <= history.deletionEnd ? 'deleted-rows' : 'expired-rows', length)
    }
  }

  fetchSeen (group: GroupView, { batches: [first], committedOnly }: FetchSeen): void {
    if (first !== undefined && isCold(group, first.base)) {
      this.count(committedOnly ? 'cold-committed-reads' : 'cold-reads')
    }
  }

  timeFound (group: GroupView, { offset }: TimeFound): void {
    if (offset >= 0 && isCold(group, offset)) this.count('cold-searches')
  }

  #uploadCommitted (history: History, { row: extent, generation }: Upload): void {
    const { group, topic, rows: extents } = history
    this.count('uploads')
    if (extent.start === extents.at(-1)?.start) this.count('extended-rows')
    if (generation < topic.generation) return
    for (const { name } of this.copies.objectsOf({ rows: [extent], start: 0 })) this.#committedObjects.add(name)
    const stored = this.copies.batchesOf(extent)
    const lost = visibleIn(group, Math.max(extent.start, this.#noteRemovedEnd(history)), extent.end)
      .find(({ base, crc }) => entryAt(stored, base)?.crc !== crc)
    if (lost !== undefined) {
      this.#world.violate('ArchivedIsReadable', `${group.name}: ${extent.index} lacks ${lost.base}`)
    }
  }

  #topicSeen (id: string, name: string, config: Readonly<Record<string, string>>): void {
    if (name.startsWith('__')) return
    if (!this.topics.has(id)) {
      this.topics.set(id, { name, config, generation: 0, endedMs: [], ...this.#limitsOf(config) })
    }
    this.#generationSeen(id, generationOf(config))
  }

  #limitsOf (config: TopicFacts['config']): Pick<TopicFacts, 'retentionMs' | 'retentionBytes'> {
    const limit = (value: unknown): number => Number(value) >= 0 ? Number(value) : Infinity
    return {
      retentionMs: limit(config['retention.ms'] ?? this.#defaults.logRetentionMs),
      retentionBytes: limit(config['retention.bytes'] ?? this.#defaults.logRetentionBytes)
    }
  }

  #generationSeen (id: string, generation: number): void {
    const topic = this.topics.get(id)
    if (topic === undefined || generation <= topic.generation) return
    topic.endedMs[topic.generation] = this.wallMs
    topic.generation = generation
    for (const history of this.histories.values()) this.#noteRemovedEnd(history)
  }

  /** Tells the other invariants how far messages may be gone, which the logs' starts do not show. */
  #noteRemovedEnd (history: History): number {
    const { group } = history
    const start = history.justifiedStart(this.wallMs + dateErrorMs)
    history.localStart = Math.max(
      history.localStart,
      ...group.replicas.values().map(({ log }) => log.wantedStartOffset)
    )
    group.removedEnd = Math.max(group.removedEnd, Math.min(start, history.localStart))
    return start
  }

  #checkStart (group: GroupView, offset: number, who: string): void {
    const history = this.histories.get(folderOf(group))
    if (history === undefined || offset <= history.checkedStart) return
    const [kept] = visibleIn(group, this.#noteRemovedEnd(history), offset)
    history.checkedStart = offset
    group.removedEnd = Math.max(group.removedEnd, offset)
    if (kept === undefined) return
    this.#world.violate('StartIsJustified', `${group.name}: ${who} has the start ${offset}, but ${kept.base} must stay`)
  }

  /** Checks a replica when it has opened, cut or reset its log, or has given up files. */
  #replicaSeen (replica: Replica): void {
    const { wantedStartOffset: start, logEndOffset: end, rejection } = replica.log
    const seen = this.#logs.get(replica.log)
    if (seen === undefined || (rejection !== undefined && rejection !== 'full')) return
    const { view: { group, broker }, start: startBefore, end: endBefore } = seen
    Object.assign(seen, { start, end })
    const history = this.histories.get(folderOf(group))!
    if (replica.isAlone && rejection === 'full') history.wasFullAlone = true
    if (start === startBefore && end >= endBefore) return
    const wanted = visibleIn(group, this.#noteRemovedEnd(history), start)
    if (wanted.length === 0) return
    if (startBefore >= 0 && start > startBefore) this.count('local-deletions')
    this.copies.checkLastCopy(history, wanted[0]!.base)
    const committedEnd = history.rows.at(-1)?.end ?? 0
    const stored = extentsOf(replica).flatMap(extent => this.copies.batchesOf(extent))
    const lost = wanted.find(({ base, end, crc }) => end > committedEnd || entryAt(stored, base)?.crc !== crc)
    if (lost === undefined) return
    this.#world.violate(
      'ArchivedIsReadable',
      `${group.name}: broker ${broker} starts its log at ${start}, and cannot read ${lost.base} from the archive; its ` +
        `rows are [${
          extentsOf(replica).map(extent => `${extent.start}-${extent.end}`)
        }], and the committed ones end at ${committedEnd}`
    )
  }

  #objectRemoved (name: string): void {
    const place = placeOf(name)
    const history = place && this.histories.get(`${place.topicId}-${place.partition}`)
    if (place === undefined || history === undefined) return
    this.count(place.generation < history.topic.generation ? 'cleared-objects' : 'removed-objects')
    const start = Math.max(history.start, history.wasFullAlone ? this.#noteRemovedEnd(history) : 0)
    const isNeeded = this.copies.objectsOf(history).some(object => object.name === place.file)
    const isForeign = this.bucket.names.get(place.file) !== name
    const isLive = isForeign || (endInName(place.file) > start && isNeeded)
    if (isLive) this.#world.violate('RemovedIsDead', `${name} was removed, though a live row needs it`)
    if (!this.#committedObjects.has(place.file) || history.wasFullAlone) return
    if (this.grace.ms > 0) this.count('removals-after-grace')
    if (!this.grace.isOver(history, place.generation, endInName(place.file), this.wallMs)) {
      this.#world.violate('GraceIsKept', `${name} was removed before its grace had ended`)
    }
  }
}

const folderOf = ({ name }: GroupView): string => name.slice(name.indexOf('/') + 1)

const isCold = ({ replicas }: GroupView, offset: number): boolean =>
  replicas.values().every(({ log, incarnation }) => !incarnation!.alive || offset < log.logStartOffset)

const extentsOf = ({ state }: Replica): readonly ArchiveExtent[] =>
  partitionStateIn(state.snapshot()).archive?.known.rows ?? []
