/** Causes the accident of each runbook, follows the page as written, and checks which messages are there afterwards. */
import t from 'tap'
import { openRelease, withoutRelease } from '../../../compat/0.5.0/release.ts'
import { builtCommand } from '../../../support/start-command.ts'
import { followGuide, needs, noJobsPort, ownBrokers } from './follow.ts'
import { saveSettings, startCluster, startThird } from './practice-cluster.ts'

t.setTimeout(1_200_000)

/** `damage TEXT FOLDER` changes one byte of that text in the files below the folder, and fails if none has it. */
const damage = `damage () {
  local files=$(grep -rl "$1" "$2") file
  for file in $files; do
    printf '#' | dd of=$file bs=1 seek=$(grep -abo "$1" $file | head -1 | cut -d: -f1) conv=notrunc status=none
  done
  [ -n "$files" ]
}`
const before = `${noJobsPort}; export RINGMQ_THREADS=1\n${damage}`
const repeat = /cluster status|^curl /

/** The timeout shortens the wait for a replaced broker. */
const beforeCluster = `${before}\n${saveSettings}\necho 'broker_session_timeout: 3s' >> cluster.yaml`
const startSingle = '$ ringmq broker --data-dir data &'
const quarantined = (count: number): string => `$ curl -s http://127.0.0.1:9092/health
  …"quarantinedPartitions":${count}…`

t.test('disasters', needs('jq'), async t => {
  await followGuide(t, 'docs/operations/disasters.md', {
    ...ownBrokers,
    continuedBy: ['docs/operations/salvage.md', 'docs/operations/backup-repair.md', 'docs/operations/replay.md'],
    before: beforeCluster,
    repeat,
    given: {
      'Practise a recovery': startCluster,
      'Repairing a damaged backup': `
        $ ringmq produce notes unlucky && ringmq backup create --store backups
        …
        $ damage unlucky backups`,
      'Recovering a deleted topic': '$ ringmq topic delete orders\n…'
    },
    outcomes: { 'Repairing a damaged backup': '$ ringmq backup verify --store backups\n…' }
  })
})

t.test('partitions of a cluster', needs('jq'), async t => {
  const toEachPartition = (text: string): string =>
    `$ for n in 0 1 2; do ringmq produce clicks ${text} --partition $n; done\n…`
  await followGuide(t, 'docs/operations/partition-repair.md', {
    ...ownBrokers,
    before: beforeCluster,
    repeat,
    given: {
      'Replace one replica': `
        ${startCluster}
        $ ringmq topic create orders --replicas 3 && ringmq produce orders unlucky
        …
        $ for n in 1 2 3; do until grep -rqs unlucky data-$n/topics; do sleep 0.1; done; done
        $ until ringmq cluster status | grep ' 0 under-replicated' > /dev/null; do sleep 0.1; done
        $ until damage unlucky data-3/topics; do sleep 0.1; done`,
      'Rebuild a topic': `
        $ ringmq topic create clicks --partitions 3 --replicas 1
        …
        ${toEachPartition('backed-up')}
        $ ringmq backup create --store backups
        …
        ${toEachPartition('later')}
        $ kill -9 %?broker-3; rm -r data-3
        …
        ${startThird}
        $ ringmq cluster status
        …
        …: 1 without a leader, …
        …`
    },
    outcomes: {
      'Replace one replica': '$ grep -rq unlucky data-3/$partition && grep -rq "#nlucky" old-replica',
      '5. Delete the old topic': `
        $ ringmq consume clicks | sort | xargs
        backed-up backed-up backed-up later later`
    }
  })
})

