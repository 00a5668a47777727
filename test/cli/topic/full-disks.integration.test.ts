/** An operator frees full disks with the `topic` commands. Each broker has a small file system of its own. */
import { readdirSync } from 'node:fs'
import t, { type Test } from 'tap'
import { RealDisk } from '../../../src/storage/disk/real-disk.ts'
import { RingMQ } from '../../../src/index.ts'
import { readCheckpoint } from '../../../src/storage/log/recovery/checkpoint.ts'
import { Brokers } from '../../support/brokers.ts'
import { SmallDisk } from '../../system/cluster/disks.ts'
import { until } from '../../support/until.ts'
import { runHere } from '../in-process.ts'

t.setTimeout(600_000)

const value = Buffer.alloc(512 * 1024, 'x')
const firstMs = Date.now() - 3_600_000

async function fillAndFree (t: Test, replicas: number): Promise<void> {
  const brokers = await Brokers.stopped(t, { raftElectionRtt: 10, replicaLagMsMax: 1000 })
  const disks: SmallDisk[] = []
  for (const index of [0, 1, 2]) {
    const disk = SmallDisk.mount(brokers.dataDir(index), 96 << 20)
    if (typeof disk === 'string') {
      t.pass('needs to mount a file system', { skip: disk })
      return
    }
    t.teardown(() => disk.unmount())
    disks.push(disk)
  }
  await Promise.all([0, 1, 2].map(async index => await brokers.start(index)))
  await brokers.live()
  const { address } = brokers.running.get(0)!
  const run = async (line: string): Promise<any> => {
    const { code, stdout, stderr } = await runHere(t, `${line} --json --timeout 30s --broker ${address}`.split(' '))
    if (code !== 0) throw new Error(stderr)
    return JSON.parse(stdout)
  }
  await using sdk = new RingMQ({ brokers: address, timeoutMs: '1m' })
  await sdk.admin().createTopic({ name: 'logs', partitions: 1, replicas, config: { 'segment.bytes': '2097152' } })
  const producer = sdk.producer({ compression: 'none' })
  const sent = []
  for (let at = 0; at < 32; at++) sent.push(await producer.send({ topic: 'logs', value, timestamp: firstMs + at }))
  await until(async () => {
    // A replica skips a checkpoint while it is busy with its files, and tries again only if it gets more writes.
    await producer.send({ topic: 'logs', value: 'small' })
    // The slowest replica may create its folder only after the others have acknowledged everything.
    const logs = disks.flatMap(({ folder }) => readdirSync(`${folder}/topics`).map(name => `${folder}/topics/${name}`))
    const saved = await Promise.all(logs.map(async log => await readCheckpoint(new RealDisk(), log, 0)))
    return saved.filter(one => one !== undefined && one.state.durable.segmentBase >= 30).length === replicas
  }, 'the messages are older than the last checkpoint')

  await using hasty = new RingMQ({ brokers: address, timeoutMs: 500 })
  await until(async () => {
    for (const disk of disks) disk.fill()
    await hasty.producer({ compression: 'none' }).send({ topic: 'logs', value }).catch(() => {})
    const pages = Array.from(brokers.running.values(), async ({ address }) => await fetch(`http://${address}/health`))
    const health = await Promise.all(pages.map(async page => await (await page).json() as Record<string, number>))
    return health.filter(({ refusingPartitions }) => refusingPartitions! > 0).length >= replicas
  }, 'all replicas reject writes')

  // The partition has no leader for a moment, because full replicas campaign last.
  await until(async () => (await run('topic describe logs')).partitions[0].endOffset >= 31, 'a full leader responds')
  // A full leader with followers rejects the request before it looks at the offset, and may be deposed at any time.
  await t.rejects(
    hasty.admin().deleteRecords('logs', { 0: 1_000_000 }),
    {
      code: /^(OFFSET_OUT_OF_RANGE|KAFKA_STORAGE_ERROR|NOT_LEADER_OR_FOLLOWER|(LEADER|OFFSET)_NOT_AVAILABLE|TIMEOUT)$/
    },
    'an offset beyond the end deletes nothing'
  )
  t.match(await run(`topic delete-records logs --before ${new Date(firstMs + 26).toISOString()}`), {
    partitions: [{ firstOffset: 0, newFirstOffset: sent[25]!.offset + 1 }]
  })
  await t.resolves(producer.send({ topic: 'logs', value }), 'writes have resumed')
}

t.test('the only replica', async t => await fillAndFree(t, 1))
t.test('three replicas', async t => await fillAndFree(t, 3))
