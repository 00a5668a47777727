/**
 * Flips bits in the closed segments of any replicas, even in all copies of a batch, and checks three invariants:
 *
 * - **DamageIsNotServed:** a fetch returns only intact batches.
 * - **LastCopyStays:** damage never makes a replica give up its log, or any batch of it; see also `Watch`.
 * - **DamageHeals:** once the faults are over, all files become intact. Where no replica could supply a batch, one copy
 *   first gets its bit back, as if the fault had been in a cable.
 */
import type { RequestToWrite, ResponseToRead } from '../../../src/protocol/api.ts'
import type { fetch } from '../../../src/protocol/apis/fetch.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { isGap } from '../../../src/protocol/record/gap-batch.ts'
import {
  baseOffsetOf,
  batchBytesOf,
  BatchFault,
  batchHeaderBytes,
  isControl,
  leaderEpochOf,
  validateStoredBatch
} from '../../../src/protocol/record/record-batch.ts'
import { checkpointPath } from '../../../src/storage/log/recovery/checkpoint.ts'
import { segmentPath } from '../../../src/storage/log/segments/segment.ts'
import { entryAt, type ReplicaView } from '../group-view.ts'
import type { Cluster } from '../health/cluster.ts'

/** It covers a pass of the background check, several pauses between attempts, and the compaction of the others. */
const healMsMax = 120_000
const failed = { errorCode: ErrorCode.KAFKA_STORAGE_ERROR }

interface Flip {
  readonly view: ReplicaView
  readonly path: string
  readonly position: number
  readonly mask: number
  /** The base offset of the batch. */
  readonly offset: number
}

export class Flips {
  readonly counts = new Map<string, number>()
  readonly #cluster: Cluster
  readonly #flips: Flip[] = []
  /** When a fetch last ended while a file was damaged. */
  #damagedMs = -Infinity

  constructor (cluster: Cluster) {
    this.#cluster = cluster
    cluster.clients.checkFetched = (topicId, request, response) => this.#checkFetched(topicId, request, response)
  }

  start (): void {
    const { world, shape, random } = this.#cluster
    const withinMs = Math.max(shape.faultsMs, 5000)
    for (let count = 0; count < shape.flips!; count++) {
      world.plan(withinMs * (0.2 + 0.8 * random.next()), 'flip', undefined, () => this.#flipAnywhere())
    }
  }

  /** No follower can catch up past a batch whose only copy is damaged, so the partition could take no writes. */
  restoreLastCopies (): void {
    for (const flip of this.#remaining) {
      const isNeeded = this.#currentViews.some(view => view.group === flip.view.group && view.logEnd <= flip.offset)
      if (isNeeded && !this.#canHeal(flip)) this.#undo(flip)
    }
  }

  /** @throws Violation */
  awaitRepairs (): void {
    const { world } = this.#cluster
    const endMs = world.nowMs + healMsMax
    while (this.#remaining.length > 0 || this.#currentViews.some(({ log }) => log.damage.count > 0)) {
      if (world.nowMs > endMs) {
        const where = this.#remaining.map(({ view, offset }) => `${view.group.name} at ${offset} on ${view.broker}`)
        world.violate('DamageHeals', `after ${healMsMax} ms, damage remains or is reported: ${where.join(', ')}`)
      }
      const hopeless = this.#remaining.find(flip => !this.#canHeal(flip))
      if (hopeless !== undefined) this.#undo(hopeless)
      world.run(world.nowMs + 250)
    }
    this.#checkLogsStay()
    this.counts.set(
      'repairs',
      this.#cluster.brokers.reduce((sum, { number }) => sum + world.noted('repaired', number), 0)
    )
  }

  get #currentViews (): ReplicaView[] {
    const { watch, brokers } = this.#cluster
    return watch.groups.flatMap(({ isMetadata, replicas }) => isMetadata ? [] : [...replicas.values()])
      .filter(view => view.incarnation === brokers[view.broker - 1]!.incarnation && view.log.rejection !== 'closed')
  }

  /** The flips in files that still exist. */
  get #remaining (): Flip[] {
    return this.#flips.filter(({ view, path, position }) => this.#diskOf(view).decayOf(path).has(position))
  }

