/**
 * Follows the guides on security and the console twice, and the pages for operators once. The commands of
 * docs/operations/deploy.md need root, Docker or Kubernetes, so test/deploy checks their files instead.
 */
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import t from 'tap'
import { lightJavaFlags } from '../../../bench/peers/jvm.ts'
import { kafkaClasspath, kafkaTool } from '../../../bench/peers/kafka.ts'
import { EtcdServer, withoutEtcd } from '../../discovery/kit.ts'
import { freePorts } from '../../ports.ts'
import { followGuide } from './follow.ts'

/** The variable would give a jobs port to secured brokers, and the same one to all brokers of a cluster. */
const noJobsPort = 'unset RINGMQ_JOBS_PORT'
const ownBrokers = { broker: false, passes: 1 }

function needs (...programs: string[]): { skip: string | false } {
  const missing = programs.find(program => spawnSync('which', [program]).status !== 0)
  return { skip: missing !== undefined && `${missing} is not installed` }
}

const kafkaConfigs = async (): Promise<Record<string, string>> => ({
  'kafka-configs.sh': `java ${lightJavaFlags.join(' ')} -cp '${await kafkaClasspath()}' ${kafkaTool.configs}`
})

t.setTimeout(1_200_000)

t.test('the security guides', needs('openssl', 'kcat'), async t => {
  await followGuide(t, 'docs/guides/security.md', {
    continuedBy: ['docs/guides/secure-clients.md', 'docs/guides/rights.md', 'docs/guides/quotas.md'],
    broker: false,
    before: noJobsPort,
    repeat: /^node /
  })
})

t.test('the console', async t => await followGuide(t, 'docs/guides/console.md'))

t.test('a blocked key', async t => {
  await followGuide(t, 'docs/operations/blocked-keys.md', { passes: 1, repeat: /^ringmq group keys / })
})

t.test('making backups', async t => await followGuide(t, 'docs/operations/backup.md'))

t.test('one broker', needs('openssl', 'jq'), async t => {
  // test/package packs and installs the package.
  const replace = { 'npm ': ': npm ', 'docker ': ': docker ' }
  await followGuide(t, 'docs/operations/install.md', { ...ownBrokers, replace })
  await followGuide(t, 'docs/operations/folder-copy.md', {
    ...ownBrokers,
    continuedBy: ['docs/operations/troubleshooting.md', 'docs/operations/damaged-data.md']
  })
  await followGuide(t, 'docs/operations/alerts.md', ownBrokers)
  await followGuide(t, 'docs/operations/thread-addresses.md', ownBrokers)
})

t.test('a restore', needs('jq'), async t => {
  await followGuide(t, 'docs/operations/restore.md', { ...ownBrokers, before: noJobsPort })
})

t.test('monitoring', needs('java', 'mvn'), async t => {
  await followGuide(t, 'docs/operations/monitoring.md', { passes: 1, replace: await kafkaConfigs(), repeat: /^curl / })
})

t.test('short benchmarks, with RingMQ in the place of Kafka', async t => {
  const short = 'scaling --duration 1s --warm-up 0s --disk-space 256MiB'
  const replace = {
    'scaling\n': 'scaling --threads 1,2\n',
    '--compare': '--threads 1 --compare',
    scaling: short
  }
  await followGuide(t, 'docs/operations/cores.md', { passes: 1, replace })
})

t.test('certificates and secrets', needs('openssl'), async t => {
  await followGuide(t, 'docs/operations/logins.md', { ...ownBrokers, before: noJobsPort })
  await followGuide(t, 'docs/operations/certificates.md', {
    ...ownBrokers,
    before: `${noJobsPort}; bash '${join(import.meta.dirname, 'company-certificates.sh')}'`
  })
  await followGuide(t, 'docs/operations/security.md', {
    ...ownBrokers,
    before: `${noJobsPort}; export RINGMQ_PROFILE=security/profile.yaml
      ringmq security init security localhost:9092
      ringmq broker --security on --security-dir security/broker &`
  })
})

t.test('a cluster that changes', needs('jq', 'java', 'mvn'), async t => {
  const port = await freePorts(2)
  await followGuide(t, 'docs/operations/cluster.md', {
    ...ownBrokers,
    continuedBy: ['docs/operations/rebalance.md', 'docs/operations/cluster-changes.md'],
    before: noJobsPort,
    replace: { 'port 9095': `port ${port}`, ':7004': `:${port + 1}`, ...await kafkaConfigs() },
    repeat: /cluster (status|remove)/
  })
})

t.test('disasters', needs('jq'), async t => {
  await followGuide(t, 'docs/operations/disasters.md', { ...ownBrokers, before: noJobsPort, repeat: /cluster status/ })
})

t.test('a secured cluster', needs('openssl'), async t => {
  await followGuide(t, 'docs/operations/secure-cluster.md', {
    ...ownBrokers,
    before: noJobsPort,
    repeat: / status|send.mjs paid/
  })
})

t.test('racks', async t => {
  await followGuide(t, 'docs/operations/racks.md', { broker: false, before: noJobsPort, repeat: /topic create/ })
})

t.test('etcd', { skip: withoutEtcd ?? false }, async t => {
  const { endpoint } = await EtcdServer.start(t)
  await followGuide(t, 'docs/operations/etcd.md', { ...ownBrokers, replace: { '127.0.0.1:2379': endpoint } })
})
