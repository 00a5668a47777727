/** Log-loss markers survive restarts until the log has caught up with the other replicas. */
import t from 'tap'
import { LogLossMarkers } from '../../../src/replication/replica/log-loss-markers.ts'
import { ReactorLogs, type ReactorLogsOptions } from '../../../src/broker/partitions/reactor-logs.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { FaultyDisk } from '../../storage/disk/faulty-disk.ts'

t.test('surely goes before maybe, and both are over once the log is whole', async t => {
  const disk = new FaultyDisk()
  const logs = new ReactorLogs(
    { dataDir: '/d', disk, turn: () => 0, writeCacheBytes: 1 << 20 } as unknown as ReactorLogsOptions
  )
  const markers = logs.markers('a', 0)
  t.equal(await markers.read(), undefined)
  await markers.write('maybe')
  t.equal(await markers.read(), 'maybe')
  await disk.makeFolder('/d/topics/a-0')
  await logs.giveUp('a', 0)
  t.equal(await markers.read(), 'surely')
  t.equal(await logs.markers('a', 1).read(), undefined, 'of that log alone')
  t.ok((await disk.list('/d/topics')).includes('a-0.damaged'), 'perhaps the last copy of something')
  markers.over.run(() => {})
  while (await markers.read() !== undefined) await new Promise(resolve => setImmediate(resolve))
  t.same(await disk.list('/d/topics'), [])
  await logs.markers('b', 2).write('maybe')
  await logs.remove('b', [2])
  t.equal(await logs.markers('b', 2).read(), undefined, 'gone with its log')
})

t.test('a marker outlives a loss of power, and a removal that was already in flight', async t => {
  const disk = new FaultyDisk({ random: seededRandom(1) })
  await disk.makeFolder('/d')
  await new LogLossMarkers(disk, '/d/a', () => {}).write('maybe')
  const after = disk.crash()
  const errors: unknown[] = []
  const markers = new LogLossMarkers(after, '/d/a', error => errors.push(error))
  t.equal(await markers.read(), 'maybe')
  markers.over.run(() => {})
  await markers.write('maybe')
  await markers.settled()
  t.equal(await markers.read(), 'maybe')
  after.fault = () => 'EIO'
  markers.over.run(() => {})
  for (let turn = 0; turn < 10; turn++) await new Promise(resolve => setImmediate(resolve))
  t.match(errors, [{ code: 'EIO' }], 'a disk that fails is told')
})
