/** An operator frees full disks with the `topic` commands, after a backup. Each broker has a small file system of its own. */
import { readdirSync } from 'node:fs'
import t, { type Test } from 'tap'
import { RealDisk } from '../../../src/storage/disk/real-disk.ts'
import { RingMQ } from '../../../src/index.ts'
import { offsetCommit } from '../../../src/protocol/apis/offset-commit.ts'
import { readCheckpoint } from '../../../src/storage/log/recovery/checkpoint.ts'
import { Brokers } from '../../support/brokers.ts'
import { cutterOf } from '../../backup/cut-kit.ts'
import { Site } from '../../backup/salvage/kit.ts'
import { SmallDisk } from '../../system/cluster/disks.ts'
import { until } from '../../support/until.ts'
import { runHere } from '../in-process.ts'

const value = Buffer.alloc(512 * 1024, 'x')
const firstMs = Date.now() - 3_600_000

/** Skips the test and returns undefined if file systems cannot be mounted. */
async function startOnSmallDisks (t: Test, brokers: Brokers): Promise<SmallDisk[] | undefined> {
  const disks: SmallDisk[] = []
  for (const index of [0, 1, 2]) {
    const disk = SmallDisk.mount(brokers.dataDir(index), 96 << 20)
    if (typeof disk === 'string') {
      t.pass('needs to mount a file system', { skip: disk })
      return undefined
    }
    t.teardown(() => disk.unmount())
    disks.push(disk)
  }
  await Promise.all([0, 1, 2].map(async index => await brokers.start(index)))
  await brokers.live()
  return disks
}

async function fillUp (brokers: Brokers, disks: SmallDisk[], hasty: RingMQ, replicas: number): Promise<void> {
  await until(async () => {
    for (const disk of disks) disk.fill()
    await hasty.producer({ compression: 'none' }).send({ topic: 'logs', value }).catch(() => {})
    const pages = Array.from(brokers.running.values(), async ({ address }) => await fetch(`http://${address}/health`))
    const health = await Promise.all(pages.map(async page => await (await page).json() as Record<string, number>))
    return health.filter(({ refusingPartitions }) => refusingPartitions! > 0).length >= replicas
  }, 'all replicas reject writes')
}

async function fillAndFree (t: Test, replicas: number): Promise<void> {
  const brokers = await Brokers.stopped(t, { raftElectionRtt: 10, replicaLagMsMax: 1000 })
  const disks = await startOnSmallDisks(t, brokers)
  if (disks === undefined) return
  const { address } = brokers.running.get(0)!
  const run = async (line: string): Promise<any> => {
    const { code, stdout, stderr } = await runHere(t, `${line} --json --timeout 30s --broker ${address}`.split(' '))
    if (code !== 0) throw new Error(stderr)
    return JSON.parse(stdout)
  }
  await using sdk = new RingMQ({ brokers: address, timeout: '1m' })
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

  await using hasty = new RingMQ({ brokers: address, timeout: 500 })
  await fillUp(brokers, disks, hasty, replicas)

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
  const site = await Site.open(t)
  await using restored = await site.restore((await run(`backup create --store ${site.store}`)).id)
  t.ok((await restored.values('logs')).length > sent.length, 'a backup has all messages')
  t.match(await run(`topic delete-records logs --before ${new Date(firstMs + 26).toISOString()}`), {
    partitions: [{ firstOffset: 0, newFirstOffset: sent[25]!.offset + 1 }]
  })
  await t.resolves(producer.send({ topic: 'logs', value }), 'writes have resumed')
}

t.test('the only replica', async t => await fillAndFree(t, 1))
t.test('three replicas', async t => await fillAndFree(t, 3))

t.test('the disks fill one after another under a consumer group', async t => {
  const brokers = await Brokers.stopped(t, { raftElectionRtt: 10, replicaLagMsMax: 1000 })
  const disks = await startOnSmallDisks(t, brokers)
  if (disks === undefined) return
  const site = await Site.open(t)
  const addresses = Array.from(brokers.running.values(), ({ address }) => address).join()
  const run = async (line: string) => await site.run(`${line} --timeout 60s --broker ${addresses}`)
  await run('topic create logs --partitions 1 --replicas 3')
  const acknowledged: string[] = []
  const produce = async (): Promise<void> => {
    await using sdk = new RingMQ({ brokers: addresses, timeout: '1m' })
    for (let count = 0; count < 8; count++) {
      const value = `order ${acknowledged.length} `.padEnd(900_000, 'x')
      await sdk.producer({ compression: 'none' }).send({ topic: 'logs', value })
      acknowledged.push(value)
    }
  }
  await produce()
  await run('consume logs --group shipping')
  await run('jobs put emails welcome')
  await until(async () => (await run('cluster status')).stdout.match(/ 0 under-replicated/g)?.length === 2)
  disks[0]!.fill()
  await produce()
  await using hasty = new RingMQ({ brokers: addresses, timeout: 500 })
  await fillUp(brokers, disks, hasty, 3)
  // The group goes on committing, until its coordinator's log is full too.
  const { cluster } = cutterOf(t, ...brokers.running.values())
  const { brokers: nodes } = await brokers.status(0)
  await cluster.topic('logs')
  const topics = [{ name: 'logs', partitions: [{ index: 0, committedOffset: 8, committedMetadata: 'x'.repeat(4000) }] }]
  await until(async () => {
    for (const disk of disks) disk.fill()
    const commits = Array.from(
      nodes,
      async ({ nodeId }) =>
        await cluster.requestSlow(offsetCommit, 8, { groupId: 'shipping', memberId: '', topics }, nodeId)
    )
    return (await Promise.all(commits)).every(({ topics }) => topics[0]!.partitions[0]!.errorCode !== 0)
  }, 'no broker accepts a commit')

  const { stderr } = await run('topic delete-records logs --before latest --dry-run')
  const { id } = JSON.parse((await run('backup create --json')).stdout)
  const [, offsets, end] = /use --before (0=(\d+))/.exec(stderr)!
  const deleted = JSON.parse((await run(`topic delete-records logs --before ${offsets} --json`)).stdout)
  t.equal(deleted.partitions[0].newFirstOffset, Number(end), 'the deletion is the one that was shown')
  await t.resolves(run('produce logs lamp'), 'writes have resumed')

  await using restored = await site.restore(id)
  t.ok(String(await restored.values('logs')) === String(acknowledged), 'the backup has all acknowledged messages')
  t.match((await restored.run('consume logs --group shipping')).stdout, /^order 8 /)
  t.equal((await restored.run('jobs reserve emails')).stdout, 'welcome\n')
})
