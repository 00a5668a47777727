/**
 * Ends the original cluster with power losses, and makes a backup from the folders of its survivors.
 *
 * SalvageKeepsAll: each salvaged log is one that a survivor held or that was committed, and no survivor had a newer
 * one on its disk.
 */
import type { Manifest } from '../../../src/backup/manifest.ts'
import type { LogEnd } from '../../../src/storage/objects/batches.ts'
import type { Store } from '../../../src/storage/objects/store.ts'
import { finishSalvage } from '../../../src/backup/salvage/finish.ts'
import { Survivor } from '../../../src/backup/salvage/survivor.ts'
import { uploadSurvivor } from '../../../src/backup/salvage/upload.ts'
import { BrokerClock } from '../broker-clock.ts'
import { entryAt, type GroupView, indexAt, type ReplicaView } from '../group-view.ts'
import { dataDir, type SimBroker } from '../sim-broker.ts'
import type { Watch } from '../watch.ts'
import type { World } from '../world.ts'
import { folderOf } from './copy-check.ts'

export interface SalvageOptions {
  readonly world: World
  readonly brokers: readonly SimBroker[]
  readonly watch: Watch
  readonly store: Store
  /** Whether only some disks survive. Otherwise all brokers fail at the same moment, so nothing may be lost. */
  readonly isPartial: boolean
}

const stepMsMax = 60_000
/** The longest time between two failures, in which a survivor falls behind or appends what is never committed. */
const apartMsMax = 400

/** @returns the backup, and the time of the last failure */
export function salvage ({ world, brokers, watch, store, isPartial }: SalvageOptions): [Manifest, number] {
  const random = world.random('salvage')
  const shuffled = (): SimBroker[] =>
    brokers.map(broker => ({ broker, at: random.next() })).sort((a, b) => a.at - b.at).map(({ broker }) => broker)
  world.await('all brokers run', stepMsMax, () => brokers.every(({ accept }) => accept !== undefined))
  for (const [index, broker] of shuffled().entries()) {
    if (isPartial || index === 0) world.run(world.nowMs + apartMsMax * random.next())
    broker.crash()
  }
  const lostMs = world.nowMs
  const survivors = isPartial ? shuffled().slice(0, brokers.length >> 1) : brokers
  const io = { clock: new BrokerClock(world, world.nowMs), random, sleep: async () => {} }
  let manifest!: Manifest
  world.complete('the survivors are salvaged', stepMsMax, async () => {
    for (const { number, disk } of survivors) {
      world.note('salvage', number, () => '')
      const survivor = await Survivor.open(dataDir, { disk, lock: false })
      await uploadSurvivor(survivor, store, () => {}, io)
      await survivor.close()
    }
    manifest = (await finishSalvage(store, undefined, text => world.note('warn', 0, () => text), io)).manifest
  })
  for (const copy of manifest.partitions) {
    const group = watch.groupIn(folderOf(copy)) ?? watch.groupOf(brokers[0]!, folderOf(copy))
    const problem = adopt(group, survivors.flatMap(({ number }) => group.replicas.get(number) ?? []), copy)
    if (problem !== undefined) world.violate('SalvageKeepsAll', `${copy.topic}/${copy.partition}: ${problem}`)
  }
  return [manifest, lostMs]
}

/** Makes the salvaged log the group's committed one, or returns what is wrong with it. */
function adopt ({ committed }: GroupView, replicas: readonly ReplicaView[], { end, lastTerm }: LogEnd) {
  for (const replica of replicas) {
    const last = replica.entryAt(Math.min(replica.durableEnd, replica.cutFrom) - 1)
    if (last === undefined || replica.isGone || (last.term - lastTerm || last.end - end) <= 0) continue
    return `it ends at ${end} in term ${lastTerm}, and broker ${replica.broker} at ${last.end} in term ${last.term}`
  }
  if (end === 0 || entryAt(committed, end - 1)?.term === lastTerm) return undefined
  const entries = replicas.find(replica => replica.entryAt(end - 1)?.term === lastTerm)?.entries
  if (entries === undefined) return `no survivor had offset ${end - 1} of term ${lastTerm}`
  committed.splice(indexAt(committed, entries[0]!.base), Infinity, ...entries)
  return undefined
}
