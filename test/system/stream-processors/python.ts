/**
 * Quix Streams and Faust count words, lose their state, and recover it from a compacted changelog whose last batch is
 * hidden from clients. Faust waits for a record just below the end offset, so it hangs if such a batch is counted.
 */
import assert from 'node:assert/strict'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { pythonEnvironment } from '../kafka-clients/python/environments.ts'
import { CompactedTopic } from './compacted-topic.ts'
import { Program } from './program.ts'
import type { Rig } from './rig.ts'
import { WordCounts } from './word-counts.ts'

const source = join(import.meta.dirname, 'python')
const words = Array.from({ length: 20 }, (_, index) => `word-${index}`)

interface Processor {
  /** The name of the program and of its consumer group. */
  readonly name: string
  readonly changelogName: string
  /** What it prints when it can take input. Faust can drop or repeat input that arrives while it starts. */
  readonly readyText: string
}

export const quix = async (rig: Rig): Promise<string> =>
  await recovers(rig, { name: 'quix', changelogName: 'changelog__quix--words--default', readyText: 'now processing' })

export const faust = async (rig: Rig): Promise<string> =>
  await recovers(rig, { name: 'faust', changelogName: 'faust-counts-changelog', readyText: 'Worker ready' })

async function recovers (rig: Rig, { name, changelogName, readyText }: Processor): Promise<string> {
  const { client, cluster } = rig
  const python = await pythonEnvironment('ecosystem-python')
  for (const name of ['words', 'word-counts']) await client.admin().createTopic({ name, partitions: 1 })
  const counts = new WordCounts(rig, 'word-counts')
  const state = join(rig.folder, 'state')
  const program = new Program(rig, name, [python, join(source, `with_${name}.py`), rig.brokers, state])
  const changelog = await CompactedTopic.open(rig, changelogName)

  // Both programs process at least once, so their counts are exact only if they stop after a commit.
  const countAndStop = async (): Promise<void> => {
    await program.prints(readyText)
    const batch = words.flatMap((word, index) => Array<string>(index + 1).fill(word))
    counts.expect(batch)
    const sent = await client.producer().sendBatch(batch.map(word => ({ topic: 'words', key: word, value: word })))
    await counts.areExact()
    await rig.eventually(async () => {
      const committed = (await client.admin().getGroupInfo(name))?.offsets.find(({ topic }) => topic === 'words')
      assert.ok(committed !== undefined && committed.offset > sent.at(-1)!.offset, `${name} has not committed`)
    })
    await program.stop('SIGTERM')
    await changelog.becomesClean()
    await changelog.endsInHiddenBatch()
    await rm(state, { recursive: true, force: true })
  }
  await countAndStop()
  program.start()
  await countAndStop()
  // Brokers that have just started must find the last visible batch too.
  await Promise.all(cluster.nodes.map(async ({ index }) => await cluster.kill(index)))
  await cluster.repair()
  program.start()
  await countAndStop()
  return `exact counts of ${counts.total} words after two recoveries, the second after a kill of all brokers`
}
