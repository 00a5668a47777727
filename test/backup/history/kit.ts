/** A stopped broker whose topic `orders` has most of its messages only in the archive. */
import { cpSync, globSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import type { Test } from 'tap'
import { readManifest } from '../../../src/backup/catalog.ts'
import type { PartitionCopy } from '../../../src/backup/manifest.ts'
import { openStore } from '../../../src/storage/objects/open-store.ts'
import { endInName } from '../../../src/protocol/domain/archive.ts'
import type { RingMQ } from '../../../src/index.ts'
import { readTopic } from '../../compat/0.1.0-second/contents.ts'
import { type Running, Site } from '../salvage/kit.ts'
import { until } from '../../support/until.ts'

export const topic = 'orders'
export const tiered = { 'remote.storage.enable': 'true', 'segment.bytes': '65536', 'local.retention.bytes': '100000' }
/** Such a message fills a segment. */
export const large = (word: string) => ({ topic, value: word.padEnd(70_000) })

/** Returns the committed messages as `OFFSET:WORD`. */
export const read = async (sdk: RingMQ, name = topic): Promise<string[]> =>
  (await readTopic(sdk, name, 'read-committed')).map(({ offset, value }) =>
    `${offset}:${/\w*/.exec(String(value))![0]}`
  )
export const wordsOf = (messages: readonly string[]): string[] => messages.map(message => message.split(':')[1]!)
export const outside = (messages: readonly string[], { start, end }: Record<'start' | 'end', number>): string[] =>
  messages.filter(message => Number.parseInt(message) < start || Number.parseInt(message) >= end)

/** Lists the chunks or indexes of an archive in order. */
export const objectsIn = (archive: string, ending: 'log' | 'json' = 'log') =>
  globSync(join(archive, `*/*/0/*.${ending}`)).sort()
    .map(path => ({ path, start: Number.parseInt(basename(path)), end: endInName(basename(path)) }))

export function damage (path: string): void {
  const bytes = readFileSync(path)
  bytes[bytes.length >> 1]! ^= 1
  writeFileSync(path, bytes)
}

export const copyIn = async ({ store }: Site): Promise<PartitionCopy> =>
  (await readManifest(await openStore(store))).partitions.find(copy => copy.topic === topic)!

export const backUp = async (
  { run }: Pick<Running, 'run'>,
  flags = ''
): Promise<{ id: string, uploadedBytes: number }> =>
  JSON.parse((await run(`backup create --json ${flags}`.trim())).stdout)

/** Waits until the uploads have ended, and the log has only its last two large messages. */
export async function archived (sdk: RingMQ): Promise<void> {
  await until(async () => {
    const { localBytes = Infinity, archive } = (await sdk.admin().getTopicStorage(topic))[0] ?? {}
    return localBytes < 170_000 && archive?.backlogBytes === 0
  })
}

/** Returns the messages, and a function that gives a test its own copy of the folders `early` and `data`. */
export async function prepare (t: Test) {
  const origin = await Site.open(t)
  {
    await using early = await origin.start('data')
    await early.sdk.admin().createTopic({ name: topic, config: tiered })
    for (const word of ['a', 'b', 'c']) await early.sdk.producer().send(large(word))
    await archived(early.sdk)
  }
  origin.copy('data', 'early')
  await using running = await origin.start('data')
  const { sdk } = running
  const producer = sdk.producer({ transactionalId: 'shop' })
  await producer.transaction(async tx => {
    for (const word of ['d', 'e']) await tx.send(large(word))
  })
  await archived(sdk)
  // The local log begins within this transaction.
  await producer.transaction(async tx => {
    for (const word of ['f', 'g']) {
      await tx.send(large('aborted'))
      await sdk.producer().send(large(word))
    }
    throw new Error('abort')
  }).catch(() => {})
  await producer.transaction(async tx => await tx.send({ topic, value: 'h' }))
  await archived(sdk)
  await until(async () => (await read(sdk)).length === 8)
  const open = async (t: Test): Promise<Site> => {
    const site = await Site.open(t)
    cpSync(origin.path(), site.path(), { recursive: true, filter: path => !path.endsWith('/lock') })
    return site
  }
  return { all: await read(sdk), open }
}
