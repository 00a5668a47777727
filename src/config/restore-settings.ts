/** The settings with which empty brokers restore a backup. */
import { pathOrUrl, quoted, setting, text, type Values } from './setting.ts'

export const restoreSettings = {
  restoreFrom: setting(
    'restore.from',
    '',
    pathOrUrl('a folder, s3://BUCKET/PREFIX, or empty'),
    'Folder or `s3://BUCKET/PREFIX` from which a new cluster restores a backup. ' +
      'While it is set, messages and committed offsets do not expire by age'
  ),
  restoreBackup: setting(
    'restore.backup',
    '',
    text('the id of a backup, or empty'),
    'Id of the backup to restore, as `ringmq backup list` shows it'
  ),
  restoreArchive: setting(
    'restore.archive',
    '',
    pathOrUrl('a folder, s3://BUCKET/PREFIX, or empty'),
    "The original cluster's archive, used for history that the backup and `archive.store` lack; empty: the archive " +
      'named in the backup'
  )
} as const

type RestoreConfig = Values<typeof restoreSettings>

export function restoreProblems (
  { restoreFrom, restoreBackup, dataDir, discoveryType }: RestoreConfig & Record<'dataDir' | 'discoveryType', string>
): string[] {
  if (restoreFrom === '' && restoreBackup === '') return []
  if (restoreFrom === '') {
    return ['restore.from: "" is not allowed; allowed: a folder or s3://BUCKET/PREFIX, as restore.backup is set']
  }
  if (!/^[\w-]{1,64}$/.test(restoreBackup)) {
    return [
      `restore.backup: ${quoted(restoreBackup)} is not allowed; ` +
      'allowed: an id that ringmq backup list shows, as restore.from is set'
    ]
  }
  if (discoveryType === 'etcd') {
    return [
      'discovery.type: "etcd" is not allowed; allowed: memory, as restore.from is set. With etcd, one broker would ' +
      'get the only replica of every partition. List the brokers in discovery.endpoints until the restore is finished'
    ]
  }
  return dataDir === 'memory' ? ['data_dir: "memory" is not allowed; allowed: a folder, as restore.from is set'] : []
}
