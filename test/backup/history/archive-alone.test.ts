/** What a replay, a salvage and a restore take from an archive's objects, after each sequence that leaves odd ones. */
import { setImmediate as nextTurn } from 'node:timers/promises'
import t from 'tap'
import type { AssembledLog, Sources } from '../../../src/backup/assembly/assembler.ts'
import { ArchivedPartition } from '../../../src/backup/archived-partition.ts'
import { HistoryReader, type HistorySources, readAhead } from '../../../src/backup/history-reader.ts'
import { outcomesFrom } from '../../../src/backup/history.ts'
import type { PartitionCopy } from '../../../src/backup/manifest.ts'
import type { Offset, TopicId } from '../../../src/base/ids.ts'
import { type ArchiveIndex, objectName, partitionFolder } from '../../../src/protocol/domain/archive.ts'
import { baseOffsetOf, batchHeaderBytes, stamp } from '../../../src/protocol/record/record-batch.ts'
import { buildBatch, readRecords } from '../../../src/protocol/record/records.ts'
import { markerBatch } from '../../../src/protocol/record/transaction-marker.ts'
import { DamagedLog } from '../../../src/backup/outcomes/damaged-log.ts'
import { OutcomeSearch } from '../../../src/backup/outcomes/outcome-search.ts'
import { RunEndings } from '../../../src/backup/outcomes/run-endings.ts'
import { findExtents } from '../../../src/backup/salvage/archived-extents.ts'
import { asStoredTopic, findArchivedTopic } from '../../../src/backup/salvage/archived-topics.ts'
import { chainExtents, lostExtent } from '../../../src/backup/salvage/extent-chain.ts'
import { metadataEntries } from '../../../src/backup/salvage/stored-states.ts'
import { fitArchivedTopics } from '../../../src/backup/salvage/unnamed-partitions.ts'
import type { Range } from '../../../src/storage/objects/batches.ts'
import { EndMarks } from '../../../src/storage/objects/end-marks.ts'
import { putDocument } from '../../../src/storage/objects/objects.ts'
import { describeChunk } from '../../../src/storage/objects/rebuilt-index.ts'
import { MemoryStore } from '../memory-store.ts'

const [topicId, otherId] = ['a', 'b'].map(digit => digit.repeat(32)) as [TopicId, TopicId]
const producerId = 7
const warn = (): void => {}

/** Each character is a batch. Capitals belong to a transaction, which `+` commits and `-` aborts. */
function batches (start: number, text: string, term = 1): Uint8Array {
  return Buffer.concat([...text].map((value, at) => {
    const batch = '+-'.includes(value)
      ? markerBatch({ producerId, epoch: 0, number: 0, isCommit: value === '+', coordinatorTerm: 0 }, 1)
      : buildBatch({ records: [{ value }], timestamp: 1, .../[A-Z]/.test(value) && { attributes: 0x10, producerId } })
    stamp(batch, 0, start + at, term)
    return batch
  }))
}

class Archive {
  now = 1000
  place = { cluster: 'c', topicId, generation: 1 }
  readonly store = new MemoryStore(() => this.now)

  readonly warnings: string[] = []
  readonly warn = (text: string): void => {
    this.warnings.push(text)
  }

  /** Those of a salvage that has nothing else. */
  get sources (): Sources {
    return { choices: [], archive: { store: this.store, url: this.store.url }, warn: this.warn } as unknown as Sources
  }

  get folder (): string {
    return `${this.place.cluster}/${partitionFolder(this.place.topicId, this.place.generation, 0)}`
  }

  get partition (): ArchivedPartition {
    return new ArchivedPartition(this.store, 'c', { topic: 'orders', topicId, partition: 0 }, 1)
  }

  async upload (
    offset: number,
    text: string,
    { extended, term, hasIndex = true }: { extended?: ArchiveIndex, term?: number, hasIndex?: boolean } = {}
  ) {
    const [start, end] = [extended?.row.start ?? offset, offset + text.length] as [Offset, Offset]
    const [newestMs, bytes] = [++this.now, batches(offset, text, term)]
    const chunk = describeChunk(objectName(offset, end, `${newestMs}`, 'log'), bytes)
    const index = objectName(start, end, `${newestMs}`, 'json')
    const extent = { start, end, bytes: bytes.length, maxTimestamp: 1, newestMs, begunMs: newestMs, index }
    const content = { row: extent, chunks: [...extended?.chunks ?? [], chunk] }
    await this.store.put(this.folder + chunk.name, [bytes])
    if (hasIndex) await putDocument(this.store, this.folder + index, content)
    return content
  }

