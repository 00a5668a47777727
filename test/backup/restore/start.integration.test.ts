/** The start of brokers that restore a backup, in virtual time and on disks that crash. */
import t from 'tap'
import { PartitionState } from '../../../src/actors/partition/partition-state.ts'
import { batchesOf } from '../../../src/storage/objects/batches.ts'
import type { Manifest } from '../../../src/backup/manifest.ts'
import { sha256Of } from '../../../src/storage/objects/objects.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { featureRange } from '../../../src/protocol/domain/versions.ts'
import { logConfig } from '../../../src/actors/partition/partition-config.ts'
import { groupConfig } from '../../../src/actors/coordinator/groups/group-config.ts'
import { RestoringStart } from '../../../src/backup/restore/restoring-start.ts'
import { brokerConfig } from '../../../src/config/config.ts'
import { readWhole } from '../../../src/storage/disk/checked-file.ts'
import { DataDirectory } from '../../../src/storage/disk/data-directory.ts'
import { leaderEpochOf } from '../../../src/protocol/record/record-batch.ts'
import { isMarker } from '../../../src/protocol/record/transaction-marker.ts'
import { listedMachines, type Machine, World } from '../../net/discovery/world.ts'
import { override } from '../../sim/mutations/mutation.ts'
import { adjust } from '../../sim/undo.ts'
import { MemoryStore } from '../memory-store.ts'
import { jobsId, ordersId, sampleId, writeSample } from './sample-backup.ts'

const otherId = '20200102-000000-bbbb'
const flagsFor = (restoreBackup: string) => ({ restoreFrom: restoreBackup === '' ? '' : 'memory', restoreBackup })

async function setUp ({ seed = 1, lowerSecurity = false, fields = {} as Partial<Manifest> } = {}) {
  const [world, store] = [new World(seed), new MemoryStore()]
  const manifest = await writeSample(store, fields)
  await writeSample(store, { id: otherId })
  world.find = async options =>
    await new RestoringStart({ ...options, lowerSecurity, openStore: async () => store }).findMembership()
  const alone = world.machine({ address: '10.0.1.1:7001', config: { raftAddr: '' } })
  return { world, store, manifest, alone, three: listedMachines(world, 3) as [Machine, Machine, Machine] }
}

function begin (machine: Machine, backup = sampleId): void {
  machine.kill()
  machine.config = { ...machine.config, ...flagsFor(backup) }
  machine.start()
}

const isMember = ({ process }: Machine): boolean => process?.membership !== undefined

/** Restarts a broker, and returns 'started', 'waiting' or the text of its refusal. */
async function start (machine: Machine, backup = sampleId): Promise<string> {
  begin(machine, backup)
  await machine.world.run(10_000, () => machine.process === undefined || isMember(machine))
  return machine.process === undefined ? machine.lastError!.message : isMember(machine) ? 'started' : 'waiting'
}

const logFiles = ({ disk }: Machine): string[] =>
  [...disk.sizes.keys()].filter(path => path.includes('/topics/')).sort()

/** Returns a hash for each file of the logs. It omits the indexes, of which the newest are not synced. */
async function logsOf (machine: Machine, only = /./): Promise<string[]> {
  const paths = logFiles(machine).filter(path => !path.endsWith('index') && only.test(path))
  const read = Promise.all(paths.map(async path => `${path} ${sha256Of([(await readWhole(machine.disk, path))!])}`))
  await machine.world.run(100)
  return await read
}

const operationsOf = ({ disk }: Machine): number => disk.counts.values().reduce((sum, count) => sum + count, 0)
/** The metadata log is left out where folders are compared, because it holds their random ids. */
const withoutMetadata = /topics\/(?!0{31})/

t.test('after a crash at any disk operation, the next start leaves the same logs', async t => {
  // All folders get one id, because it decides how many job ids are skipped.
  t.teardown(
    override(
      DataDirectory,
      'open',
      open => options => open.call(DataDirectory, { ...options, random: seededRandom(1) })
    )
  )
  const { alone: model } = await setUp()
  t.equal(await start(model), 'started')
  const operations = operationsOf(model)
  const expected = (await logsOf(model, withoutMetadata)).join()
  const failures: string[] = []
  for (let count = 1; count <= operations; count++) {
    for (const end of count % 7 === 0 ? ['power loss', 'kill', 'disk error'] : ['power loss']) {
      const { world, alone } = await setUp({ seed: count })
      if (end === 'disk error') alone.disk.fault = () => operationsOf(alone) === count ? 'EIO' : undefined
      begin(alone)
      await world.run(10_000, () => end !== 'disk error' && operationsOf(alone) >= count)
      alone.kill()
      if (end === 'power loss') alone.disk = alone.disk.crash(true)
      const outcome = await start(alone)
      alone.kill(true)
      const isWhole = (await logsOf(alone, withoutMetadata)).join() === expected
      if (outcome !== 'started' || !isWhole) failures.push(`${end} at ${count}: ${outcome}`)
    }
  }
  t.same(failures, [], `${operations} operations`)
})

