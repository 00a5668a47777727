/** The broker's settings for tiered storage. */
import { duration, orEmpty, pathOrUrl, setting, size } from './setting.ts'

export const archiveSettings = {
  archiveStore: setting(
    'archive.store',
    '',
    pathOrUrl('a folder, s3://BUCKET/PREFIX, or empty'),
    'Folder or `s3://BUCKET/PREFIX` for the history of topics with `remote.storage.enable`, which all brokers must ' +
      'share; empty: `archive` in `data_dir`, or none if `raft_addr` is set'
  ),
  archiveGraceMs: setting(
    'archive.grace',
    '',
    orEmpty(duration(0)),
    'How long the objects of expired or deleted messages and topics stay in the archive; the longest of any broker ' +
      'applies; empty: a day for what expires by age in a bucket, and otherwise none'
  ),
  archiveCacheBytes: setting(
    'archive.cache_size',
    '512MiB',
    size(1 << 20, 2 ** 50),
    'Disk space in `data_dir` for archived messages that consumers are reading'
  )
} as const