  /** Uploads each word as an extent. One that ends with `?` has lost its index. */
  async fill (start: number, words: string): Promise<this> {
    for (const word of words.split(' ')) {
      start = (await this.upload(start, word.replace('?', ''), { hasIndex: !word.endsWith('?') })).row.end
    }
    return this
  }

  async note (part: string, note: object): Promise<void> {
    const { cluster, topicId, generation } = this.place
    await putDocument(this.store, `${cluster}/notes/${topicId}-${generation}/${part}/000000000001-a.note`, note)
  }

  async delete (part: string, end: number): Promise<void> {
    await this.note(part, { deletions: [{ reason: part === 'all' ? 'topic' : 'request', end, atMs: ++this.now }] })
  }

  async read ({ skipsDeleted = false, ...more }: { skipsDeleted?: boolean } & Partial<HistorySources> = {}) {
    const { store } = this
    const found = await findArchivedTopic(store, '', topicId, warn)
    const { topic, losses } = await asStoredTopic(store, found, skipsDeleted, this.warn)
    let text = ''
    async function* archives () {
      yield store
    }
    for (const copy of topic.copies) {
      const reader = new HistoryReader({ store, clusterId: 'c', archives, ...more }, copy)
      const lost: Range[] = []
      for await (const [part, { start, end }] of reader.read()) {
        if (part.batches === undefined) lost.push(part)
        for (const batch of part.batches === undefined ? [] : outcomesFrom(part, start).kept) {
          const [record] = readRecords(batch.subarray(batchHeaderBytes), 1)
          if (baseOffsetOf(batch, 0) < end) text += Buffer.from(record!.value!).toString()
        }
      }
      losses.push(...reader.lossesOf(lost))
    }
    return { text, losses: losses.map(({ text }) => text) }
  }
}

for (
  const [title, uploads, text, losses] of [
    ['a deposed leader leaves a longer upload', [[0, 'abc'], [0, 'ab cd ef']], 'abcdef', []],
    ['a deposed leader finishes its upload late', [[0, 'ab cd ef'], [2, 'c']], 'abcdef', []],
    ['all indexes are lost, and transactions cross the chunks', [[0, 'aX? b? -C? +d?']], 'abCd', []],
    ['an index is lost, and the next one knows the outcome', [[0, 'aB? C']], 'aBC', []],
    ['an upload is interrupted within a transaction', [[0, 'a Xb?']], 'ab', [/1 to 2 .* counts as aborted/]],
    ['an index is lost along with the chunk of an abort', [[0, 'aX?'], [3, 'B+']], 'aB', [/2 to 2/, /as aborted/]],
    ['a rollback undoes more than is written afterwards', [[0, 'ab ww xx yy'], [2, 'cd ef']], 'abcdef', [/2 to 7/]],
    ['a rollback undoes less', [[0, 'ab xxx'], [2, 'cd ef gh']], 'abcdefgh', [/2 to 4 .* another history/]],
    ['a copy is put back twice', [[0, 'ab xx xx xx'], [2, 'yy yy'], [2, 'c']], 'abc', [/2 to 7/]]
  ] satisfies Array<[string, Array<[number, string]>, string, RegExp[]]>
) {
  t.test(title, async t => {
    const archive = new Archive()
    for (const [start, words] of uploads) await archive.fill(start, words)
    const found = await archive.read()
    t.equal(found.text, text)
    t.match(found.losses, losses)
  })
}

t.test('an extent is extended, and a rollback undoes the extension', async t => {
  const archive = new Archive()
  await archive.upload(2, 'xyz', { extended: await archive.upload(0, 'ab') })
  t.same(await archive.read(), { text: 'abxyz', losses: [] })
  await archive.fill(2, 'c')
  t.equal((await archive.read()).text, 'abc')
})

