/** Retention in a partition with many pending messages: the records that stay readable, and the files that are kept. */
import t from 'tap'
import { ask, done, later, put, setUp, values } from './kit.ts'

t.test('pending messages push no others out of a partition with a limited size', async t => {
  const { cluster, leader } = await setUp({ config: { segmentBytesMax: 10_000, retentionBytes: 30_000 } })
  const [large, delayed] = ['x'.repeat(4000), 'y'.repeat(4000)]
  for (let i = 0; i < 10; i++) await put(cluster, leader, later(delayed, 200_000))
  const [offset] = await put(cluster, leader, { value: 'unread' })
  for (let i = 0; i < 10; i++) await put(cluster, leader, later(delayed, 200_000))
  await cluster.run(70_000)
  t.ok(leader.log.logStartOffset <= offset!, 'consumers still find it')
  for (let i = 0; i < 20; i++) await put(cluster, leader, { value: large })
  await cluster.run(70_000)
  t.ok(leader.log.logStartOffset > offset!, 'others do')
  await cluster.run(64_000)
  t.equal(values(leader).filter(value => value === delayed).length, 20, 'what was pending is delivered')
  await done(cluster)
})

t.test('a replica that was away for too long gets what is pending, and delivers it as leader', async t => {
  const { cluster, leader } = await setUp({ config: { segmentBytesMax: 10_000, retentionBytes: 20_000 } })
  const [away] = cluster.followers
  await put(cluster, leader, later('early', 1000))
  await cluster.even()
  cluster.links.apart.add(away!.member)
  await put(cluster, leader, later('late', 400_000), later('cancelled', 400_000))
  const [offset] = await put(cluster, leader, later('cancelled later', 400_000))
  for (let i = 0; i < 20; i++) await put(cluster, leader, { value: 'x'.repeat(4000) })
  await cluster.run(70_000)
  await cluster.call(leader, ask('cancel', offset! - 1))
  for (let i = 0; i < 60; i++) await put(cluster, leader, { value: 'x'.repeat(4000) })
  // The files with the first messages go: the message that is left is carried to the end of the log.
  await cluster.run(130_000)
  t.ok(leader.log.firstOffset > away!.log.logEndOffset)
  cluster.links.apart.clear()
  await cluster.even()
  t.equal(away!.log.firstOffset, leader.log.firstOffset)
  await cluster.call(leader, ask('cancel', offset!))
  await cluster.until(() => {
    if (cluster.leader === leader) leader.tell({ kind: 'transfer-leader', to: away!.member })
    return cluster.leader === away && away!.replica.established
  }, 'it leads')
  await cluster.run(230_000)
  await cluster.even()
  t.same(values(away!).filter(value => !value.startsWith('x')), ['late'])
  await done(cluster)
})
