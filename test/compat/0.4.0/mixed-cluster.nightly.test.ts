/** Leadership passes between the release and today's brokers, and what the release cannot read waits for level 16. */
import t from 'tap'
import { isWideHash } from '../../../src/protocol/domain/share-key-hashes.ts'
import { decode } from '../../../src/base/encoding/msgpack.ts'
import { featureRange } from '../../../src/protocol/domain/versions.ts'
import { jobsTopic } from '../../../src/protocol/domain/internal-topics.ts'
import { letterFenceHeader } from '../../../src/protocol/domain/share-skip.ts'
import { BlockedGroup } from '../../system/cluster/share/blocked-group.ts'
import { handOver } from '../../system/cluster/share/hand-over.ts'
import { savesOf } from '../../system/cluster/share/saves.ts'
import { until } from '../../support/until.ts'
import { importPackage, install } from '../kit/installation.ts'
import { levelsOf } from '../kit/offsets.ts'
import { openRelease, withoutRelease } from './release.ts'

t.test('one of three brokers has the release', { skip: withoutRelease, timeout: 600_000 }, async t => {
  const { root, level } = openRelease()
  const { cluster, start, connect } = await install(t, 3)
  await start({ roots: [root] })
  await using clients = await connect()
  await using released = await connect(await importPackage(root))
  const { sdk, raw, jobs } = clients
  const untilLevel = async (wanted: number): Promise<void> =>
    await until(async () => (await levelsOf(raw, cluster.addresses)).every(found => found === wanted))
  await untilLevel(level)

  const group = new BlockedGroup(cluster, clients)
  /** Returns the kinds of hash under which keys have been saved as parked. */
  const savedHashes = async (): Promise<string[]> => {
    const saves = await savesOf(cluster, group.group)
    const hashes = saves.flatMap(({ bytes }) =>
      decode<Array<{ parked?: number[] }>>(bytes)[6]?.parked?.filter((_, at) => at % 4 === 0) ?? []
    )
    return [...new Set(hashes.map(hash => isWideHash(hash) ? 'wide' : 'narrow'))]
  }
  /** Sends one more record of a parked key, and then one of a new key, which must be the only one to pass. */
  async function checkParking (name: string): Promise<void> {
    const messages = [{ key: 'k19', value: `k19 ${name}` }, { key: name, value: name }]
    await sdk.producer().sendBatch(messages.map(message => ({ topic: group.topic, ...message })))
    group.unfinished.get('k19')!.push(`k19 ${name}`)
    group.unfinished.set(name, [name])
    const heads = new Set(group.unfinished.values().map(([head]) => head))
    group.seen.length = 0
    await group.fetchUntil(() => new Set(group.seen).size >= heads.size)
    t.same(new Set(group.seen), heads, `${name}: the leader offers the heads of all keys, and nothing else`)
  }

  const letters = 'orders.shipping.dlq'
  await sdk.admin().createTopic({ name: letters, partitions: 1, replicas: 3, config: { 'ringmq.retry.of': 'orders/shipping' } })
  const sendLetter = async (position: number): Promise<number> => {
    const headers = { [letterFenceHeader]: `0 orders 0 ${position} 0` }
    return (await sdk.producer().send({ topic: letters, value: 'bad', headers })).offset
  }

  /** Returns whether the brokers have said that a release has cancelled its job. */
  async function checkJobs (topic: string): Promise<boolean> {
    const queue = sdk.jobs()
    const id = await queue.put(topic, 'old', { debounceId: 'page' })
    t.notOk(await jobs.finish({ id, topic }, undefined, { to: 'deleted', from: 'buried' }))
    await jobs.claim([topic], 1, topic)
    await queue.put(topic, 'new', { debounceId: 'page' })
    let isCancelled = false
    await jobs.finish({ id, topic }, topic, { to: 'ready', delayMs: 0 }, () => (isCancelled = true))
    t.equal(await queue.empty(topic, { state: 'ready' }), 1)
    return isCancelled
  }

  await group.create()
  await handOver(cluster, raw, 1, group.topic)
  await group.fill()
  await group.fetchUntil(() => group.seen.includes('last'))
  for (const [turn, leader] of [0, 1].entries()) {
    for (const topic of [group.topic, letters, jobsTopic.name]) await handOver(cluster, raw, leader, topic)
    await group.skip(`k${turn}`, (leader === 0 ? sdk : released.sdk).admin())
    await checkParking(`broker-${leader + 1}`)
    t.not(await sendLetter(turn), await sendLetter(turn), 'no leader drops a letter yet')
    t.notOk(await checkJobs(`pages-${turn}`))
  }
  t.same(await savedHashes(), ['narrow'])

  await cluster.stop(0)
  await start({})
  await untilLevel(featureRange.max)
  await checkParking('risen')
  t.ok(await checkJobs('pages'))
  const offset = await sendLetter(2)
  t.equal(await sendLetter(2), offset, 'a partition begins to drop late letters without a restart')
  for (const topic of [group.topic, letters]) await handOver(cluster, raw, 0, topic)
  t.equal(await sendLetter(2), offset, 'and so does its next leader')
  await checkParking('upgraded')
  t.same(await savedHashes(), ['narrow'], 'parked keys keep their hash')
  t.same(await group.drain(), group.unfinished)
})