t.test('founders that crash at random form one cluster with identical logs', async t => {
  for (let seed = 1; seed <= 10; seed++) {
    const { world, three } = await setUp({ seed })
    for (const machine of three) begin(machine)
    for (let crashes = 0; crashes < 8; crashes++) {
      await world.run(200 * world.random.next())
      const machine = three[world.random.uint32() % 3]!
      machine.kill(true)
      begin(machine)
    }
    await world.run(60_000, () => three.every(isMember))
    const [a, b, c] = [await logsOf(three[0]), await logsOf(three[1]), await logsOf(three[2])]
    t.same([world.tables.size, a.length > 0, b, c], [1, true, a, a], `seed ${seed}`)
  }
})

t.test('the restore of an import warns about a rehearsal, and about missing passwords', async t => {
  const warningsFor = async (fields: Partial<Manifest>): Promise<string> => {
    const { world, store, alone } = await setUp({ fields })
    const lines: string[] = []
    world.find = async options => {
      const logger = Object.assign(Object.create(options.logger), {
        warn: (_: object, line: string) => lines.push(line)
      })
      const config = { ...options.config, securityMode: fields.securityMode ?? 'off' }
      await new RestoringStart({ ...options, config, logger, lowerSecurity: false, openStore: async () => store })
        .check()
      throw new Error('checked')
    }
    t.equal(await start(alone), 'checked')
    return lines.join()
  }
  t.match(await warningsFor({ origin: 'kafka', isFinal: false }), /is a rehearsal.*--final/)
  t.match(await warningsFor({ origin: 'kafka', isFinal: true, securityMode: 'on' }), /^an import.*no passwords/)
  t.same([await warningsFor({ origin: 'kafka', isFinal: true }), await warningsFor({ securityMode: 'on' })], ['', ''])
})

t.test('a refusal names its cause, and leaves the folder free for another start', async t => {
  type Setting = Awaited<ReturnType<typeof setUp>>
  const refuses = async ({ alone }: Setting, cause: RegExp, backup = sampleId): Promise<void> => {
    t.match(await start(alone, backup), cause)
    t.same([logFiles(alone), await start(alone, '')], [[], 'started'])
  }
  await refuses(await setUp(), new RegExp(`no backup "typo".*${otherId}, ${sampleId}`), 'typo')
  await refuses(await setUp({ fields: { featureLevel: featureRange.max + 1 } }), /newer version/)
  await refuses(await setUp({ fields: { securityMode: 'on' } }), /security.mode on.*--lower-security/)
  t.equal(await start((await setUp({ fields: { securityMode: 'on' }, lowerSecurity: true })).alone), 'started')

  const incomplete = await setUp()
  const { name } = incomplete.manifest.partitions[1]!.chunks[1]!
  await incomplete.store.remove(name)
  await refuses(incomplete, new RegExp(`${name} is missing`))
  t.match(await start(incomplete.three[1]), /is missing/, 'a founder does not wait for the others first')

  const small = await setUp()
  small.alone.disk.capacity = 10_000
  await refuses(small, /needs .* but the disk of \/data has only .* free/)
  t.match(await start(small.alone), /already holds the data of cluster/)
})

t.test('a damaged chunk is named, and the folder then takes another backup', async t => {
  const { store, manifest, alone } = await setUp({ fields: { outcomes: {} } })
  const { name } = manifest.partitions[1]!.chunks[1]!
  store.objects.get(name)!.bytes[100]! ^= 1
  t.match(await start(alone), `${name} is damaged`)
  t.match(await start(alone, ''), 'holds an unfinished restore', 'a restart without the settings during a restore')
  t.equal(await start(alone, otherId), 'started')
  const { alone: model } = await setUp()
  await start(model, otherId)
  t.same(await logsOf(alone, withoutMetadata), await logsOf(model, withoutMetadata))

  store.objects.clear()
  t.equal(await start(alone, otherId), 'started', 'a finished restore needs no store')
  t.match(await start(alone), `which was restored from backup ${otherId}`)
  t.equal(await start(alone, ''), 'started')
})

t.test('the records that end open transactions have a term of their own', async t => {
  const { world, manifest, alone } = await setUp()
  await start(alone)
  const segment = readWhole(alone.disk, logFiles(alone).find(path => path.includes(ordersId) && path.endsWith('.log'))!)
  await world.run(100)
  const markers = batchesOf((await segment)!).filter(batch => isMarker(batch, 0))
  t.same([...markers.map(batch => leaderEpochOf(batch, 0))], Array(5).fill(manifest.partitions[0]!.lastTerm + 1))
})

