/** The sequences of events after which a log's visible spans could be wrong, or let damage pass. */
import t from 'tap'
import type { Offset, Term } from '../../../../src/base/ids.ts'
import type { SeenSpans } from '../../../../src/storage/log/reading/seen-spans.ts'
import { spanPeriodMs } from '../../../../src/storage/log/recent-spans.ts'
import { segmentPath } from '../../../../src/storage/log/segments/segment.ts'
import { closeSegment, compact, directory } from '../compaction-kit.ts'
import { hidden, Machine, messages, update } from './kit.ts'

/** They fill more than one segment. */
const backlog = [...messages(30), hidden, ...messages(169)]
const backlogSpans = [0, 30, 31, 200]
const firstPath = segmentPath(directory, 0, 'log')

/** Damages the value of the eleventh message, which lies between the headers that a range reads. */
const damage = ({ disk }: Machine): void => disk.flip(firstPath, 10.5 * backlog[0]!.length >> 0)

for (const how of ['stop', 'kill', 'power'] as const) {
  t.test(`the first read after a restart checks all batches, and the second is not copied: ${how}`, async t => {
    const machine = await Machine.with(backlog)
    await machine.checkpoint()
    await machine.write([hidden, ...messages(29)])
    t.ok((await machine.read()).lentShare > 0.5)
    await machine.restart(how)
    await machine.write([])
    t.same(await machine.read(), { wrong: [], lentShare: 0 })
    machine.nowMs += spanPeriodMs
    const second = await machine.read()
    t.same(second.wrong, [])
    t.ok(second.lentShare > 0.5)
  })
}

t.test('a byte changes minutes after it was written, although consumers keep reading it', async t => {
  const machine = await Machine.with(backlog)
  machine.nowMs = 2 * spanPeriodMs - 1
  t.ok((await machine.read()).lentShare > 0.5)
  damage(machine)
  machine.nowMs++
  await t.rejects(machine.read(), { message: /damaged batch/, damagedEnd: 11 })
})

t.test('a log is idle for long, or goes on growing', async t => {
  const machine = await Machine.with(messages(20))
  machine.nowMs += spanPeriodMs
  machine.host.log.maintain(machine.nowMs, machine.host)
  await machine.write(messages(20))
  machine.nowMs += spanPeriodMs
  t.same(machine.spans, [20, 40])
  await machine.write(messages(20))
  machine.nowMs += 2 * spanPeriodMs
  t.same(machine.spans, [])
})

t.test('a log moves to another thread just before its spans expire', async t => {
  const machine = await Machine.with(backlog)
  machine.nowMs = 2 * spanPeriodMs - 1
  const moved = machine.host.log.spans.exportState()
  await machine.restart('stop')
  machine.host.log.spans.takeOver(moved)
  t.same(machine.spans, backlogSpans)
  machine.nowMs++
  t.same(machine.spans, [])
})

t.test('a follower is truncated, gets hidden batches at those offsets, and then leads', async t => {
  const machine = await Machine.with(messages(20))
  await machine.write(messages(180), false)
  await machine.checkpoint()
  machine.host.log.truncate(30 as Offset, machine.host)
  await machine.host.waitFor('truncated')
  await machine.write(backlog.slice(30))
  t.same(machine.spans, backlogSpans)
})

t.test('a sync fails, the file is repaired, and hidden batches take the offsets that were cut', async t => {
  const machine = await Machine.with(messages(30))
  let failuresLeft = 1
  machine.disk.fault = operation => operation === 'sync' && failuresLeft-- > 0 ? 'EIO' : undefined
  await machine.write(messages(30))
  await machine.write(backlog.slice(30))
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
})

t.test('retention or tiering deletes segments', async t => {
  const machine = await Machine.with(backlog)
  machine.host.log.deleteBefore(150 as Offset, machine.host)
  await machine.host.rest()
  t.same(machine.spans, [150, 200])
})

t.test('compaction leaves a gap, and the report of an earlier read arrives afterwards', async t => {
  const machine = await Machine.with([...messages(30), update, ...messages(28), update])
  await closeSegment(machine.host)
  machine.nowMs += 2 * spanPeriodMs
  const reports: SeenSpans[] = []
  await machine.read(seen => reports.push(seen))
  for (const seen of reports) machine.host.log.noteSeen(seen)
  t.ok(machine.spans[1]! > 30)
  await compact(machine.host)
  for (const seen of reports) machine.host.log.noteSeen(seen)
  t.same(machine.spans, [])
})

t.test('damage is found within a span', async t => {
  const machine = await Machine.with(backlog)
  const { log } = machine.host
  damage(machine)
  log.damage.note({ segmentBase: log.firstOffset, position: 0, offset: 10 as Offset, reason: 'a batch is invalid' })
  await t.rejects(machine.read(), { message: /damaged batch/, damagedEnd: 11 })
})
