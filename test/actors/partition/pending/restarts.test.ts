/** Delayed messages across a broker restart, with intact, missing and damaged files. */
import t from 'tap'
import { replayLimits } from '../../../../src/actors/partition/pending/log-replay.ts'
import { writeChecked } from '../../../../src/storage/disk/checked-file.ts'
import { directory } from '../../../replication/replica/kit.ts'
import { override } from '../../../support/override.ts'
import { ask, done, later, put, setUp, values } from './kit.ts'

t.test('a clean stop leaves a store snapshot, and the next start begins with it', async t => {
  override(t, replayLimits, { unsavedBytesMax: 10_000 })
  const { cluster, leader } = await setUp({ initial: [1] })
  await put(cluster, leader, later('first', 5000), later('second', 6000))
  for (let i = 0; i < 2; i++) await put(cluster, leader, later('x'.repeat(6000), 1000))
  await cluster.until(() => values(leader).length === 2, 'the large ones are delivered')
  await leader.stop()
  t.equal((await cluster.within(leader.disk.list(directory))).filter(name => name.endsWith('.rows')).length, 1)
  leader.start()
  await cluster.elected()
  await cluster.until(() => values(leader).length === 4, 'all are delivered')
  t.same(values(leader).slice(2), ['first', 'second'])
  await done(cluster)
})

t.test('a store snapshot that cannot be read is as none', async () => {
  const { cluster, leader } = await setUp({ initial: [1] })
  await put(cluster, leader, later('x', 5000))
  await leader.stop()
  await cluster.within(writeChecked(leader.disk, `${directory}/00000000000000000001.rows`, 1, Uint8Array.of(1, 2, 3)))
  leader.start()
  await cluster.elected()
  await cluster.until(() => values(leader).length === 1, 'it is delivered')
  await done(cluster)
})

t.test('a message that its leader cannot read is delivered by another', async t => {
  const { cluster, leader } = await setUp()
  await put(cluster, leader, later('in one piece', 5000))
  await cluster.even()
  const path = `${directory}/00000000000000000000.log`
  const bytes = new Uint8Array(leader.disk.peek(path))
  bytes[Buffer.from(bytes).indexOf('in one piece')]! ^= 1
  leader.disk.poke(path, bytes)
  await cluster.until(() => cluster.followers.some(node => values(node).length === 1), 'it is delivered')
  t.not(cluster.leader, leader)
  await done(cluster)
})

t.test('a leader that cannot replay its pending messages gives up its leadership', async t => {
  const { cluster, leader } = await setUp()
  await put(cluster, leader, later('x', 5000))
  await cluster.even()
  await leader.stop()
  const path = `${directory}/00000000000000000000.log`
  const bytes = new Uint8Array(leader.disk.peek(path))
  // The position of the due time in the batch's only entry.
  bytes[bytes.length - 28]! ^= 1
  leader.disk.poke(path, bytes)
  for (const { member } of cluster.followers) cluster.links.apart.add(member)
  leader.start()
  await cluster.until(() => leader.isUp, 'it is back')
  cluster.links.apart.clear()
  leader.tell({
    kind: 'raft-in',
    message: { kind: 'timeout-now', from: leader.replica.leader, to: leader.member, term: leader.replica.term }
  })
  await cluster.until(() => cluster.live.some(node => values(node).length === 1), 'it is delivered')
  t.not(cluster.leader, leader)
  await done(cluster)
})

t.test('damage in messages that are not pending delays no others', async t => {
  const { cluster, leader } = await setUp({ initial: [1] })
  await put(cluster, leader, later('x', 5000))
  await put(cluster, leader, { value: 'damaged' })
  await put(cluster, leader, later('y', 5000))
  await leader.stop()
  const path = `${directory}/00000000000000000000.log`
  const bytes = new Uint8Array(leader.disk.peek(path))
  bytes[Buffer.from(bytes).indexOf('damaged')]! ^= 1
  leader.disk.poke(path, bytes)
  leader.start()
  await cluster.elected()
  await cluster.until(() => values(leader).length === 3, 'both are delivered')
  t.same(values(leader).slice(1), ['x', 'y'])
  await done(cluster)
})

t.test('a failed sync takes back what came last, and nothing that was pending before', async t => {
  const { cluster, leader } = await setUp({ initial: [1], config: { flush: 'interval', flushIntervalMs: 200 } })
  await put(cluster, leader, later('first', 9000), later('second', 9000))
  await cluster.run(1500)
  const [cancelled] = await put(cluster, leader, later('third', 9000))
  // The next sync fails, and takes the cancellation back: the message is pending again.
  leader.loseUnsynced()
  await cluster.call(leader, ask('cancel', cancelled! - 1))
  await cluster.until(() => leader.crashes.length === 2, 'it restarts')
  t.match(leader.crashes.splice(0), [/has lost records/, /EIO/])
  await cluster.elected()
  await cluster.run(12_000)
  t.same(values(leader), ['first', 'second'])
  await put(cluster, leader, later('fourth', 1000))
  await cluster.run(2000)
  t.same(values(leader), ['first', 'second', 'fourth'])
  await done(cluster)
})

t.test('an idempotency key keeps a leading byte order mark', async t => {
  const { cluster, leader } = await setUp({ initial: [1] })
  await put(cluster, leader, later('marked', 5000, '\ufeffkey'))
  await leader.stop()
  leader.start()
  await cluster.elected()
  await cluster.run(100)
  await put(cluster, leader, later('plain', 5000, 'key'))
  await cluster.run(6000)
  t.same(values(leader), ['marked', 'plain'])
  await done(cluster)
})
