/** The steps of a recovery that all versions share, up to reading the restored broker as its clients would. */
import type { Loss } from '../../../src/backup/losses.ts'
import type { Manifest } from '../../../src/backup/manifest.ts'
import { objectsOf } from '../../../src/backup/manifest-objects.ts'
import { verifyBackup } from '../../../src/backup/verify.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { type Finished, finishSalvage } from '../../../src/backup/salvage/finish.ts'
import { Survivor } from '../../../src/backup/salvage/survivor.ts'
import { uploadSurvivor } from '../../../src/backup/salvage/upload.ts'
import { fetch } from '../../../src/protocol/apis/fetch.ts'
import { jobReserve } from '../../../src/protocol/apis/jobs.ts'
import { metadata } from '../../../src/protocol/apis/metadata.ts'
import { offsetFetch } from '../../../src/protocol/apis/offset-fetch.ts'
import { listOffsets } from '../../../src/protocol/apis/list-offsets.ts'
import { FaultyDisk } from '../../storage/disk/faulty-disk.ts'
import { beginningMs } from '../../sim/broker-clock.ts'
import type { Caller } from '../../sim/clients/caller.ts'
import { fromLoop } from '../../sim/microtasks.ts'
import { World } from '../../sim/world.ts'
import { MemoryStore } from '../../backup/memory-store.ts'
import { batchesIn } from './batches.ts'
import { Cluster } from './cluster.ts'
import { type Files, filesIn, groupId, recoveryMs, tube } from './scene.ts'

export interface Recovered {
  readonly store: MemoryStore
  readonly manifest: Manifest
  readonly losses: ReadonlyArray<Omit<Loss, 'text'>>
}

export interface Received {
  readonly name: string
  /** A job has none. */
  readonly offset?: number
}

export interface Restored {
  /** What each partition returns, by its folder. */
  readonly logs: ReadonlyMap<string, { readonly topic: string, readonly received: readonly Received[] }>
  readonly progress: number
}

const clock = { wallMs: () => beginningMs + recoveryMs, monotonicMs: () => 0 }
/** The time in which a restored broker delivers the delayed messages that are due. */
const deliveryMs = 500
const maxBytes = 1 << 20

/** Uploads both survivors, and finishes the salvage. */
export async function salvageInto (store: MemoryStore, files: Files): Promise<Finished> {
  const io = { clock, random: seededRandom(1), sleep: async () => {} }
  for (const folder of ['survivor-2', 'survivor-1']) {
    const disk = new FaultyDisk()
    for (const [path, bytes] of filesIn(files, folder)) disk.poke(`/${folder}/${path}`, bytes)
    const survivor = await Survivor.open(`/${folder}`, { disk, lock: false })
    await uploadSurvivor(survivor, store, () => {}, io).finally(() => survivor.close())
  }
  return await finishSalvage(store, undefined, () => {}, io)
}

/**
 * Verifies a backup, and returns a text that is equal for backups that differ only in their ids and names.
 * @throws Error  if the backup is not intact
 */
export async function contentOf ({ store, manifest }: Recovered): Promise<string> {
  const { problems } = await verifyBackup(store, manifest)
  if (problems.length > 0) throw new Error(`the new backup is damaged: ${problems[0]}`)
  const names = new Set([manifest.id, ...objectsOf(manifest).map(({ name }) => name)])
  return JSON.stringify(manifest, (_, value) => names.has(value) ? undefined : value)
}

export async function restore ({ store, manifest }: Recovered): Promise<Restored> {
  return await fromLoop(() => {
    const world = new World(1)
    const cluster = new Cluster(world, 1, { restoreFrom: store.url, restoreBackup: manifest.id }, store)
    cluster.pass(recoveryMs)
    cluster.start()
    cluster.pass(deliveryMs)
    const restored = cluster.complete('everything is read', () => readAll(cluster.caller('orders', groupId)))
    if (world.noted('error', 1) > 0) throw new Error('the restored broker has logged an error')
    return restored
  })
}

async function readAll (caller: Caller): Promise<Restored> {
  const logs = new Map<string, { topic: string, received: Received[] }>()
  const { topics } = await caller.insist('any', metadata, 12, { topics: null, allowAutoTopicCreation: false })
  for (const { name, topicId, partitions, isInternal } of topics) {
    if (isInternal && name !== '__jobs') continue
    for (const index of partitions.keys()) {
      const received = isInternal ? await reserveJobs(caller) : await readCommitted(caller, name!, index)
      logs.set(`${topicId}-${index}`, { topic: name!, received })
    }
  }
  const { groups } = await caller.insist('group', offsetFetch, 9, { groups: [{ groupId, topics: null }] })
  return { logs, progress: Number(groups[0]!.topics[0]?.partitions[0]!.metadata ?? 0) }
}

async function reserveJobs (caller: Caller): Promise<Received[]> {
  const { jobs } = await caller.insist('any', jobReserve, 0, { tubes: [tube], token: 1e9, limit: 100, maxWaitMs: 0 })
  return jobs.map(({ body }) => ({ name: Buffer.from(body).toString() }))
}

/** The broker leaves out aborted batches. A transaction that stays open makes the read time out. */
async function readCommitted (caller: Caller, name: string, index: number): Promise<Received[]> {
  const received: Received[] = []
  const earliest = { topics: [{ name, partitions: [{ index, timestamp: -2 }] }] }
  let fetchOffset = (await caller.insist('any', listOffsets, 6, earliest)).topics[0]!.partitions[0]!.offset
  for (;;) {
    const topics = [{ name, partitions: [{ index, fetchOffset, partitionMaxBytes: maxBytes }] }]
    const request = { maxWaitMs: 1000, minBytes: 1, maxBytes, isolationLevel: 1, topics }
    const { records, highWatermark } = (await caller.insist('any', fetch, 12, request)).topics[0]!.partitions[0]!
    for (const { names, start, end } of batchesIn(Buffer.from(records ?? []))) {
      received.push(...names.map((name, index) => ({ name, offset: start + index })))
      fetchOffset = end
    }
    if (fetchOffset >= highWatermark) return received
  }
}

export function storeOf (files: Files): MemoryStore {
  const store = new MemoryStore(clock.wallMs)
  for (const [name, bytes] of filesIn(files, 'store')) store.objects.set(name, { bytes, modifiedMs: beginningMs })
  return store
}
