/** Bursts of writes to many partitions of one broker, which make its journal grow. */
import { globSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import type { Test } from 'tap'
import { recordsOf, saltOf, dirtyMarkersOf } from '../../../src/storage/log/journal/journal-format.ts'
import { apis } from '../../../src/protocol/apis.ts'
import type { RawClient } from '../../support/raw-client.ts'
import { batchOf, createTopic, fetchFrom, partitionsOf, readAll } from '../../broker/requests.ts'
import { until } from '../../support/until.ts'

export const mib = 2 ** 20
const partitions = [...Array(20).keys()]

export const valueOf = (partition: number, index: number, bytes: number): string =>
  `${partition} ${String(index).padEnd(bytes, 'x')}`

export const journalsIn = (dataDir: string): string[] => globSync(join(dataDir, 'meta/journal-*'))

/** Whether a file has grown beyond the piece that replay reads at once. */
export const hasGrown = (dataDir: string): boolean => journalsIn(dataDir).some(path => statSync(path).size > 20 * mib)

async function untilOpen (client: RawClient, topic: string): Promise<void> {
  await until(async () =>
    partitionsOf(await fetchFrom(client, partitions.map(partition => ({ topic, partition, bytes: 1 }))))
      .values().every(({ errorCode }) => errorCode === 0))
}

/**
 * Creates a topic, and writes to it until its logs use the journal. Up to `burstsMax` bursts then make that grow.
 * @param lastSizes  the sizes of further writes, which follow the bursts
 * @returns the size of each write
 */
export async function writeBursts (
  client: RawClient, dataDir: string, topic: string, burstsMax: number, lastSizes: readonly number[] = []
): Promise<number[]> {
  const sizes: number[] = []
  const write = async (bytes: number): Promise<void> => {
    const batches = partitions.map(index => ({ index, records: batchOf([valueOf(index, sizes.length, bytes)]) }))
    sizes.push(bytes)
    await client.call(apis.produce, 9, { acks: -1, timeoutMs: 60_000, topics: [{ name: topic, partitions: batches }] })
  }
  await createTopic(client, topic, partitions.length)
  await untilOpen(client, topic)
  await until(async () => {
    await write(10)
    return globSync(join(dataDir, 'topics/*/*.ticket')).length === partitions.length
  }, 'all logs use the journal')
  for (let i = 0; i < 3; i++) await write(50_000)
  for (let i = 0; i < burstsMax && !hasGrown(dataDir); i++) await write(150_000)
  for (const bytes of lastSizes) await write(bytes)
  return sizes
}

export async function checkBursts (t: Test, client: RawClient, topic: string, sizes: readonly number[]): Promise<void> {
  await untilOpen(client, topic)
  for (const partition of partitions) {
    const read = (await readAll(client, topic, partition)).map(({ value }) => value)
    const written = sizes.map((bytes, index) => valueOf(partition, index, bytes))
    t.ok(read.join() === written.join(), `${topic}/${partition} is whole`)
  }
}

/**
 * A kill leaves unsynced writes in the page cache, so this erases from the segments all that the journal holds.
 * @returns the bytes of the largest record's groups
 */
export function eraseJournaled (dataDir: string): number {
  const records = journalsIn(dataDir).flatMap(path => {
    const [, id, index] = basename(path).split('-')
    return [...recordsOf(readFileSync(path), saltOf(id!), Number(index))].map(({ groups }) => groups)
  })
  for (const marker of globSync(join(dataDir, 'topics/*/*.ticket'))) {
    const { number } = dirtyMarkersOf([basename(marker)])[0]!
    const path = marker.replace(/-\w+-\d+\.ticket$/, '.log')
    const segment = readFileSync(path)
    for (const { markerNumber, position, bytes } of records.flat()) {
      if (markerNumber === number) segment.fill(0, position, position + bytes)
    }
    writeFileSync(path, segment)
  }
  return Math.max(...records.map(groups => groups.reduce((sum, { bytes }) => sum + bytes, 0)))
}
