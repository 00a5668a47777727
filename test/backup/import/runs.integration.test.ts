/** How an import extends an earlier one, and shares a store with the backups of the restored cluster. */
import { once } from 'node:events'
import t, { type Test } from 'tap'
import { readManifest } from '../../../src/backup/catalog.ts'
import { copyTuning } from '../../../src/backup/copy/tuning.ts'
import { systemClock } from '../../../src/base/clock.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { runHere } from '../../cli/in-process.ts'
import { startRingmq } from '../../cli/kit.ts'
import { override } from '../../support/override.ts'
import { large, openSite } from './site.ts'

const hourMs = 3_600_000
const compacted = { 'cleanup.policy': 'compact', 'delete.retention.ms': String(24 * hourMs) }
const failedFetch = { errorCode: ErrorCode.UNKNOWN_SERVER_ERROR, topics: [] }

/** Returns a function that moves the wall clock. */
function travel (t: Test): (hours: number) => void {
  let aheadMs = 0
  override(t, systemClock, { wallMs: () => Date.now() + aheadMs })
  return hours => (aheadMs += hours * hourMs)
}

t.test('the next run copies only what is new, such as a transaction that was open', async t => {
  const { kafka, run, refuses, stored, copyOf } = await openSite(t)
  const log = kafka.create('orders', { 'remote.storage.enable': 'true' }).write('a').transact(2, 'no no')
    .transact(1, 'b').finish(2, 'abort')
  await run()
  t.equal(await stored('orders'), '0:a 1:gap')
  const { chunks } = await copyOf('orders')
  await refuses(/open transactions.*orders-0/, '--final')
  log.elect().finish(1, 'commit')
  await run('--final')
  t.equal(await stored('orders'), '0:a 1:gap 3:b 4:marker 5:marker')
  t.same((await copyOf('orders')).chunks[0], chunks[0])
})

t.test('a final import and a comparison refuse while Kafka may hold back acknowledged messages', async t => {
  const { kafka, run, refuses, restore } = await openSite(t)
  const replicated = { replicaNodes: [0, 1], isrNodes: [0, 1] }
  const log = Object.assign(kafka.create('clicks', { 'min.insync.replicas': '2' }).write('a'), replicated)
  kafka.create('single', { 'min.insync.replicas': '2' }).write('a')
  const { address } = await restore((await run('--final')).id)
  const compare = async (): Promise<unknown> =>
    await runHere(t, ['backup', 'compare', '--kafka', `127.0.0.1:${kafka.port}`, '--broker', address])
  t.match(await compare(), { code: 0 })

  log.isrNodes = [0]
  const belowMinimum = /below min.insync.replicas.*\(clicks-0\); start broker 1 /
  await refuses(belowMinimum, '--final')
  t.match(await compare(), { code: 7, stderr: belowMinimum })
  t.match((await run()).stderr, belowMinimum, 'a rehearsal warns')
  await run('--final', '--exclude', 'clicks')

  // A follower that has just crashed or frozen still counts as in sync.
  Object.assign(log, replicated, { unreplicated: 50 })
  const beyond = /beyond their high watermark \(clicks-0\).*check that broker 1 is running/
  await refuses(beyond, '--final')
  t.match(await compare(), { code: 7, stderr: beyond })
  t.match((await run()).stderr, beyond, 'producers may run during a rehearsal')

  log.write('b').unreplicated = 0
  kafka.beforeFetch(1, () => (log.unreplicated = 1))
  await refuses(beyond, '--final')
})

t.test('a recreated topic or a rewritten log is copied afresh', async t => {
  const { kafka, run, stored } = await openSite(t)
  kafka.create('recreated').write('a').write('b')
  const [unclean, putBack] = [kafka.create('unclean', compacted), kafka.create('put-back')]
  for (const log of [unclean, putBack]) log.write('a').write('b')
  await run()
  kafka.create('recreated').write('x').write('b')
  unclean.truncate(1).elect().write('x').write('y')
  putBack.truncate(1).write('x').write('y')
  await run()
  t.equal(await stored('recreated'), '0:x 1:b')
  for (const topic of ['unclean', 'put-back']) t.equal(await stored(topic), '0:a 1:x 2:y')
})

