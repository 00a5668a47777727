/** What the `topic` commands say about tiered storage. */
import { spanAsText } from '../../base/text/span.ts'
import { formatBytes } from '../../base/text/units.ts'
import type { PartitionStorage } from '../../client/admin/topic-storage.ts'
import type { Cluster } from '../../client/cluster/cluster.ts'
import { tieringSetting } from '../../config/tiering.ts'
import { printLine, printNote, printWarning } from '../terminal/output.ts'
import { Table } from '../terminal/table.ts'

const limits = ['retention.ms', 'local.retention.ms', 'local.retention.bytes']

export function printStorage (partitions: readonly PartitionStorage[]): void {
  const table = new Table(['partition', 'size', 'local', 'archived', 'backlog', 'waiting for'])
  for (const { partition, totalBytes, localBytes, archive } of partitions) {
    const { archivedBytes = 0, backlogBytes = 0, backlogMs = 0 } = archive ?? {}
    const sizes = [totalBytes, localBytes, archivedBytes, backlogBytes].map(formatBytes)
    table.push([partition, ...sizes, backlogBytes === 0 ? '' : spanAsText(backlogMs)])
  }
  console.log(table.toString())
  // A store that is down fails all partitions, so one message stands for each kind of problem.
  const failures = partitions.flatMap(({ partition, archive }) =>
    archive?.failure ? [{ partition, ...archive.failure }] : []
  )
  for (const [problem, [first, ...others]] of Map.groupBy(failures, ({ problem }) => problem)) {
    const more = others.length === 0 ? '' : ` and ${others.length} more`
    printLine(`the archive fails for partition ${first!.partition}${more} (${problem}): ${first!.message}`)
  }
}

/** Returns a topic's settings of tiering, or undefined if they cannot be read, which must not fail a change. */
export async function tieringOf (cluster: Cluster, topic: string) {
  const settings = await cluster.effectiveSettings(topic, [tieringSetting, ...limits]).catch(() => undefined)
  if (settings === undefined) return undefined
  const [retentionMs, ...local] = limits.map(name => Number(settings.get(name)))
  const isEnabled = settings.get(tieringSetting) === 'true'
  return { isEnabled, retentionMs: retentionMs!, hasLocalLimit: local.some(limit => limit >= 0) }
}

/** Names the effects of turning tiering on or off that a user may not expect. */
export async function noteTiering (cluster: Cluster, topic: string, wasEnabled: boolean): Promise<void> {
  const tiering = await tieringOf(cluster, topic)
  if (tiering === undefined || tiering.isEnabled === wasEnabled) return
  if (wasEnabled) {
    return printWarning(`the archive of ${topic} is being deleted; only the messages on the brokers' disks remain`)
  }
  if (!tiering.hasLocalLimit) {
    printNote('note: archived messages also stay on disk until you set local.retention.ms or local.retention.bytes')
  }
  if (tiering.retentionMs >= 0) {
    printNote(`note: retention.ms deletes messages after ${spanAsText(tiering.retentionMs)}, also from the archive`)
  }
}
