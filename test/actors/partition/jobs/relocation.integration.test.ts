/** How jobs whose texts are far longer than their bodies are copied out of old segments. */
import t, { type Test } from 'tap'
import { retentionTiming } from '../../../../src/actors/partition/maintenance.ts'
import { replayLimits } from '../../../../src/actors/partition/pending/log-replay.ts'
import { brinkPauseMs } from '../../../../src/runtime/memory-budget.ts'
import { EntryWriter } from '../../../../src/storage/pending/entries.ts'
import { MemoryKit } from '../../../runtime/memory-kit.ts'
import { override } from '../../../support/override.ts'
import { finishRequest, jobOf, open } from './kit.ts'

const mib = 2 ** 20
const [rounds, jobsPerRound] = [30, 100]
const ownTrace = (serial: number): string => String(serial).padEnd(1000, 'x')

override(t, retentionTiming, { checkMs: 1000 })
override(t, replayLimits, { unsavedBytesMax: 0 })

/** Leaves 3 MB of waiting jobs in old segments, between deleted jobs of `deadBytes` in each round. */
async function scene (t: Test, deadBytes: number, traceOf = ownTrace) {
  const kit = new MemoryKit()
  const config = { segmentBytesMax: 200_000, retentionBytes: 0 }
  const jobs = await open(t, {}, { config, partition: { budget: kit.memory } })
  const copies: Array<{ bytes: number, atMs: number }> = []
  const { frame, relocated } = EntryWriter.prototype
  const copying = new Set<EntryWriter>()
  t.capture(EntryWriter.prototype, 'relocated', function (this: EntryWriter, ...values: Parameters<typeof relocated>) {
    copying.add(this)
    return relocated.apply(this, values)
  })
  t.capture(EntryWriter.prototype, 'frame', function (this: EntryWriter, ...values: Parameters<typeof frame>) {
    if (copying.delete(this)) copies.push({ bytes: this.size, atMs: jobs.cluster.scheduler.clock.monotonicMs() })
    return frame.apply(this, values)
  })
  const ids: number[] = []
  const dead: number[] = []
  for (let round = 0; round < rounds; round++) {
    const batch = Array.from({ length: jobsPerRound }, (_, i) => jobOf('1', { trace: traceOf(ids.length + i) }))
    ids.push(...(await jobs.call({ kind: 'put-jobs', jobs: batch })).ids)
    for (let bytes = 0; bytes < deadBytes; bytes += 50_000) dead.push(await jobs.put('x'.repeat(50_000)))
  }
  for (const id of dead) await jobs.call(finishRequest({ id }))
  return { kit, jobs, ids, copies }
}

const traces = { 'its own trace': ownTrace, 'the same trace': () => ownTrace(0) }
for (const [name, traceOf] of Object.entries(traces)) {
  t.test(`segments that hold only waiting jobs, each with ${name}, are not copied`, async t => {
    const { jobs, copies } = await scene(t, 0, traceOf)
    await jobs.cluster.run(10_000)
    await jobs.restart()
    await jobs.cluster.run(10_000)
    const { segments, logStartOffset } = jobs.leader.log
    t.ok(segments.filter(({ base }) => base < logStartOffset).length > 10, 'old segments are kept')
    t.same(copies, [])
  })
}

t.test('long texts in newer segments do not keep an old one with many short jobs', async t => {
  const jobs = await open(t, {}, { config: { segmentBytesMax: 200_000, retentionBytes: 0 } })
  const putMany = async (trace: string) =>
    await jobs.call({ kind: 'put-jobs', jobs: Array.from({ length: jobsPerRound }, () => jobOf('1', { trace })) })
  const dead: number[] = []
  for (let round = 0; round < rounds; round++) {
    await putMany('')
    dead.push(await jobs.put('x'.repeat(60_000)))
  }
  const lastMixed = jobs.leader.log.segments.at(-2)!.base
  for (let round = 0; round < 2 * rounds; round++) await putMany(ownTrace(0))
  for (const id of dead) await jobs.call(finishRequest({ id }))
  await jobs.cluster.run(10_000)
  t.ok(jobs.leader.log.firstOffset > lastMixed)
})

t.test('mostly dead segments are freed, in batches of about a MiB from the first one on', async t => {
  const { jobs, ids, copies } = await scene(t, 300_000)
  await jobs.cluster.run(10_000)
  t.ok(copies.length >= 3, `${copies.length} batches`)
  t.same(copies.filter(({ bytes }) => bytes > 1.1 * mib), [])
  t.ok(jobs.leader.log.segments.reduce((sum, { size }) => sum + size, 0) < 6 * mib)
  await jobs.restart()
  t.match(await jobs.claim(), [{ id: ids[0], trace: ownTrace(0) }])
})

t.test('the copying pauses between its batches only at the brink', async t => {
  for (const isAtBrink of [false, true]) {
    await t.test(isAtBrink ? 'at the brink' : 'with room', async t => {
      const { kit, jobs, copies } = await scene(t, 300_000)
      if (isAtBrink) kit.reachBrink()
      copies.length = 0
      await jobs.cluster.run(10_000)
      kit.measure(0)
      const gapsMs = copies.slice(1).map(({ atMs }, i) => atMs - copies[i]!.atMs)
      t.ok(gapsMs.length > 0)
      t.equal(Math.min(...gapsMs) >= brinkPauseMs, isAtBrink, `gaps of ${gapsMs.join(', ')} ms`)
    })
  }
})

t.test("a segment counts the bytes of its jobs' texts", async t => {
  const jobs = await open(t)
  const bytes = () => jobs.cluster.partitions.get(jobs.leader.member)!.tables.store!.slots.usageOf(0)?.textBytes
  const ids = [await jobs.put('a', { trace: 'äö' }), await jobs.put('b', { trace: 'äö', key: 'key' })]
  t.equal(bytes(), 11)
  await jobs.restart()
  t.equal(bytes(), 11)
  await jobs.finish(ids[1]!, 0, 'deleted')
  await jobs.cluster.run(100)
  t.equal(bytes(), 4)
})