t.test('a compacted copy is extended only while the settings of both runs keep its tombstones', async t => {
  const [{ kafka, run, stored }, pass] = [await openSite(t), travel(t)]
  const log = kafka.create('table', { ...compacted }).write('a').write(large('b'))
  await run()
  log.compact(0).write('a2')
  for (const hours of [11, 11]) {
    pass(hours)
    await run()
  }
  t.equal(await stored('table'), '0:a 1:b 2:a2')
  log.compact(2).skip(1).write('c')
  pass(25)
  kafka.topics.get('table')!.settings['cleanup.policy'] = 'delete'
  t.notMatch((await run()).stderr, /deleted keys/)
  t.equal(await stored('table'), '0:gap 1:b 2:gap 4:c', 'the settings of the earlier run count too')
})

t.test('neither an interrupted nor a slow pass makes a copy younger', async t => {
  const [{ kafka, run, refuses, stored }, pass] = [await openSite(t), travel(t)]
  const log = kafka.create('table', compacted).write('a').write(large('b'))
  await run()
  log.compact(0).write(large('c')).write(large('d'))
  pass(11)
  kafka.beforeFetch(2, () => (kafka.intercept = api => api === 'fetch' ? failedFetch : undefined))
  await refuses(/UNKNOWN_SERVER_ERROR/)
  pass(11)
  kafka.beforeFetch(3, () => pass(13))
  t.match((await run('--final')).stderr, /copying table took more than half of its delete.retention.ms/)
  t.equal(await stored('table'), '0:gap 1:b 2:c 3:d')
  log.compact(1)
  await run('--final')
  t.equal(await stored('table'), '0:gap 2:c 3:d')
})

for (const isInterrupted of [false, true]) {
  t.test(`a first pass reads a compacted log from one replica${isInterrupted ? ', even in two runs' : ''}`, async t => {
    const { kafka, run, refuses, stored } = await openSite(t)
    const log = kafka.create('table', compacted).write('a').write(large('b')).write(large('c'))
      .write('', { records: [{ key: 'a' }] }).write('d')
    const move = (): void => {
      log.compact(0, 3).elect().leaderId = 1
      kafka.intercept = () => {}
    }
    if (isInterrupted) {
      kafka.beforeFetch(1, () => (kafka.intercept = api => api === 'fetch' ? failedFetch : undefined))
      await refuses(/UNKNOWN_SERVER_ERROR/)
      move()
    } else kafka.beforeFetch(2, move)
    t.notMatch((await run('--final')).stderr, /deleted keys/)
    t.equal(await stored('table'), '0:gap 1:b 2:c 3:gap 4:d')
    log.write('d2').compact(4).elect().leaderId = 0
    await run('--final')
    t.equal(await stored('table'), '0:gap 1:b 2:c 3:gap 4:d 5:d2', 'any replica can extend a complete copy')
  })
}

t.test('merging small chunks loses no tombstone, and a final import merges nothing', async t => {
  const { kafka, run, stored, copyOf } = await openSite(t)
  override(t, copyTuning, { smallChunksMax: 2 })
  const log = kafka.create('table', compacted).write('a').write(large('b'))
  await run()
  for (const records of [[{ key: 'a' }], [{ key: 'c' }], [{ key: 'd' }], [{ key: 'e' }]]) {
    log.write('', { records })
    await run('--final')
  }
  t.equal((await copyOf('table')).chunks.length, 5)
  log.compact(0, 2, 3, 4, 5).write('f')
  await run()
  t.equal(await stored('table'), '0:a 1:b 2: 3: 4: 5: 6:f')
  t.equal((await copyOf('table')).chunks.length, 4, 'three small chunks have become one')
})

