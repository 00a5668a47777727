/** The sequences of events after which a log's visible spans could be lost or wrong. */
import t from 'tap'
import type { Offset, Term } from '../../../../src/base/ids.ts'
import type { SeenSpans } from '../../../../src/storage/log/reading/seen-spans.ts'
import {
  bootHash,
  Checkpoint,
  checkpointPath,
  readCheckpoint
} from '../../../../src/storage/log/recovery/checkpoint.ts'
import { segmentPath } from '../../../../src/storage/log/segments/segment.ts'
import { gapBatch } from '../../../../src/protocol/record/gap-batch.ts'
import { closeSegment, compact, directory, keyed } from '../compaction-kit.ts'
import { batchOf } from '../kit.ts'
import { hidden, Machine, messages, update } from './kit.ts'

/** They fill more than one segment. */
const backlog = [...messages(30), hidden, ...messages(169)]
const backlogSpans = [0, 30, 31, 200]
const firstPath = segmentPath(directory, 0, 'log')

/** Returns a log whose checkpoint has no spans, as earlier versions wrote it. */
async function forgetful (batches: readonly Uint8Array[]): Promise<Machine> {
  const machine = await Machine.with(batches)
  await machine.restart('stop', async () => {
    const { state, sequence } = (await readCheckpoint(machine.disk, directory, 0))!
    const boot = bootHash(machine.input.bootId)
    await new Checkpoint(machine.disk, directory, boot, sequence).write({ ...state, spans: undefined }, true)
  })
  return machine
}

for (const how of ['stop', 'kill', 'power'] as const) {
  t.test(`as much is sent without a copy after a restart as before: ${how}`, async t => {
    const machine = await Machine.with(backlog)
    await machine.checkpoint()
    await machine.write([hidden, ...messages(29)])
    const fresh = await machine.read()
    await machine.restart(how)
    t.same(machine.spans, [...backlogSpans, 201, 230])
    await machine.write([])
    t.ok(fresh.lentShare > 0.5)
    t.same(await machine.read(), { wrong: [], lentShare: fresh.lentShare })
  })
}

t.test('the first read teaches a log whose checkpoint has no spans', async t => {
  const machine = await forgetful(backlog)
  t.equal((await readCheckpoint(machine.disk, directory, 0))!.state.spans, undefined)
  await machine.checkpoint()
  t.same(await machine.read(), { wrong: [], lentShare: 0 })
  await machine.checkpoint()
  t.notOk(machine.host.log.needsCheckpoint)
  await machine.restart('kill')
  const second = await machine.read()
  t.same(second.wrong, [])
  t.ok(second.lentShare > 0.5)
})

t.test('large batches teach it too, although they are not copied', async t => {
  const machine = await forgetful(Array<Uint8Array>(9).fill(batchOf(1, 30_000)))
  t.equal((await machine.read()).lentShare, 1)
  t.same(machine.spans, [0, 9])
})

t.test('a follower is truncated, gets hidden batches at those offsets, is killed, and then leads', async t => {
  const machine = await Machine.with(messages(20))
  await machine.write(messages(180), false)
  await machine.checkpoint()
  machine.host.log.truncate(30 as Offset, machine.host)
  await machine.host.waitFor('truncated')
  await machine.write(backlog.slice(30))
  t.same(machine.spans, backlogSpans)
  await machine.restart('kill')
  t.same(machine.spans, backlogSpans)
})

t.test('a sync fails, the file is repaired, and hidden batches take the offsets that were cut', async t => {
  const machine = await Machine.with(messages(30))
  let failuresLeft = 1
  machine.disk.fault = operation => operation === 'sync' && failuresLeft-- > 0 ? 'EIO' : undefined
  await machine.write(messages(30))
  await machine.write(backlog.slice(30))
  await machine.restart('stop')
  t.same(machine.spans, backlogSpans)
})

t.test('a snapshot replaces the log', async t => {
  const machine = await Machine.with(messages(20))
  await machine.write(messages(40), false)
  await machine.checkpoint()
  machine.host.log.restart({ offset: 30 as Offset, previousTerm: 1 as Term, states: new Uint8Array(1) }, machine.host)
  await machine.host.waitFor('truncated')
  await machine.write([hidden, ...messages(29)])
  t.same(machine.spans, [31, 60])
  await machine.restart('power')
  t.same(machine.spans, [31, 60])
})

t.test('retention or tiering deletes segments, and the power fails', async t => {
  const machine = await Machine.with(backlog)
  machine.host.log.deleteBefore(150 as Offset, machine.host)
  await machine.host.rest()
  await machine.restart('power')
  t.same(machine.spans, [150, 200])
})

t.test('compaction leaves a gap, which the next checkpoint saves', async t => {
  const machine = await Machine.with([...messages(30), update, ...messages(168), update])
  await closeSegment(machine.host)
  await compact(machine.host)
  t.same(machine.spans, backlogSpans)
  await machine.checkpoint()
  await machine.restart('kill')
  t.same(machine.spans, backlogSpans)
})

t.test('a kill precedes that checkpoint, and the compacted segment even has its old size', async t => {
  const gapBytes = gapBatch({ offset: 0, endOffset: 1, term: 1, forgottenMax: -1 }).length
  const small = keyed([{ key: 'k', value: 'v'.repeat(gapBytes - keyed([{ key: 'k', value: '' }]).length) }])
  const machine = await Machine.with([...messages(30), small, ...messages(30), small])
  await closeSegment(machine.host)
  const size = machine.disk.sizes.get(firstPath)
  await compact(machine.host)
  t.equal(machine.disk.sizes.get(firstPath), size)
  await machine.restart('kill')
  t.same(machine.spans, [])
})

t.test('the report of a read arrives after a compaction', async t => {
  const machine = await forgetful([...messages(30), update, ...messages(28), update])
  await closeSegment(machine.host)
  const reports: SeenSpans[] = []
  await machine.read(seen => reports.push(seen))
  await compact(machine.host)
  for (const seen of reports) machine.host.log.noteSeen(seen)
  t.ok(reports.length > 0)
  t.same(machine.spans, [0, 30, 31, 60])
})

t.test('a segment is put back from a copy', async t => {
  const machine = await Machine.with(backlog)
  await machine.restart('stop', () => machine.disk.poke(firstPath, machine.disk.peek(firstPath)))
  t.same(machine.spans, [])
})

t.test('the checkpoint is lost, so that the whole log is read', async t => {
  const machine = await Machine.with(backlog)
  await machine.restart('stop', () => machine.disk.remove(checkpointPath(directory)))
  t.same(machine.spans, backlogSpans)
})

t.test('any byte of the saved spans is damaged', async t => {
  const { host, disk } = await Machine.with(backlog)
  await host.log.close()
  const { sequence, state } = (await readCheckpoint(disk, directory, 0))!
  const flip = (at: number): void => disk.flip(checkpointPath(directory), sequence % 2 * 512 + at)
  for (let at = 172; at < 182 + state.spans!.length; at++) {
    flip(at)
    t.strictSame((await readCheckpoint(disk, directory, 0))!.state, { ...state, spans: undefined })
    flip(at)
  }
})

t.test('a segment is found damaged', async t => {
  const { host: { log } } = await Machine.with(backlog)
  log.damage.note({ segmentBase: log.firstOffset, position: 0, offset: log.firstOffset, reason: 'a batch is invalid' })
  t.same(log.spans.longest(), [log.segments[1]!.base, 200])
})
