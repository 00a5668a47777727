/** Acknowledged messages that the stored folders have only in the release's journals, as after a power loss. */
import { existsSync, globSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import type { Test } from 'tap'
import type * as Format from '../../../src/storage/log/journal/journal-format.ts'
import { until } from '../../support/until.ts'
import { committed } from '../0.1.0-second/checks.ts'
import { createTopic } from '../0.1.0-second/store.ts'
import { type Checks, prefixes } from '../kit/copies.ts'
import { importPackage, type Installation } from '../kit/installation.ts'

/** Releases before 0.7.0 call a dirty marker a ticket. */
interface ReleasedFormat extends Pick<typeof Format, 'journalPath' | 'saltOf'> {
  ticketsOf: typeof Format.dirtyMarkersOf
  recordsOf: (...args: Parameters<typeof Format.recordsOf>) => Iterable<{
    groups: Array<{ ticketNumber: number, position: number, bytes: number }>
  }>
}

async function formatOf (root: string): Promise<ReleasedFormat> {
  const earlier = join(root, 'src/log/journal/journal-format.ts')
  if (existsSync(earlier)) return await import(earlier)
  const format: typeof Format = await import(join(root, 'src/storage/log/journal/journal-format.ts'))
  return {
    ...format,
    ticketsOf: format.dirtyMarkersOf,
    recordsOf: (...args) => format.recordsOf(...args).map(({ groups }) =>
      ({ groups: groups.map(group => ({ ...group, ticketNumber: group.markerNumber })) }))
  }
}

const partitions = [0, 1, 2, 3, 4, 5]

/**
 * Keeps partitions busy until nearly all their replicas use journals, and kills the brokers.
 * @returns the number of messages in each partition
 */
export async function killWhileJournaling (t: Test, brokers: Installation, root: string): Promise<number> {
  const { cluster, folder } = brokers
  await using clients = await brokers.connect(await importPackage(root))
  const producer = clients.sdk.producer()
  const topics = prefixes.map(prefix => `${prefix}-busy`)
  const patterns: string[] = []
  for (const topic of topics) {
    // A log returns its ticket when a segment ends.
    await createTopic(clients, topic, { 'segment.bytes': String(1 << 20) }, partitions.length)
    const { id } = await clients.sdk.admin().getTopicInfo(topic)
    patterns.push(join(folder, `*/topics/${id.replaceAll('-', '')}-*/*.ticket`))
  }
  let count = 0
  const send = async (): Promise<void> => {
    const value = String(count++)
    await producer.sendBatch(topics.flatMap(topic => partitions.map(partition => ({ topic, partition, value }))))
  }
  await until(async () => {
    await send()
    return globSync(patterns).length > 0.9 * cluster.nodes.length * topics.length * partitions.length
  }, 'the replicas have tickets')
  for (let i = 0; i < 3; i++) await send()
  await Promise.all(cluster.nodes.map(async ({ index }) => await cluster.kill(index)))

  const format = await formatOf(root)
  const erased = globSync(patterns).filter(ticket => eraseLastWrite(format, ticket))
  const replicas = Map.groupBy(erased, ticket => basename(dirname(ticket)))
  t.ok(replicas.values().some(({ length }) => length === cluster.nodes.length), 'a partition needs its journals')
  return count
}

/**
 * A kill leaves unsynced writes in the page cache, so a broker that ignored journals would lose nothing. This erases
 * the last write of a ticket's segment. @returns false if that write did not go through the journal
 */
function eraseLastWrite (format: ReleasedFormat, ticketPath: string): boolean {
  const { journalId, number } = format.ticketsOf([basename(ticketPath)])[0]!
  const journal = readFileSync(format.journalPath(join(ticketPath, '../../../meta'), journalId, 0))
  const last = [...format.recordsOf(journal, format.saltOf(journalId), 0)]
    .flatMap(({ groups }) => groups).findLast(({ ticketNumber }) => ticketNumber === number)
  const path = ticketPath.replace(/-\w+-\d+\.ticket$/, '.log')
  const segment = readFileSync(path)
  if (last === undefined || segment.subarray(last.position + last.bytes).some(byte => byte !== 0)) return false
  writeFileSync(path, segment.fill(0, last.position))
  return true
}

export const journalsAtOnce = (count: number): Checks<unknown> => ({
  async 'the journals restore the newest messages' (t, { sdk, prefix }) {
    const values = Array.from({ length: count }, (_, index) => String(index))
    t.same(await committed(sdk, `${prefix}-busy`), partitions.flatMap(() => values))
  }
})
