/**
 * The guide's word count in Kafka Streams, with exactly_once_v2, while brokers and the application are killed. Every
 * line has a word that only a few lines share, so most counts rest in old segments of the changelog. At the end the
 * application loses its state once more and counts every word again, which checks each restored count. It must
 * then come to rest.
 */
import assert from 'node:assert/strict'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { CompactedTopic } from './compacted-topic.ts'
import { javaLogin, startJava } from './java.ts'
import { compileProgram, wordCountSource } from './libraries.ts'
import { endOffsets, hasNoLag } from './offsets.ts'
import type { Program } from './program.ts'
import type { Rig } from './rig.ts'
import { wordCountRights } from './rights.ts'
import { feed } from './traffic.ts'
import { WordCounts } from './word-counts.ts'

export const partitions = 3
const commonWords = 50
const linesPerRareWord = 5
/** The feed pauses at this many uncounted words. On a slow machine, more might not fit into a transaction's time. */
const backlogMax = 500
/** The state folder is wiped at the first restart, and then at every third. */
const restartsPerWipe = 3
/** The application must survive the timeout of its transaction, which is 10 s. */
const frozenMs = 15_000
const commitMs = 500
/** The application is at rest if it writes nothing during this many commit intervals. */
const restingCommits = 6
const repartitionTopic = 'word-count-words-repartition'
export const changelogTopic = 'word-count-counts-changelog'

const stateFolder = ({ folder }: Rig): string => join(folder, 'state')

export async function createTopics (rig: Rig): Promise<void> {
  await rig.client.admin().createTopic({ name: 'lines', partitions })
  await rig.client.admin().createTopic({ name: 'word-counts', partitions, config: { 'cleanup.policy': 'compact' } })
  await CompactedTopic.open(rig, 'word-counts')
}

export async function sendLine (rig: Rig, counts: WordCounts, words: string[], partition: number): Promise<void> {
  counts.expect(words)
  await rig.client.producer().send({ topic: 'lines', partition, value: words.join(' ') })
}

/** @returns a function that ends the feed */
export function feedLines (rig: Rig, counts: WordCounts): () => Promise<void> {
  return feed(rig, async line => {
    if (counts.backlog >= backlogMax) return
    const common = Array.from({ length: 9 }, () => `common-${rig.below(commonWords)}`)
    await sendLine(rig, counts, [...common, `rare-${Math.floor(line / linesPerRareWord)}`], line % partitions)
  })
}

export async function startWordCount (rig: Rig): Promise<Program> {
  return await startJava(rig, {
    name: 'word-count',
    main: 'WordCount',
    classes: await compileProgram(wordCountSource, 'ecosystem'),
    example: 'word-count.properties',
    overrides: {
      'bootstrap.servers': rig.brokers,
      ...await javaLogin(rig, 'word-count', wordCountRights),
      'state.dir': stateFolder(rig),
      // A static member takes over from its killed predecessor without waiting for the session to expire.
      'group.instance.id': 'only',
      'commit.interval.ms': commitMs,
      'repartition.purge.interval.ms': commitMs,
      // Without a cache, every word is written to the changelog and to the output.
      'statestore.cache.max.bytes': 0
    }
  })
}

export async function streams (rig: Rig): Promise<string> {
  const { kills } = rig.size
  await createTopics(rig)
  const counts = new WordCounts(rig, 'word-counts')
  const stopFeed = feedLines(rig, counts)
  const application = await startWordCount(rig)
  const changelog = await CompactedTopic.open(rig, changelogTopic)
  let restarts = 0
  let wipes = 0
  const restart = async (wipe = restarts++ % restartsPerWipe === 0): Promise<void> => {
    await application.stop('SIGKILL')
    if (wipe) {
      await rm(stateFolder(rig), { recursive: true })
      wipes++
    }
    application.start()
  }

  const purgePoints = new Set<number>()
  const progress = async (): Promise<void> => {
    await counts.overtake()
    purgePoints.add(await changelog.purgeProgress())
  }
  await progress()
  await application.freeze(frozenMs)
  await progress()
  await rig.killInTurn({ restart, progress })
  const purges = purgePoints.size - 1
  assert.ok(purges >= Math.floor(kills / 4), `markers were purged only ${purges} times during ${kills} kills`)

  await changelog.becomesClean()
  await stopFeed()
  await counts.areExact()
  await restart(true)
  for (let partition = 0; partition < partitions; partition++) await sendLine(rig, counts, counts.words, partition)
  await counts.areExact()
  await comesToRest(rig)
  return `exact counts of ${counts.total} words, ${counts.words.length} distinct, after a freeze, ${kills} kills and ` +
    `${wipes} wipes; purging was seen ${purges} times between kills, every replica ended clean, and the lag rested at 0`
}

/** Streams deletes what it has read from its repartition topic. If that moved the end offset, it would never finish. */
async function comesToRest (rig: Rig): Promise<void> {
  const inputs = ['lines', repartitionTopic]
  const topics = [...inputs, changelogTopic, 'word-counts']
  await rig.eventually(async () => {
    const ends = await endOffsets(rig, topics)
    await hasNoLag(rig, 'word-count', inputs)
    await sleep(restingCommits * commitMs)
    assert.deepEqual(await endOffsets(rig, topics), ends)
  })
  const { partitions } = await rig.client.admin().getTopicInfo(repartitionTopic)
  assert.ok(partitions.every(({ start }) => start > 0), 'Streams has not purged its repartition topic')
}
