/**
 * Follows the guides on security and the console, and the pages for operators. The commands of
 * docs/operations/deploy.md need root, Docker or Kubernetes, so test/system/deploy checks their files instead.
 * The pages that begin with an accident are in runbooks.integration.test.ts.
 */
import { join } from 'node:path'
import t from 'tap'
import { EtcdServer, withoutEtcd } from '../../../net/discovery/kit.ts'
import { freePorts } from '../../../support/ports.ts'
import { sectionsOf } from '../pages.ts'
import { followGuide, needs, noJobsPort, ownBrokers } from './follow.ts'
import { splitAt } from './page-parts.ts'
import { saveSettings } from './practice-cluster.ts'
import { tiered, withArchive } from './tiered-topic.ts'

/** These pages start many brokers, and each thread of a broker loads all its code. */
const small = `${noJobsPort}; export RINGMQ_THREADS=1`

const cores = splitAt('docs/operations/cores.md', 'An address for each thread')
const cluster = splitAt('docs/operations/cluster.md', 'Finding brokers through etcd')

t.test('the security guides', needs('openssl', 'kcat'), async t => {
  await followGuide(t, 'docs/security/quick-start.md', {
    continuedBy: ['docs/security/clients.md', 'docs/security/rights.md', 'docs/guides/quotas.md'],
    broker: false,
    before: small,
    repeat: /^node /,
    outcomes: {
      'Keep teams apart': '$ sed s/orders/shop-new/ shop.mjs > team.mjs\n$ node team.mjs\nsent'
    }
  })
})

t.test('the console', async t => await followGuide(t, 'docs/guides/console.md'))

t.test('making backups', async t => {
  const before = "ringmq produce orders 'a lamp' && ringmq produce clicks 'home page'"
  await followGuide(t, 'docs/operations/backup.md', { before })
})

t.test('one broker', needs('openssl', 'jq'), async t => {
  // test/system/package packs and installs the package.
  const replace = { 'npm ': ': npm ', 'docker ': ': docker ', '0.0.0.0': '127.0.0.1', 'mq.example.com': 'localhost' }
  await followGuide(t, 'docs/operations/install.md', { ...ownBrokers, replace })
  await followGuide(t, 'docs/operations/alerts.md', ownBrokers)
  await followGuide(t, 'docs/operations/cores.md', { ...ownBrokers, follows: cores.bottom })
})

t.test('tiered storage', async t => {
  const isReadable = '$ ringmq consume orders\nlamp'
  await followGuide(t, 'docs/operations/tiered-storage.md', {
    ...ownBrokers,
    replace: {
      'ringmq topic describe': 'sleep 3; ringmq topic describe',
      '--archive-store history': '--archive-store history --archive-grace 0'
    },
    repeat: /topic describe|find /,
    given: { 'An object is missing': '$ rm history/*/*/0/*.log' },
    outcomes: {
      // Only the metadata log still has its first segment.
      'Try it on one broker': "$ sleep 1; find data/topics -name '*000000.log' | wc -l\n1",
      'An object is missing': isReadable,
      'Pause the uploads': isReadable,
      'Turn it off': "$ sleep 1; find history -name '*.log' | wc -l\n0"
    }
  })
})

t.test('a restore', needs('jq'), async t => {
  await followGuide(t, 'docs/operations/restore.md', {
    ...ownBrokers,
    before: `${small}\n${saveSettings}\n${withArchive}`,
    follows: splitAt('docs/operations/restore.md', 'Repairing a damaged backup').top,
    given: {
      'Choose a backup': `
        $ ringmq broker --data-dir original &
        $ ringmq topic create orders ${tiered} && ringmq produce orders 'a lamp' && archived 'a lamp'
        …
        $ ringmq backup create --store backups
        …
        $ kill %1`
    }
  })
})

t.test('monitoring', async t => {
  await followGuide(t, 'docs/operations/monitoring.md', { isRepeatable: false, repeat: /^curl / })
})

t.test('short benchmarks, with RingMQ in the place of Kafka', async t => {
  const short = 'scaling --duration 1s --warm-up 0s --disk-space 256MiB'
  const replace = {
    'scaling\n': 'scaling --threads 1,2\n',
    '--compare': '--threads 1 --compare',
    scaling: short,
    'bench capacity': 'bench capacity --duration 1s --rounds 1 --disk-space 256MiB'
  }
  await followGuide(t, 'docs/operations/cores.md', { isRepeatable: false, replace, follows: cores.top })
})

t.test('certificates and secrets', needs('openssl'), async t => {
  await followGuide(t, 'docs/security/logins.md', { ...ownBrokers, before: small })
  // The first sections of this page renew what `security init` wrote, and the others begin anew with a company's CA.
  const headings = sectionsOf('docs/security/certificates.md').map(({ heading }) => heading)
  const withCompanyCa = headings.slice(headings.indexOf("A new cluster with your company's CA"))
  await followGuide(t, 'docs/security/certificates.md', {
    ...ownBrokers,
    follows: heading => withCompanyCa.includes(heading),
    before: `${small}; bash '${join(import.meta.dirname, 'company-certificates.sh')}'`
  })
  const migration = 'Turning security on in a running cluster'
  await followGuide(t, 'docs/security/brokers.md', {
    ...ownBrokers,
    continuedBy: ['docs/security/certificates.md', 'docs/security/migrate.md'],
    follows: heading => !withCompanyCa.includes(heading),
    before: `${small}; export RINGMQ_PROFILE=security/profile.yaml
      ringmq security init security localhost:9092
      ringmq broker --security on --security-dir security/broker --data-dir secure-data &`,
    given: {
      [migration]: `
        $ kill %1; mkdir open; cd open; unset RINGMQ_PROFILE
        $ ringmq broker &
        $ ringmq produce orders paid
        …`
    },
    outcomes: {
      'Open a port for beanstalkd clients': String.raw`
        $ (printf 'use invoices\r\nput 0 0 60 2\r\nhi\r\n' >&0; head -2) <> /dev/tcp/127.0.0.1/11300 | grep -c INSERTED
        1`,
      [migration]: '$ ringmq consume orders --profile security/profile.yaml\npaid'
    }
  })
})

t.test('a cluster that changes', needs('jq'), async t => {
  const port = await freePorts(2)
  await followGuide(t, 'docs/operations/cluster.md', {
    ...ownBrokers,
    continuedBy: ['docs/operations/cluster-changes.md'],
    follows: cluster.top,
    before: small,
    replace: { 'port 9095': `port ${port}`, ':7004': `:${port + 1}` },
    given: {
      'Increase the replication factor': `
        $ ringmq topic create invoices --partitions 3 --replicas 1
        created topic invoices: 3 partitions, 1 replica
        $ ringmq cluster status
        …
        1 topic with only one replica: invoices
        …`
    },
    repeat: /cluster (status|remove)/
  })
})

t.test('a secured cluster', needs('openssl'), async t => {
  await followGuide(t, 'docs/security/cluster.md', {
    ...ownBrokers,
    before: small,
    repeat: / status|send.mjs paid/
  })
})

t.test('etcd', { skip: withoutEtcd ?? false }, async t => {
  const { endpoint } = await EtcdServer.start(t)
  await followGuide(t, 'docs/operations/cluster.md', {
    ...ownBrokers,
    follows: cluster.bottom,
    replace: { '127.0.0.1:2379': endpoint }
  })
})
