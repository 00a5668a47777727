/** What a cluster remembers of its backups, and the alert when the newest one is old. */
import t from 'tap'
import { decideBackupNote } from '../../../src/actors/controller/active/cluster-decisions.ts'
import { MetadataState } from '../../../src/actors/controller/metadata/state.ts'
import { ClusterAdmin } from '../../../src/client/admin/cluster-admin.ts'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import { brokerConfig } from '../../../src/config/config.ts'
import type { MonitorConfig } from '../../../src/config/monitor-settings.ts'
import { Evaluator } from '../../../src/broker/monitor/evaluator.ts'
import { Sample } from '../../../src/broker/monitor/sample.ts'
import { metricsText, openBroker, temporaryFolder } from '../kit.ts'
import { runHere } from '../../cli/in-process.ts'
import { Receiver } from './receiver.ts'
import { eventually } from '../../support/until.ts'

const dayMs = 86_400_000

t.test('late and repeated notes change nothing, and a wrong clock does not hide later backups', async t => {
  const state = new MetadataState([])
  const note = (id: string, createdMs: number, nowMs: number): boolean => {
    const { records } = decideBackupNote({ backup: { id, createdMs, bytes: 1 }, nowMs }, state)
    for (const record of records) state.apply(record)
    return records.length > 0
  }
  t.notOk('lastBackup' in state.tables(), 'snapshots stay as earlier versions wrote them')
  t.same([note('b', 20, 30), note('b', 20, 31), note('a', 10, 32)], [true, false, false])
  t.same([note('c', 9000, 40), note('c', 9000, 41), state.lastBackup?.createdMs], [true, false, 40])
  t.same([note('d', 9000, 9000), note('e', 50, 60)], [true, true], "the broker's clock was set back")
  t.same([note('\x1b', 70, 70), note('f'.repeat(65), 70, 70)], [false, false])
  const loaded = new MetadataState([])
  loaded.load(state.clone().tables())
  t.same(loaded.lastBackup, { id: 'e', createdMs: 50, bytes: 1 })
})

t.test('by default, only a cluster that has had a backup alerts', async t => {
  const summaries = (days: number, settings: Partial<MonitorConfig> = {}): string[] => {
    const sample = new Sample()
    sample.set('backupAge', days * dayMs / 1000)
    return new Evaluator({ ...brokerConfig(), alertsForMs: 0, ...settings }, { clusterId: 'c', broker: 'b' })
      .evaluate(sample, { wallMs: 0, monotonicMs: 0, isController: true, silences: [] })
      .toSend.map(({ summary }) => summary)
  }
  t.same([summaries(Infinity), summaries(1.5), summaries(3)], [[], [], ['The newest backup is 3 days old']])
  t.same(summaries(Infinity, { alertsBackupRequired: true }), ['The cluster has no backup'])
  t.same(summaries(3, { alertsDisabled: ['BackupOld'] }), [])
})

t.test('a broker alerts until it learns of a new backup, and still shows that backup after a restart', async t => {
  const dataDir = await temporaryFolder(t)
  const receiver = await Receiver.open(t)
  const first = await openBroker(t, { ...receiver.options, dataDir })
  const cluster = new Cluster({ brokers: [{ host: first.host, port: first.port }], timeoutMs: 60_000 })
  t.teardown(() => cluster.close())
  const admin = new ClusterAdmin(cluster)
  t.equal((await admin.status()).lastBackup, null)
  await t.rejects(admin.noteBackup({ id: 'a', createdMs: 1, bytes: -1 }), { code: 'INVALID_REQUEST' })
  await admin.noteBackup({ id: 'old', createdMs: Date.now() - 3 * dayMs, bytes: 1 })
  await receiver.sees('firing', 'BackupOld')
  const backup = { id: 'new', createdMs: Date.now() - dayMs, bytes: 2048 }
  await admin.noteBackup(backup)
  await receiver.sees('resolved', 'BackupOld')
  t.same(receiver.alerts('ExpirySuspended'), [])
  await first.close()

  const { address } = await openBroker(t, { dataDir })
  const status = ['cluster', 'status', '--broker', address]
  t.match((await runHere(t, status)).stdout, /^last backup new {2}1d ago {2}2.* KiB$/m)
  t.same(JSON.parse((await runHere(t, [...status, '--json'])).stdout).lastBackup, backup)
  await eventually(
    t,
    () => metricsText({ address }),
    `\nringmq_last_backup_timestamp_seconds ${backup.createdMs / 1000}\n`
  )
})
