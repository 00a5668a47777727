/** CompactionEnds: after its clients have left, a healthy compacted partition becomes clean and stops writing. */
import { skewMsOf } from './broker-clock.ts'
import { compactionCheckMs } from './compaction-tuning.ts'
import type { CompactionShape } from './compaction-shape.ts'
import { committedRecords, markersOf, recordsOf, tableOf, typeOf } from './compaction-view.ts'
import type { GroupView, ReplicaView } from './group-view.ts'
import type { SimBroker } from './sim-broker.ts'
import type { World } from './world.ts'

/** It covers the timeout of abandoned transactions, and several rounds. */
const cleanMsMax = 30_000
/** After a larger jump of a clock, segments and tombstones may count as young for as long as the jump. */
const skewMsMax = 2000
/** Tombstones with a longer retention outlast the run. */
const retentionMsMax = 5000

/** @throws Violation */
export function awaitRest (
  world: World,
  brokers: readonly SimBroker[],
  group: GroupView,
  shape: CompactionShape
): void {
  const hasDate = skewMsOf(brokers.map(({ clock }) => clock)) < skewMsMax
  const purges = shape.deleteRetentionMs <= retentionMsMax
  const quietMs = 2 * (shape.lagMsMax + compactionCheckMs) + (purges ? shape.deleteRetentionMs : 0)
  const problemOf = ({ broker, log, stored }: ReplicaView): string | undefined => {
    const { cleanEnd } = log.compaction.cleaned
    if (cleanEnd < group.cleanTo && log.logStartOffset < group.cleanTo) {
      return `broker ${broker} has compacted up to ${cleanEnd} of ${group.cleanTo}`
    }
    if (!hasDate) return undefined
    const table = tableOf(committedRecords(stored, markersOf(stored)), 0, Infinity)
    // The last batch that clients can see is never purged.
    const visible = stored.filter(entry => typeOf(entry) === -1)
    const obsolete = visible.slice(0, -1).flatMap(recordsOf).find(({ offset, key, value }) =>
      offset >= log.logStartOffset && table.get(key)?.offset !== offset && (purges || value !== undefined)
    )
    return obsolete === undefined ? undefined : `broker ${broker} keeps the obsolete record at ${obsolete.offset}`
  }
  const activity = (): number =>
    brokers.reduce((sum, { number }) => sum + world.noted('round-done', number), group.committedEnd)
  world.note('clients-left', 0, () => group.name)
  const endMs = world.nowMs + cleanMsMax
  for (let seen = -1, sinceMs = 0;;) {
    if (activity() !== seen) [seen, sinceMs] = [activity(), world.nowMs]
    const problem = world.nowMs < sinceMs + quietMs
      ? 'it still writes'
      : group.newestConfiguration()!.configuration.voters
        .map(voter => problemOf(group.replicas.get(brokers.length === 1 ? 1 : voter)!))
        .find(problem => problem !== undefined)
    if (problem === undefined) return
    if (world.nowMs > endMs) world.violate('CompactionEnds', `${group.name}: after ${cleanMsMax} idle ms, ${problem}`)
    world.run(world.nowMs + compactionCheckMs)
  }
}