t.test('a copy of the store makes the undone uploads look newer', async t => {
  const archive = await new Archive().fill(0, 'ab xx yy')
  for (const object of archive.store.objects.values()) object.modifiedMs *= 2
  await archive.fill(2, 'cd')
  t.equal((await archive.read()).text, 'ab')
})

t.test("a copied cluster uploads beyond a survivor's extents", async t => {
  const archive = new Archive()
  const held = await archive.upload(0, 'ab')
  await archive.fill(0, 'ax yy')
  t.same((await chainExtents(archive.partition, 0, [{ held, source: 'chosen log' }])).rows, [held])
})

for (
  const [title, local, term, end] of [
    ['a survivor lags behind the archive', 'c', 1, 6],
    ['a survivor ends with a batch that a later leader has replaced', 'cx', 2, 6],
    ['a survivor was put back, and has not uploaded since', 'cx', 1, 2]
  ] as const
) {
  t.test(title, async t => {
    const archive = await new Archive().fill(0, 'ab')
    await archive.upload(2, 'cd', { term })
    await archive.upload(4, 'ef', { term })
    const chunk = { start: 2, end: 2 + local.length, read: async () => batches(2, local) }
    const { rows: extents } = await chainExtents(archive.partition, 0, [], {
      ...chunk,
      doubtedTerm: 1,
      chunks: async () => [chunk]
    })
    t.equal(extents.at(-1)!.row.end, end)
  })
}

t.test('the chosen survivor has lost its extents, and two other logs agree on them', async t => {
  const archive = new Archive()
  const known = { held: await archive.upload(0, 'ab'), source: 'other log' } as const
  const { partition } = archive
  partition.read = () => Promise.reject(new Error('no chunk needs a download'))
  t.same((await chainExtents(partition, 0, [known, known])).rows, [known.held])
})

t.test('the first store has an interrupted copy of the second', async t => {
  const [partial, whole] = [await new Archive().fill(0, 'ab'), new Archive()]
  await whole.upload(2, 'cd', { extended: await whole.upload(0, 'ab') })
  async function* archives () {
    yield* [partial.store, whole.store]
  }
  t.same(await whole.read({ archives }), { text: 'abcd', losses: [] })
})

t.test('deleted messages lie in their grace', async t => {
  const archive = await new Archive().fill(0, 'ab cd ef')
  await archive.delete('0', 3)
  t.equal((await archive.read()).text, 'abcdef', 'a replay asks for them')
  t.equal((await archive.read({ skipsDeleted: true })).text, 'def')
  t.match((await archive.read({ deletedSinceMs: 0 })).losses, [/0 to 1 have been deleted/], 'a restore does not')
  await archive.delete('all', Number.MAX_SAFE_INTEGER)
  t.equal((await archive.read({ deletedSinceMs: 0 })).text, '')
  await archive.fill(6, 'g')
  t.equal((await archive.read({ skipsDeleted: true })).text, 'defg', "a rollback has undone the topic's deletion")
})

t.test('the oldest upload is gone, and then the newest of a deleted topic', async t => {
  const archive = await new Archive().fill(2, 'cd')
  const warnings = async (skipsDeleted: boolean): Promise<string[]> => {
    await archive.read({ skipsDeleted })
    return archive.warnings.splice(0)
  }
  t.match(await warnings(true), [/offsets 0 to 1 of partition 0;/])
  await archive.delete('0', 2)
  t.same(await warnings(true), [], 'deleted offsets were not asked for')
  await archive.delete('all', Number.MAX_SAFE_INTEGER)
  await new EndMarks(archive.store, 'c/', []).add(partitionFolder(topicId, 1, 0), 'last', 7)
  t.match(await warnings(false), [/offsets 0 to 1 of partition 0, 4 to 6 of partition 0;/])
})

t.test('a replay without a backup misses a chunk', async t => {
  const archive = new Archive()
  const { chunks } = await archive.upload(2, 'cd', { extended: await archive.upload(0, 'ab') })
  archive.store.objects.delete(archive.folder + chunks[1]!.name)
  t.match((await archive.read({ lacksBackup: true })).losses, [/2 to 3 are missing or damaged/])
})

