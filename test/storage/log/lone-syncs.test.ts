/** Synced writes that run on the thread. */
import fs from 'node:fs'
import t, { type Test } from 'tap'
import { systemClock } from '../../../src/base/clock.ts'
import { RealDisk } from '../../../src/storage/disk/real-disk.ts'
import { reportingDisk } from '../../../src/storage/disk/reporting-disk.ts'
import { isLinux } from '../../../src/storage/disk/systems.ts'
import { loneSyncLimits, LoneSyncs } from '../../../src/storage/log/writing/lone-syncs.ts'
import { batchOf, LogHost } from './kit.ts'

/** Returns a policy whose disk has been quick, and the thread that it watches. */
function warm (): { syncs: LoneSyncs, thread: { messages: number, isOnlyReplica: boolean } } {
  const thread = { messages: 0, isOnlyReplica: true }
  const syncs = new LoneSyncs(() => thread.messages, () => thread.isOnlyReplica)
  for (let i = 0; i < 8; i++) syncs.took(0)
  syncs.allows(1)
  return { syncs, thread }
}

t.test('only a small write of the only replica on an otherwise idle thread runs there', async t => {
  const { syncs, thread } = warm()
  const { bytesMax, messagesMax } = loneSyncLimits
  t.same([syncs.allows(bytesMax), syncs.allows(bytesMax + 1)], [true, false])
  const allowsAfter = (messages: number): boolean => {
    thread.messages += messages
    return syncs.allows(1)
  }
  t.same([messagesMax, messagesMax + 1, 1].map(allowsAfter), [true, false, true])
  thread.isOnlyReplica = false
  t.notOk(syncs.allows(1))
})

t.test('a disk must be quick for several syncs, at first and after a stall', async t => {
  const unproven = new LoneSyncs(() => 0, () => true)
  t.same([unproven.allows(1), unproven.allows(1)], [false, false])
  const { syncs } = warm()
  syncs.took(100)
  for (let i = 0; i < 10; i++) syncs.took(0)
  t.notOk(syncs.allows(1))
  for (let i = 0; i < 20; i++) syncs.took(0)
  t.ok(syncs.allows(1))
})

/** Opens a log on the real disk, whose writes take no time by its clock. */
async function open (t: Test, errors: unknown[] = []): Promise<LogHost> {
  const disk = reportingDisk(new RealDisk(), { error: (...line) => errors.push(line) })
  const clock = { wallMs: () => systemClock.wallMs(), monotonicMs: () => 0 }
  const host = await LogHost.open({ directory: t.testdir(), disk, clock, config: { flush: 'always' } })
  host.log.useLoneSyncs(warm().syncs)
  host.append(batchOf(1, 50))
  await host.flush()
  return host
}

function writeWithoutWaiting (host: LogHost): void {
  host.append(batchOf(1, 50))
  host.log.flush(host)
  host.drain()
}

t.test('a lone write is durable at once, through a descriptor that syncs', { skip: !isLinux }, async t => {
  const host = await open(t)
  const writes = t.capture(fs, 'writeSync', fs.writeSync)
  writeWithoutWaiting(host)
  t.equal(host.log.durableEndOffset, 2)
  const flags = /flags:\s*(\d+)/.exec(fs.readFileSync(`/proc/self/fdinfo/${writes()[0]!.args[0]}`, 'latin1'))![1]!
  t.ok(Number.parseInt(flags, 8) & fs.constants.O_DSYNC)
  await host.log.close()
})

t.test('a write that also extends the file with zeros goes through the pool', { skip: !isLinux }, async t => {
  const host = await open(t)
  const writes = t.capture(fs, 'writevSync', fs.writevSync)
  for (let i = 0; i < 10; i++) {
    host.append(batchOf(1, 10_000))
    await host.flush()
  }
  const sizes = writes().map(({ args }) => args[1].reduce((sum, { byteLength }) => sum + byteLength, 0))
  t.ok(sizes.length > 0 && Math.max(...sizes) <= loneSyncLimits.bytesMax, 'only small writes ran on the thread')
  await host.log.close()
})

t.test('a lone write that fails is reported, and its batch is cut off', { skip: !isLinux }, async t => {
  const errors: unknown[] = []
  const host = await open(t, errors)
  const { restore } = t.capture(fs, 'writeSync', () => {
    throw Object.assign(new Error('failed'), { code: 'EIO' })
  })
  writeWithoutWaiting(host)
  restore()
  t.same([host.events.at(-1), host.log.rejection, host.log.logEndOffset, errors.length], ['cut', 'sync-failed', 1, 1])
  await host.rest()
  await host.log.close()
})
