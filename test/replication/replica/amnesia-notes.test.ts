/** Amnesia notes survive restarts until the log has caught up with the other replicas. */
import t from 'tap'
import { AmnesiaNotes } from '../../../src/replication/replica/amnesia-notes.ts'
import { ReactorLogs, type ReactorLogsOptions } from '../../../src/broker/partitions/reactor-logs.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { FaultyDisk } from '../../storage/disk/faulty-disk.ts'

t.test('surely goes before maybe, and both are over once the log is whole', async t => {
  const disk = new FaultyDisk()
  const logs = new ReactorLogs(
    { dataDir: '/d', disk, turn: () => 0, writeCacheBytes: 1 << 20 } as unknown as ReactorLogsOptions
  )
  const notes = logs.notes('a', 0)
  t.equal(await notes.read(), undefined)
  await notes.write('maybe')
  t.equal(await notes.read(), 'maybe')
  await disk.makeFolder('/d/topics/a-0')
  await logs.giveUp('a', 0)
  t.equal(await notes.read(), 'surely')
  t.equal(await logs.notes('a', 1).read(), undefined, 'of that log alone')
  t.ok((await disk.list('/d/topics')).includes('a-0.damaged'), 'perhaps the last copy of something')
  notes.over.run(() => {})
  while (await notes.read() !== undefined) await new Promise(resolve => setImmediate(resolve))
  t.same(await disk.list('/d/topics'), [])
  await logs.notes('b', 2).write('maybe')
  await logs.remove('b', [2])
  t.equal(await logs.notes('b', 2).read(), undefined, 'gone with its log')
})

t.test('a note outlives a loss of power, and a removal that was already in flight', async t => {
  const disk = new FaultyDisk({ random: seededRandom(1) })
  await disk.makeFolder('/d')
  await new AmnesiaNotes(disk, '/d/a', () => {}).write('maybe')
  const after = disk.crash()
  const errors: unknown[] = []
  const notes = new AmnesiaNotes(after, '/d/a', error => errors.push(error))
  t.equal(await notes.read(), 'maybe')
  notes.over.run(() => {})
  await notes.write('maybe')
  await notes.settled()
  t.equal(await notes.read(), 'maybe')
  after.fault = () => 'EIO'
  notes.over.run(() => {})
  for (let turn = 0; turn < 10; turn++) await new Promise(resolve => setImmediate(resolve))
  t.match(errors, [{ code: 'EIO' }], 'a disk that fails is told')
})
