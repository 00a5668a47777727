// own process: it reports its peak memory
/**
 * A week of backups every minute, of 1,000 partitions that get 512 KiB a minute. Only the planning of merges runs for
 * the whole week. The last two backups are real, with their documents and pruning, but the store discards their data.
 */
import t from 'tap'
import { readManifest, writeManifest } from '../../../src/backup/catalog.ts'
import { planMerges } from '../../../src/backup/copy/merges.ts'
import type { Manifest } from '../../../src/backup/manifest.ts'
import { chunkName, dataFolder, manifestName, newBackupId, removedFolder } from '../../../src/backup/names.ts'
import type { LogRead, LogStatus } from '../../../src/backup/source.ts'
import type { Offset, Term, TopicId } from '../../../src/base/ids.ts'
import { stamp } from '../../../src/protocol/record/record-batch.ts'
import { ValueBatch } from '../../../src/protocol/record/value-batch.ts'
import { putDocument, sha256Of, sizeOf } from '../../../src/storage/objects/objects.ts'
import type { Store } from '../../../src/storage/objects/store.ts'
import { FakeLog, World } from './kit.ts'

const [partitionCount, dayMinutes, weekMinutes, minuteMs, MiB] = [1000, 1440, 10_080, 60_000, 1024 ** 2]
const builder = new ValueBatch()
builder.add(Buffer.alloc(MiB / 2))
const template = builder.finish().slice()

/** The minute is the offset. */
function batchOf (minute: number): Uint8Array {
  const batch = Buffer.from(template)
  stamp(batch, 0, minute, 1)
  return batch
}

let minute = 0

class SteadyLog extends FakeLog {
  override get end (): Offset {
    return minute as Offset
  }

  override async status (): Promise<LogStatus> {
    return { firstOffset: 0 as Offset, end: this.end, bytes: minute * template.length, cleanEnd: 0, purgeEnd: 0 }
  }

  override async termAt (): Promise<Term> {
    return 1 as Term
  }

  override async read (offset: number): Promise<LogRead> {
    return { ...await this.status(), batches: batchOf(offset), previousTerm: 1 as Term }
  }
}

t.test('the list stays short, and the last backups succeed', async t => {
  const world = new World()
  const clusterId = world.clusterId = 'c'.repeat(32)
  const topicIds = Array.from({ length: partitionCount }, (_, index) => String(index).padStart(32, '0') as TopicId)
  world.logs.clear()
  for (const topicId of topicIds) world.logs.set(topicId, new FakeLog())
  const first = (await world.backUp()).manifest

  const chunkOf = (start: number, end: number) => ({ start, end, bytes: (end - start) * template.length })
  const logs = first.partitions.map(copy => ({ copy, chunks: [] as Array<ReturnType<typeof chunkOf>> }))
  const data = new Map<string, number>()
  const store = (copy: Manifest['partitions'][number], { start, end, bytes }: ReturnType<typeof chunkOf>): string => {
    const name = Buffer.from(chunkName(clusterId, copy, start, end, world.io.random)).toString()
    data.set(name, bytes)
    return name
  }
  let [surplusMax, mergedBytes, runBytesMax] = [0, 0, 0]
  for (; minute < weekMinutes - 2; minute++, world.nowMs += minuteMs) {
    const [names, mergedBefore] = [[] as string[], mergedBytes]
    for (const { log: { copy, chunks }, groups } of planMerges(logs)) {
      for (const group of groups) {
        chunks.splice(chunks.indexOf(group[0]!), group.length, chunkOf(group[0]!.start, group.at(-1)!.end))
        mergedBytes += sizeOf(group)
        if (minute >= weekMinutes - dayMinutes) names.push(...group.map(chunk => store(copy, chunk)))
      }
    }
    // The chunks that the last day has replaced are still in the store, and in the lists of removed backups.
    const list = `${removedFolder(clusterId)}${newBackupId(world.nowMs, world.io.random)}.json`
    if (minute >= weekMinutes - dayMinutes) await putDocument(world.store, list, { names })
    for (const { chunks } of logs) {
      chunks.push(chunkOf(minute, minute + 1))
      surplusMax = Math.max(surplusMax, chunks.length - (minute + 1) * template.length / (8 * MiB))
    }
    runBytesMax = Math.max(runBytesMax, mergedBytes - mergedBefore)
  }
  const uploads = 1 + mergedBytes / (partitionCount * minute * template.length)
  t.ok(surplusMax <= 64, `a partition had at most ${Math.ceil(surplusMax)} more chunks than one for each 8 MiB`)
  t.ok(uploads <= 2, `each byte was uploaded ${uploads.toFixed(3)} times`)
  t.ok(runBytesMax < 4096 * MiB, `a run merged at most ${Math.round(runBytesMax / MiB)} MiB`)

  // Only the chunks of single minutes can still be merged, so only they need their real hash.
  const hashes = new Map<number, string>()
  for (let start = minute - 64; start < minute; start++) hashes.set(start, sha256Of([batchOf(start)]))
  const partitions = logs.map(({ copy, chunks }) => ({
    ...copy,
    end: minute,
    chunks: chunks.map(chunk => ({
      name: store(copy, chunk),
      ...chunk,
      sha256: hashes.get(chunk.start) ?? first.metadata.sha256
    }))
  }))
  world.store.objects.delete(manifestName(clusterId, first.id))
  await writeManifest(world.store, { ...first, partitions: partitions.splice(0) } as unknown as Manifest)

  let listings = 0
  const discarding: Store = {
    url: world.store.url,
    get: async name => await world.store.get(name),
    put: async (name, parts) => {
      if (/\/\d+-\d+-\w{16}$/.test(name)) data.set(name, parts.reduce((sum, part) => sum + part.length, 0))
      else await world.store.put(name, parts)
    },
    async *list (folder) {
      yield* world.store.list(folder)
      if (folder !== dataFolder(clusterId)) return
      listings++
      for (const [name, bytes] of data) yield { name, bytes, modifiedMs: world.nowMs }
    },
    remove: async name => await world.store.remove(name),
    close: () => {}
  }
  for (const topicId of topicIds) world.logs.set(topicId, new SteadyLog())
  while (minute < weekMinutes) {
    minute++
    const startUsage = process.cpuUsage()
    const { uploadedBytes } = await world.backUp({ store: discarding, keep: 1 })
    const { user, system } = process.cpuUsage(startUsage)
    t.ok(uploadedBytes < 4096 * MiB, `${Math.round(uploadedBytes / MiB)} MiB in ${(user + system) / 1e6} s of CPU time`)
  }
  t.equal(listings, 2, `each run lists the ${data.size} objects once`)
  const last = await readManifest(discarding, undefined)
  const chunks = last.partitions.flatMap(({ chunks }) => chunks)
  const countMax = Math.floor(sizeOf(chunks) / (8 * MiB)) + 64 * partitionCount
  t.equal(sizeOf(chunks), partitionCount * weekMinutes * template.length)
  t.ok(chunks.length <= countMax, `${chunks.length} chunks, of at most ${countMax}`)
  const { bytes } = world.store.objects.get(manifestName(clusterId, last.id))!
  t.comment(
    `the manifest has ${bytes.length} bytes; with the store, the process took ${process.resourceUsage().maxRSS} KiB`
  )
})
