/** A scripted Kafka and a store, with the command that imports the one into the other. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import type { Test } from 'tap'
import { batchesOf, checkChunk, trimBatches } from '../../../src/storage/objects/batches.ts'
import { listBackups, readManifest } from '../../../src/backup/catalog.ts'
import { copyTuning } from '../../../src/backup/copy/tuning.ts'
import { kafkaWaits } from '../../../src/backup/kafka/kafka-io.ts'
import type { PartitionCopy } from '../../../src/backup/manifest.ts'
import { getObject } from '../../../src/storage/objects/objects.ts'
import { openStore } from '../../../src/storage/objects/open-store.ts'
import { startBroker } from '../../../src/index.ts'
import { isGap } from '../../../src/protocol/record/gap-batch.ts'
import { baseOffsetOf, batchHeaderBytes, isControl, recordCountOf } from '../../../src/protocol/record/record-batch.ts'
import { readRecords } from '../../../src/protocol/record/records.ts'
import { runHere } from '../../cli/in-process.ts'
import { override } from '../../support/override.ts'
import { ScriptedKafka } from './scripted-kafka.ts'

/** Makes a message so large that it needs a fetch and a chunk of its own. The dots do not show in `stored`. */
export const large = (word: string): string => word.padEnd(70_000, '.')

export async function openSite (t: Test) {
  override(t, kafkaWaits, { retryMs: 1 })
  override(t, copyTuning, { chunkBytes: 1000, readBytes: 1000 })
  const [kafka, folder] = [await ScriptedKafka.start(t), t.testdir()]
  const url = join(folder, 'store')
  const store = await openStore(url, { create: true })
  const command = ['backup', 'create', '--from-kafka', '--store', url, '--broker', `127.0.0.1:${kafka.port}`]
  const ids = async (): Promise<string[]> => (await listBackups(store)).map(({ id }) => id)

  async function run (...flags: string[]): Promise<{ id: string, uploadedBytes: number, stderr: string }> {
    const { code, stdout, stderr } = await runHere(t, [...command, '--json', ...flags])
    assert.equal(code, 0, stderr)
    return { ...JSON.parse(stdout), stderr }
  }

  async function refuses (cause: RegExp, ...flags: string[]): Promise<void> {
    const before = await ids()
    const { code, stderr } = await runHere(t, [...command, ...flags])
    t.match(stderr, cause)
    t.same([code > 0, await ids()], [true, before], 'it fails and leaves no backup')
  }

  const copyOf = async (topic: string, partition = 0): Promise<PartitionCopy> =>
    (await readManifest(store)).partitions.find(copy => copy.topic === topic && copy.partition === partition)!

  /** Returns the batches that a restore of the newest backup would write. */
  async function batches (topic: string, partition = 0): Promise<Uint8Array[]> {
    const { chunks, firstOffset: start, end } = await copyOf(topic, partition)
    const parts = await Promise.all(chunks.map(async chunk => await getObject(store, chunk)))
    if (start < end) checkChunk(Buffer.concat(parts), { ...chunks[0]!, end })
    return [...batchesOf(trimBatches(Buffer.concat(parts), { start, end }, topic))]
  }

  /** Describes those batches, as in `0:a,b 2:gap 7:marker`. */
  const stored = async (topic: string, partition = 0): Promise<string> =>
    (await batches(topic, partition)).map(batch => `${baseOffsetOf(batch, 0)}:${contentOf(batch)}`).join(' ')

  /** @param isFinished  starts the restored broker again, as its operator does to let messages expire */
  async function restore (restoreBackup: string, isFinished = false) {
    const dataDir = join(folder, restoreBackup)
    const broker = await startBroker({
      port: 0,
      threads: 1,
      loggingLevel: 'error',
      archiveGraceMs: 0,
      dataDir,
      ...isFinished ? {} : { restoreFrom: url, restoreBackup }
    })
    t.teardown(async () => await broker.close())
    return broker
  }

  return { kafka, store, url, command, ids, run, refuses, copyOf, batches, stored, restore }
}

function contentOf (batch: Uint8Array): string {
  if (isControl(batch, 0)) return isGap(batch, 0) ? 'gap' : 'marker'
  const records = readRecords(batch.subarray(batchHeaderBytes), recordCountOf(batch, 0))
  return Array.from(records, ({ value }) => Buffer.from(value ?? []).toString().replace(/\.+$/, '')).join()
}