  #diskOf ({ broker }: ReplicaView) {
    return this.#cluster.brokers[broker - 1]!.disk
  }

  #pick<Item> (items: readonly Item[]): Item | undefined {
    return items[Math.floor(this.#cluster.random.next() * items.length)]
  }

  #count (name: string): void {
    this.counts.set(name, (this.counts.get(name) ?? 0) + 1)
  }

  /** A third of the flips hit a batch that is already damaged on another replica. */
  #flipAnywhere (): void {
    const earlier = this.#cluster.random.next() < 1 / 3 ? this.#pick(this.#remaining) : undefined
    const places = this.#currentViews.flatMap(view => this.#placesIn(view))
    const twins = places.filter(({ view, offset }) => view.group === earlier?.view.group && offset === earlier.offset)
    const place = this.#pick(twins.length > 0 ? twins : places)
    if (place === undefined) return
    const { view, path, offset, from, end } = place
    const position = from + Math.floor(this.#cluster.random.next() * (end - from))
    if (this.#diskOf(view).decayOf(path).has(position)) return
    const mask = 1 << Math.floor(this.#cluster.random.next() * 8)
    // Bits flip long after they were written, so the checkpoint and the indexes have reached the disk by then.
    const disk = this.#diskOf(view)
    disk.overwrite(checkpointPath(view.log.directory), 0, disk.peek(checkpointPath(view.log.directory)))
    disk.commitNames()
    disk.decay(path, position, mask)
    view.group.hadDamage = true
    this.#flips.push({ view, path, position, mask, offset })
    this.#cluster.world.note('bit-flipped', view.broker, () => `${path} at ${position}, offset ${offset}`)
    this.#count('flips')
  }

  /**
   * Returns the bytes that may be damaged. A start replays what no snapshot covers, and its state is then wrong until
   * the repair, which the invariants would report. There, only the messages are damaged.
   */
  #placesIn (view: ReplicaView): Array<Pick<Flip, 'view' | 'path' | 'offset'> & { from: number, end: number }> {
    const { log } = view
    const isPartition = this.#cluster.watch.replicaOf(view)?.state.appliedEnd === undefined
    if (log.rejection !== undefined || this.#cluster.watch.replicaOf(view) === undefined) return []
    // Compaction copies the bytes that it has checked earlier, and the flip would move into a file that is not tracked.
    if (log.compaction.isRunning) return []
    return log.segments.flatMap(({ base, size, index, isReplaced }, at) => {
      const end = log.segments[at + 1]?.base ?? Infinity
      // Recovery scans a segment that may be unsynced or lack its indexes, and then gives up the whole log.
      if (end > Math.min(log.highWatermark, this.#scannedFrom(view)) || index !== undefined || isReplaced) return []
      if (!this.#diskOf(view).sizes.has(segmentPath(log.directory, base, 'timeindex'))) return []
      const path = segmentPath(log.directory, base, 'log')
      const bytes = this.#diskOf(view).peekUndecayed(path)
      const places = []
      for (let position = 0; position < size; position += batchBytesOf(bytes, position)) {
        const place = {
          view,
          path,
          offset: baseOffsetOf(bytes, position),
          end: position + batchBytesOf(bytes, position)
        }
        if (end <= log.oldestSnapshotOffset) places.push({ ...place, from: position })
        else if (isPartition && !isControl(bytes, position)) {
          places.push({ ...place, from: position + batchHeaderBytes })
        }
      }
      return places
    })
  }

  /** Returns the base of the segment at which recovery begins to scan, by the older of the checkpoint's two slots. */
  #scannedFrom (view: ReplicaView): number {
    const bytes = Buffer.from(this.#diskOf(view).peek(checkpointPath(view.log.directory)))
    return bytes.length < 512 + 32 ? 0 : Math.min(bytes.readDoubleBE(24), bytes.readDoubleBE(512 + 24))
  }

  /** Whether another voter has the batch, and for a compacted log is able to go on compacting. */
  #canHeal ({ view: { group, broker }, offset }: Flip): boolean {
    // Such a replica needs the very batches that it has replayed.
    if (group.cleanTo > 0 && group.replicas.get(broker)?.log.damage.distrustsState === true) return false
    const voters = group.newestConfiguration()?.configuration.voters ?? []
    return this.#currentViews.some(other =>
      other.group === group && other.broker !== broker && voters.some(voter => voter === other.broker) &&
      other.log.firstOffset <= (group.cleanTo > 0 ? group.replicas.get(broker)?.log.firstOffset ?? 0 : offset) &&
      other.highWatermark > offset && this.#cluster.watch.replicaOf(other)?.hasLogLoss === false &&
      !this.#remaining.some(flip =>
        flip.view.group === group && flip.view.broker === other.broker && (group.cleanTo > 0 || flip.offset === offset)
      )
    )
  }

  #undo ({ view, path, position, mask }: Flip): void {
    this.#diskOf(view).decay(path, position, mask)
    this.#cluster.world.note('bit-restored', view.broker, () => `${path} at ${position}`)
    this.#count('flips-without-copy')
  }

  #checkLogsStay (): void {
    const { world } = this.#cluster
    const loser = this.#flips.find(({ view }) => world.noted('log-damaged', view.broker) > 0)?.view.broker
    if (loser !== undefined) world.violate('LastCopyStays', `broker ${loser} has given up a log because of damage`)
  }

  /**
   * The clients retry at damage, because a bit may be restored. An empty fetch there counts as failed too, because a
   * broker takes a damaged header for a replaced file during the first seconds.
   */
  #checkFetched (
    topicId: string,
    request: RequestToWrite<typeof fetch>,
    { topics }: ResponseToRead<typeof fetch>
  ): void {
    const { world } = this.#cluster
    if (this.#remaining.length > 0) this.#damagedMs = world.nowMs
    for (const reply of topics.flatMap(({ partitions }) => partitions)) {
      const { records, index } = reply
      const group = this.#cluster.watch.groupIn(`${topicId}-${index}`)
      const committed = group?.committed ?? []
      if (records === null || records.length === 0) {
        const { fetchOffset = Infinity } = request.topics?.[0]?.partitions.find(one => one.index === index) ?? {}
        const mayBeDamage = fetchOffset < reply.highWatermark &&
          world.nowMs <= this.#damagedMs + 1000
        const isCorrupt = reply.errorCode === ErrorCode.CORRUPT_MESSAGE
        if (isCorrupt || (mayBeDamage && reply.errorCode === ErrorCode.NONE)) Object.assign(reply, failed)
        if (reply.errorCode === failed.errorCode) this.#count('damaged-fetches')
        continue
      }
      let at = 0
      for (; validateStoredBatch(records, at, records.length) === BatchFault.none; at += batchBytesOf(records, at)) {
        const term = entryAt(committed, baseOffsetOf(records, at))?.term
        if (!isGap(records, at) && term !== undefined && term !== leaderEpochOf(records, at)) break
      }
      if (at < records.length) world.violate('DamageIsNotServed', `a fetch of ${group?.name} has got a damaged batch`)
    }
  }
}