t.test('a replica that copies the restored job log without its snapshot skips job ids too', async t => {
  const { world, alone } = await setUp()
  await start(alone)
  const segment = readWhole(alone.disk, logFiles(alone).find(path => path.includes(jobsId) && path.endsWith('.log'))!)
  await world.run(100)
  const state = new PartitionState()
  for (const batch of batchesOf((await segment)!)) state.apply(batch)
  t.ok(state.highestJob >= 2 ** 32)
})

t.test('the next chunk is downloaded before the current one is written', async t => {
  const { store, manifest, alone } = await setUp()
  const get = store.get.bind(store)
  let files: string[] | undefined
  store.get = async name => {
    if (name === manifest.partitions[1]!.chunks[1]!.name) files = logFiles(alone)
    return await get(name)
  }
  t.equal(await start(alone), 'started')
  t.same(files?.filter(path => path.includes(`${ordersId}-1/`)), [])
})

t.test('founders must name the same backup', async t => {
  for (const other of [otherId, '']) {
    const { world, three: [a, b, c] } = await setUp()
    begin(a)
    begin(b)
    begin(c, other)
    await world.run(10_000)
    t.equal(world.tables.size, 0)
    t.match([a, b, c].map(({ lastError }) => lastError?.message).join(), 'with the same --restore-backup')
  }
})

t.test('a founder that comes late restores the same backup, and a replaced disk restores nothing', async t => {
  const { world, store, three: [a, b, c] } = await setUp()
  c.disk.capacity = 10_000
  for (const machine of [a, b, c]) begin(machine)
  await world.run(10_000)
  t.same([a, b, c].map(isMember), [true, true, false])
  c.disk.capacity = Infinity
  t.match(await start(c, otherId), `starts from backup ${sampleId}, and this one from backup ${otherId}`)
  t.match(await start(c, ''), 'this one from no backup')
  t.equal(await start(c), 'started')
  t.same(await logsOf(c), await logsOf(a))
  t.match(logFiles(c).join(), ordersId)

  store.objects.clear()
  c.erase()
  t.match(await start(c, otherId), `was not restored from backup ${otherId}`)
  t.same([await start(c), c.process!.membership!.member, logFiles(c)], ['started', 4, []])
  t.equal(await start(c), 'started')
})

t.test('a broker that restores never joins the original cluster', async t => {
  const { world, three } = await setUp()
  for (const machine of three) begin(machine, '')
  await world.run(10_000)
  three[2].erase()
  t.match(await start(three[2]), 'discovery.endpoints must name only the new brokers')
  t.equal([...world.tables.values()][0]!.members.size, 3)
})

t.test('a stop ends a restore, and a slow restore reports its progress', async t => {
  const { world, alone } = await setUp()
  alone.disk.delayMs = () => 500
  begin(alone)
  await world.run(600_000, () => world.lines.some(line => /restored .* of .*, 1 of 5 replicas/.test(line)))
  alone.process!.stopping.abort(new Error('stopped'))
  await world.run(600_000)
  t.equal(alone.lastError?.message, 'stopped')
  t.match(await start(alone, ''), 'holds an unfinished restore')
})

t.test('the settings come as a pair, and suspend expiry by age', async t => {
  t.throws(() => brokerConfig({ restoreFrom: 'backups' }), /restore.backup.*ringmq backup list/)
  t.throws(() => brokerConfig({ restoreBackup: sampleId }), /restore.from/)
  t.throws(() => brokerConfig({ ...flagsFor(sampleId), dataDir: 'memory' }), /data_dir/)
  const etcd = { raftAddr: '127.0.0.1:7001', discoveryType: 'etcd', discoveryEndpoints: ['127.0.0.1:2379'] } as const
  t.throws(() => brokerConfig({ ...flagsFor(sampleId), ...etcd }), /only replica.*discovery.endpoints/)
  const config = brokerConfig(flagsFor(sampleId))
  t.match(logConfig(config, { 'retention.ms': '5', 'retention.bytes': '7' }), { retentionMs: -1, retentionBytes: 7 })
  t.equal(groupConfig(config).offsetsRetentionMs, Infinity)
})

t.test('after an upgrade, a founder that is late refuses to restore, but the others restart', async t => {
  const { world, three } = await setUp()
  const [first, second, late] = three
  late.disk.fault = (_, path) => path.endsWith('.log') ? 'EIO' : undefined
  for (const machine of three) begin(machine)
  await world.run(10_000, () => isMember(first) && isMember(second) && late.process === undefined)
  late.disk.fault = () => undefined
  t.teardown(adjust<{ max: number }>(featureRange, { max: featureRange.max + 1 }))
  t.same([await start(first), await start(second)], ['started', 'started'])
  t.match(await start(late), 'runs another version')
})