t.test('a salvage and a replay say that they leave out deleted messages', async t => {
  const archive = await new Archive().fill(0, 'ab cd ef')
  await archive.delete('0', 3)
  const log = { topic: 'orders', topicId, partition: 0 } as AssembledLog
  t.equal((await findExtents(archive.sources, 'c', log, 1, undefined)).history?.start, 3)
  t.match(archive.warnings, [/deleted messages of orders partition 0 are left out/])
  const found = await findArchivedTopic(archive.store, '', topicId, warn)
  t.equal((await asStoredTopic(archive.store, found, true, warn)).hasDeleted, true)
})

t.test('a salvage finds two topics of one name', async t => {
  const archive = new Archive()
  for (const id of [topicId, otherId]) {
    archive.place.topicId = id
    await (await archive.fill(0, 'a')).note('topic', { topic: 'orders', partitions: 1, config: {} })
  }
  const log = { winner: { chosen: { source: { kind: 'backup', name: 'old', createdMs: 0 } } } } as AssembledLog
  await fitArchivedTopics(metadataEntries(undefined).machine.state, log, archive.sources, 'c')
  t.match(archive.warnings, [new RegExp(`replay c/${topicId} from the archive`)])
})

t.test('a transaction is open in the backup, and ends in the archive', async t => {
  const archive = new Archive()
  const lossesWith = (extent: ArchiveIndex, hasPendingMessages: boolean) => {
    const copy = { visibleStart: 3, history: { start: 0, rows: [extent] } } as unknown as PartitionCopy
    const log = new DamagedLog({ store: archive.store, copy, losses: [], distrustsGaps: false, endsTogether: false })
    const search = new OutcomeSearch({ producerId, epoch: 0 }, 1)
    const run = { search, start: 0, end: 2, followsLoss: false, mayLackStart: false, hasPendingMessages, nextHole: 0 }
    return new RunEndings(log, [], String).decide([run]).losses
  }
  const extent = await archive.upload(0, 'AB+')
  t.same(lossesWith(extent, false), [])
  t.match(lossesWith(extent, true), [{ kind: 'transaction' }], 'its delayed messages are aborted')
  t.match(lossesWith(lostExtent(0, 3), false), [{ kind: 'transaction' }], 'a lost extent knows no outcome')
})

t.test('tiering is turned off and on again', async t => {
  const archive = await new Archive().fill(0, 'ab cd')
  await archive.delete('all', Number.MAX_SAFE_INTEGER)
  archive.place.generation = 3
  await archive.fill(3, 'de f')
  t.same(await archive.read(), { text: 'abcdef', losses: [] })
  t.same(await archive.read({ skipsDeleted: true }), { text: 'def', losses: [] })
})

t.test('a name is unknown, then taken again, and then restored into another cluster', async t => {
  const archive = await new Archive().fill(0, 'a')
  const find = (id?: string) => findArchivedTopic(archive.store, 'orders', id, warn, 'd')
  await t.rejects(find(), { problem: 'notFound', message: `c/${topicId} (name unknown)` })
  const described = { topic: 'orders', partitions: 3, config: {} }
  await archive.note('topic', described)
  await archive.delete('all', Number.MAX_SAFE_INTEGER)
  t.equal((await find()).partitions, described.partitions)
  for (const cluster of ['c', 'd']) {
    archive.place = { cluster, topicId: otherId, generation: 1 }
    await (await archive.fill(0, 'b')).note('topic', described)
  }
  await t.rejects(find(), { problem: 'usage', message: `c/${topicId} orders (deleted)` })
  await t.rejects(find(otherId), { problem: 'usage', message: 'several topics' })
  await t.rejects(find(otherId), { message: /d\/b+ orders[^/]* UTC \(this cluster\)/ })
  t.equal((await find(`d/${otherId}`)).clusterId, 'd')
})

t.test('the downloads of small extents overlap, within their bound', async t => {
  const archive = await new Archive().fill(0, Array(4 * readAhead.chunksMax).fill('a').join(' '))
  const get = archive.store.get.bind(archive.store)
  let [running, most] = [0, 0]
  archive.store.get = async name => {
    if (!name.endsWith('.log')) return await get(name)
    most = Math.max(most, ++running)
    await nextTurn()
    running--
    return await get(name)
  }
  await archive.read()
  t.equal(most, readAhead.chunksMax)
})
