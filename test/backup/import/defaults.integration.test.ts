/** Kafka's defaults become the cluster's, and stay so through a backup, a restore and a replay. */
import t from 'tap'
import { RingMQ, startBroker } from '../../../src/index.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { runHere } from '../../cli/in-process.ts'
import { Brokers } from '../../support/brokers.ts'
import { openSite } from './site.ts'

const retentionMs = 2160 * 3_600_000
const ofBroker = {
  'log.retention.ms': null,
  'log.retention.hours': '2160',
  'log.retention.bytes': '-1',
  'log.segment.bytes': '2000000',
  'message.max.bytes': '5000',
  'log.cleanup.policy': 'compact'
}
const inherited = {
  'retention.ms': `${retentionMs}`,
  'retention.bytes': '-1',
  'segment.bytes': '2000000',
  'max.message.bytes': '5000',
  'cleanup.policy': 'compact'
}

const { kafka, url, run } = await openSite(t)
for (const name of ['plain', 'own']) kafka.create(name)
Object.assign(kafka.topics.get('plain')!.settings, inherited)
Object.assign(kafka.topics.get('own')!.settings, inherited, { 'cleanup.policy': 'delete' })
kafka.intercept = (api, { resources }) => {
  if (api !== 'describeConfigs' || resources[0].resourceType !== 4) return undefined
  const configs = Object.entries(ofBroker)
    .map(([name, value]) => ({ name, value, configSource: 4, readOnly: false, isSensitive: false }))
  return { results: [{ ...resources[0], errorCode: 0, configs }] }
}
const { id, stderr } = await run()
const restoring = { restoreFrom: url, restoreBackup: id }
t.match(stderr, /become cluster-wide defaults.*log.retention.ms=7776000000/)

/** Returns the names of the cluster's defaults, and the topics' own settings. */
async function settingsAt (brokers: string, topics = ['plain', 'own']): Promise<unknown[]> {
  const client = new RingMQ({ brokers })
  try {
    const admin = client.admin()
    const defaults = (await admin.getTopicDefaults()).filter(({ source }) => source === 'cluster')
    const own = await Promise.all(topics.map(async name => (await admin.getTopicInfo(name)).config))
    return [defaults.map(({ name }) => name), ...own]
  } finally {
    await client.close()
  }
}

t.test('all founders name one value of Kafka, and a single founder names another value', async t => {
  const brokers = await Brokers.stopped(t, { ...restoring, runsHere: true, logRetentionMs: retentionMs })
  await Promise.all([{}, {}, { messageMaxBytes: 9000 }].map((own, index) => brokers.start(index, undefined, own)))
  const kept = { 'max.message.bytes': '5000' }
  for (const { address } of brokers.running.values()) {
    t.same(await settingsAt(address), [['cleanup.policy', 'segment.bytes'], kept, {
      ...kept,
      'cleanup.policy': 'delete'
    }])
  }
})

t.test('a later backup keeps the defaults, although the broker that restores it has others', async t => {
  const folder = await temporaryFolder(t)
  const start = async (name: string, options: object): Promise<string> => {
    const common = { port: 0, threads: 1, loggingLevel: 'fatal', dataDir: `${folder}/${name}` } as const
    const broker = await startBroker({ ...common, ...options }, { runsHere: true })
    t.teardown(async () => await broker.close())
    return broker.address
  }
  const first = await start('first', { ...restoring, messageMaxBytes: 5000 })
  const expected = [['cleanup.policy', 'retention.ms', 'segment.bytes'], {}, { 'cleanup.policy': 'delete' }]
  t.same(await settingsAt(first), expected)
  const restoreFrom = `${folder}/store`
  const { stdout } = await runHere(t, ['backup', 'create', '--store', restoreFrom, '--broker', first, '--json'])
  const second = await start('second', { restoreFrom, restoreBackup: JSON.parse(stdout).id, logRetentionMs: 1e9 })
  t.same(await settingsAt(second), expected)
  const other = await start('other', {})
  await runHere(t, ['backup', 'replay', '--topic', 'plain', '--store', restoreFrom, '--broker', other])
  t.match((await settingsAt(other, ['plain']))[1], { 'cleanup.policy': 'compact' })
})