t.test('damaged data of a single broker', needs('jq'), async t => {
  const restartAfter = (accident: string): string => `$ kill %1\n$ ${accident}\n${startSingle}`
  const holds = (messages: string): string => `$ ringmq consume orders | cut -d' ' -f1 | xargs\n${messages}`
  await followGuide(t, 'docs/operations/damaged-data.md', {
    ...ownBrokers,
    before,
    repeat,
    given: {
      // Each of the two padded messages fills a segment.
      'Without other replicas': `
        ${startSingle}
        $ ringmq topic create orders --set segment.bytes=64KiB && printf %-60000s backed-up | ringmq produce orders
        …
        $ ringmq backup create --store backups && printf %-60000s later | ringmq produce orders
        …
        $ damage backed-up data/topics`,
      'The end of the newest segment': `
        $ ringmq produce orders unlucky
        …
        ${restartAfter('truncate -s -3 $(grep -rl unlucky data/$partition)')}
        ${quarantined(1)}`,
      'A journal': `
        ${restartAfter(`touch data/$partition/${'0'.repeat(20)}-${'a'.repeat(20)}-1.ticket`)}
        ${quarantined(1)}`
    },
    outcomes: {
      'Without other replicas': holds('backed-up later'),
      'The end of the newest segment': `${holds('backed-up later')}\n$ grep -rq unluc with-checkpoint/$partition`,
      'A journal': holds('backed-up later'),
      'The whole partition': `
        $ ringmq produce orders anew && grep -rq later with-partition/$partition
        …
        ${holds('anew')}`
    }
  })
})

t.test('a rollback, and a deletion that makes room', async t => {
  await followGuide(t, 'docs/operations/folder-copy.md', {
    ...ownBrokers,
    continuedBy: ['docs/operations/troubleshooting.md'],
    before,
    replace: { '/mnt/spare/backups': 'spare', '2026-01-01': 'latest' },
    given: { Restore: '$ ringmq produce orders undone && ringmq backup create --store backups\n…' },
    outcomes: {
      Restore: `
        $ grep -rq undone data-before-restore && ringmq backup replay --store backups --topic orders --as replayed
        replayed 1 message …
        …`,
      'Disk full': `
        $ ringmq consume orders 2> /dev/null
        $ ringmq backup replay --store spare --topic orders --as saved
        replayed 1 message …
        …`
    }
  })
})

t.test('a blocked key, and deleted messages', needs('jq'), async t => {
  await followGuide(t, 'docs/operations/blocked-keys.md', {
    continuedBy: ['docs/operations/deleted-messages.md'],
    isRepeatable: false,
    repeat: /^ringmq group keys /,
    given: {
      'What to do': `
        $ ID=$(ringmq backup create --store backups --json | jq -r .id)
        $ ringmq topic delete-records payments --before latest && ringmq backup create --store backups
        …`
    },
    outcomes: { 'What to do': '$ ringmq consume payments-before\n…{ broken\n…20\n…30' }
  })
})

t.test('upgrades', { skip: withoutRelease }, async t => {
  const script = `#!/bin/sh\\nexec node "${builtCommand(openRelease().root)}" "$@"`
  const installRelease = `$ printf '${script}' > ~/bin/ringmq; chmod +x ~/bin/ringmq; hash -r`
  const produce = '$ ringmq topic create orders --replicas $replicas && ringmq produce orders paid\n…'
  await followGuide(t, 'docs/operations/upgrade.md', {
    ...ownBrokers,
    // The installation uncovers this version's command. test/system/package runs the real one.
    before: `${beforeCluster}\nmkdir ~/bin; PATH=~/bin:$PATH; npm () { rm ~/bin/ringmq; hash -r; }`,
    given: {
      'Upgrading a single broker': `
        ${installRelease}; replicas=1
        $ ringmq --version
        0.5.0
        ${startSingle}
        ${produce}`,
      'Upgrading a cluster': `$ kill %1\n${installRelease}; replicas=3\n${startCluster}\n${produce}`
    },
    outcomes: {
      'Upgrading a single broker': '$ ringmq consume orders\npaid',
      'Upgrading a cluster': '$ ringmq consume orders --broker 127.0.0.1:9094\npaid'
    }
  })
})
