/**
 * The word count of Kafka Streams, with exactly_once_v2, is backed up while it works. It works on, the cluster is lost,
 * and it continues on a restored cluster. The counts must then match exactly the lines that were restored or sent
 * later. Each backup is restored, because each meets the application at another point of its transaction.
 */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { range, readAll } from '../../trials/backup/load.ts'
import { type Created, succeed } from '../../trials/backup/operator.ts'
import { CompactedTopic } from './compacted-topic.ts'
import { Rig } from './rig.ts'
import { changelogTopic, createTopics, feedLines, partitions, sendLine, startWordCount } from './streams.ts'
import { WordCounts } from './word-counts.ts'

const backupCount = 2

export async function streamsRestore (rig: Rig): Promise<string> {
  await createTopics(rig)
  const counts = new WordCounts(rig, 'word-counts')
  const stopFeed = feedLines(rig, counts)
  const application = await startWordCount(rig)
  const changelog = await CompactedTopic.open(rig, changelogTopic)
  await counts.overtake()
  await changelog.becomesClean()

  const store = join(rig.folder, 'store')
  const backups: Array<{ id: string, counted: number }> = []
  while (backups.length < backupCount) {
    const counted = counts.total
    const output = await succeed(['backup', 'create', '--store', store, '--broker', rig.brokers, '--json'])
    backups.push({ id: (JSON.parse(output) as Created).id, counted })
    await counts.overtake()
  }
  await stopFeed()
  await application.stop('SIGTERM')
  await rig.client.close()
  await rig.cluster.close()

  const totals: number[] = []
  for (const { id, counted } of backups) {
    const size = { ...rig.size, flags: ['--restore-from', store, '--restore-backup', id] }
    totals.push(await Rig.run(size, async restored => await countOn(restored, counted)))
  }
  return `exact counts of ${totals.join(', ')} words after ${backupCount} restores`
}

/** @param counted  the words that were counted before the backup began */
async function countOn (rig: Rig, counted: number): Promise<number> {
  const lines = await Promise.all(range(partitions).map(async index => await readAll(rig.client, 'lines', index)))
  const words = lines.flat().flatMap(({ value }) => value!.split(' '))
  const counts = new WordCounts(rig, 'word-counts')
  // readAll has written one more word to each partition.
  counts.expect([...words, ...lines.map(() => 'end')])
  await rig.eventually(() => assert.ok(counts.total >= counted, `${counts.total} of ${counted} counts are restored`))
  // The new rig has an empty state folder. The old folder holds counts of lines that the backup lacks.
  await startWordCount(rig)
  await counts.areExact()
  // Counting every word again checks the state that Streams has rebuilt from its changelog.
  for (const partition of range(partitions)) await sendLine(rig, counts, counts.words, partition)
  await counts.areExact()
  return counts.total
}