t.test('the start moves into a batch whose chunk the store has lost', async t => {
  const { kafka, store, run, stored, copyOf } = await openSite(t)
  const log = kafka.create('table', compacted).write('a').write('b c').write(large('d'))
  await run()
  await store.remove((await copyOf('table')).chunks[0]!.name)
  log.compact(0, 1).start = 2
  await run()
  t.equal(await stored('table'), '2:gap 3:d')
})

t.test('the start moves into a batch that only the copy or only another replica has', async t => {
  const { kafka, run, stored, copyOf } = await openSite(t)
  const log = kafka.create('table', compacted).write('a').write('b c').write(large('d'))
  const { batches } = log
  await run()
  log.compact(0, 1).start = 2
  await run()
  t.equal(await stored('table'), '1:b,c 3:d')
  t.has(await copyOf('table'), { firstOffset: 1, logStart: 2 })
  await run('--full')
  t.equal(await stored('table'), '2:gap 3:d')
  log.elect().batches = batches
  await run()
  t.equal(await stored('table'), '1:b,c 3:d')
})

t.test('a repair brings no deleted key back from an earlier import', async t => {
  const { kafka, store, url, run, stored, copyOf } = await openSite(t)
  const log = kafka.create('table', compacted).write('a').write(large('b')).write(large('c'))
  await run()
  log.compact(0).skip(1).write('d')
  await run('--full')
  await store.remove((await copyOf('table')).chunks[0]!.name)
  await runHere(t, ['backup', 'repair', '--store', url])
  t.match(await stored('table'), /^0:gap.* 4:d$/)
})

t.test('an import resumes after a failure and a kill', async t => {
  const { kafka, command, run, refuses, stored } = await openSite(t)
  kafka.create('orders').write(large('a')).write(large('b')).write(large('c'))
  kafka.beforeFetch(1, () => (kafka.intercept = api => api === 'fetch' ? failedFetch : undefined))
  await refuses(/UNKNOWN_SERVER_ERROR/)
  const { child } = startRingmq(command)
  kafka.beforeFetch(1, () => child.kill('SIGKILL'))
  t.same(await once(child, 'close'), [null, 'SIGKILL'])
  t.equal(Math.round((await run()).uploadedBytes / large('').length), 1)
  t.equal(await stored('orders'), '0:a 1:b 2:c')
})

t.test('imports and backups of the restored cluster leave each other alone', async t => {
  const { kafka, store, url, ids, run, restore } = await openSite(t)
  // Pruning then removes at once whatever no backup names.
  override(t, copyTuning, { abandonedMs: -1 })
  const log = kafka.create('orders').write('a')
  await run()
  const final = await run('--final', '--keep', '1')
  const backUp = ['backup', 'create', '--store', url, '--keep', '1', '--broker', (await restore(final.id)).address]
  const own = JSON.parse((await runHere(t, [...backUp, '--json'])).stdout)
  t.match((await runHere(t, [...backUp, '--from-kafka'])).stderr, /this broker is RingMQ/)
  t.match((await runHere(t, [...backUp, '--final'])).stderr, /--final needs --from-kafka/)
  log.write('late')
  await run()
  const late = await run('--keep', '1', '--full')
  t.match(late.stderr, `kept backup ${final.id}, which is the last final import`, 'rehearsals follow the final import')
  t.same(await ids(), [final.id, own.id, late.id].sort())
  for (const id of await ids()) t.equal((await runHere(t, ['backup', 'verify', id, '--store', url])).code, 0)
  t.match((await runHere(t, ['backup', 'list', '--store', url])).stdout, /from Kafka, final[^]*from Kafka, rehearsal/)

  await store.remove((await readManifest(store, late.id)).partitions[0]!.chunks[0]!.name)
  await runHere(t, ['backup', 'repair', late.id, '--store', url])
  t.has(await readManifest(store), { origin: 'repair', isFinal: false }, 'a repaired rehearsal remains one')
})
