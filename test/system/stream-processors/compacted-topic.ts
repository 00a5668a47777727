/** Makes a topic compact all the time, and proves from the files of all its replicas that it does. */
import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import {
  baseOffsetOf,
  batchBytesOf,
  batchHeaderBytes,
  isControl,
  isHidden,
  producerIdOf,
  recordCountOf
} from '../../../src/protocol/record/record-batch.ts'
import { readRecords } from '../../../src/protocol/record/records.ts'
import { isMarker } from '../../../src/protocol/record/transaction-marker.ts'
import type { Rig } from './rig.ts'

const eagerSettings = { 'segment.ms': '1000', 'min.cleanable.dirty.ratio': '0.01', 'delete.retention.ms': '2000' }

interface Replica {
  readonly folder: string
  readonly partition: number
}

export class CompactedTopic {
  readonly #rig: Rig
  readonly #name: string
  readonly #replicas: readonly Replica[]

  private constructor (rig: Rig, name: string, replicas: readonly Replica[]) {
    this.#rig = rig
    this.#name = name
    this.#replicas = replicas
  }

  /** Waits until the program under test has created the topic with compaction, and shortens the topic's delays. */
  static async open (rig: Rig, name: string): Promise<CompactedTopic> {
    const admin = rig.client.admin()
    const { id, partitions, config } = await rig.eventually(async () => await admin.getTopicInfo(name))
    assert.equal(config['cleanup.policy'], 'compact')
    await rig.eventually(async () => await admin.alterTopic(name, eagerSettings))
    const replicas = rig.cluster.nodes.flatMap(({ dataDir }) =>
      partitions.map((_, partition) => ({
        folder: join(dataDir, 'topics', `${id.replaceAll('-', '')}-${partition}`),
        partition
      }))
    )
    return new CompactedTopic(rig, name, replicas)
  }

  /**
   * Waits until all that was written before the call is clean on every replica: no key occurs twice, and no tombstone
   * or transaction marker is left, apart from each producer's last. The newest tombstone of a partition goes only after
   * a further write.
   */
  async becomesClean (): Promise<void> {
    const { partitions } = await this.#rig.eventually(async () =>
      await this.#rig.client.admin().getTopicInfo(this.#name)
    )
    await this.#rig.eventually(() => {
      for (const { folder, partition } of this.#replicas) {
        const offset = firstRemovable(folder, partitions[partition]!.end)
        assert.equal(offset, undefined, `${this.#name} is not compacted or purged at offset ${offset} in ${folder}`)
      }
    })
  }

  /** Returns the sum of the offsets of each replica's oldest removable marker. It grows whenever a replica purges. */
  async purgeProgress (): Promise<number> {
    return await this.#rig.eventually(() =>
      this.#replicas.reduce((sum, { folder }) => {
        const offset = firstRemovableMarker(folder)
        assert.ok(offset < Infinity, `${folder} has no removable transaction marker`)
        return sum + offset
      }, 0)
    )
  }

  /** Waits until the last batch of every replica is one that clients do not see, such as a compaction entry. */
  async endsInHiddenBatch (): Promise<void> {
    await this.#rig.eventually(() => {
      for (const { folder } of this.#replicas) {
        assert.ok(isHidden(batchesIn(folder).toArray().at(-1)!, 0), `${folder} ends in a visible batch`)
      }
    })
  }
}

/** Compaction keeps each producer's last marker. Returns the offset of the first other one, or Infinity. */
function firstRemovableMarker (folder: string): number {
  const markers = batchesIn(folder).filter(batch => isMarker(batch, 0))
  const byProducer = Map.groupBy(markers, batch => producerIdOf(batch, 0))
  return Math.min(...byProducer.values().filter(({ length }) => length > 1).map(([first]) => baseOffsetOf(first!, 0)))
}

/** Returns the offset of a batch below `end` that is a removable marker, or has a tombstone or a repeated key. */
function firstRemovable (folder: string, end: number): number | undefined {
  const marker = firstRemovableMarker(folder)
  if (marker < end) return marker
  const keys = new Set<string>()
  for (const batch of batchesIn(folder)) {
    const offset = baseOffsetOf(batch, 0)
    if (offset >= end) break
    if (isControl(batch, 0)) continue
    for (const { key, value } of readRecords(batch.subarray(batchHeaderBytes), recordCountOf(batch, 0))) {
      const text = Buffer.from(key!).toString('latin1')
      if (value === null || keys.has(text)) return offset
      keys.add(text)
    }
  }
  return undefined
}

/** Reads a replica of a running broker. @throws when a segment is removed meanwhile */
function* batchesIn (folder: string): Generator<Uint8Array> {
  for (const file of readdirSync(folder).filter(name => name.endsWith('.log')).sort()) {
    const bytes = readFileSync(join(folder, file))
    for (let at = 0; at + batchHeaderBytes <= bytes.length;) {
      const size = batchBytesOf(bytes, at)
      if (size < batchHeaderBytes || at + size > bytes.length) break
      yield bytes.subarray(at, at += size)
    }
  }
}
