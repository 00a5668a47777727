import t from 'tap'
import { done, later, put, setUp } from './kit.ts'

t.test('delayed messages that follow a deletion of all records stay in their segment', async t => {
  const { cluster, leader } = await setUp({ initial: [1], config: { segmentBytesMax: 1 << 30 } })
  await put(cluster, leader, { value: 'old' })
  await cluster.call(leader, { kind: 'delete-records', offset: -1 })
  for (let i = 0; i < 50; i++) await put(cluster, leader, later('y'.repeat(100_000), 86_400_000))
  await cluster.run(3000)
  t.ok(leader.log.segmentCount <= 2, `${leader.log.segmentCount} segments`)
  await done(cluster)
})

t.test("a full disk does not end a backup's hold for segments that delayed messages keep anyway", async t => {
  const { cluster, leader } = await setUp({ initial: [1], config: { segmentBytesMax: 200 } })
  for (let i = 0; i < 6; i++) await put(cluster, leader, later('y'.repeat(5000), 86_400_000))
  await put(cluster, leader, { value: 'old' })
  await cluster.call(leader, { kind: 'delete-records', offset: -1 })
  await cluster.run(3000)
  t.ok(leader.log.readableSegments.length < leader.log.segments.length)
  leader.disk.freeBytes = async () => 0
  await cluster.call(leader, { kind: 'backup-step', cutId: 1, step: 'hold' })
  await cluster.run(3000)
  t.match(await cluster.call(leader, { kind: 'backup-step', cutId: 1, step: 'renew' }), { errorCode: 0 })
  await cluster.call(leader, { kind: 'backup-step', cutId: 1, step: 'release' })
  await done(cluster)
})
