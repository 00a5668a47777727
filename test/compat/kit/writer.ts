/** Writes the folders `one` and `three`, the store `backups` and the secrets, with a release that can make backups. */
import { execFileSync } from 'node:child_process'
import { join, relative } from 'node:path'
import type { Test } from 'tap'
import { temporaryFolder } from '../../broker/kit.ts'
import { SecurityFolder } from '../../security/kit.ts'
import { killWhileJournaling } from '../0.2.0/journals.ts'
import type { Archive } from './archive.ts'
import { storeCopies, type Writing } from './copies.ts'
import { install, type Installation } from './installation.ts'
import { quickRetention, type Threshold } from './thresholds.ts'

/** With these, brokers write snapshots, `.rows` files and files of aborted transactions at once. */
export const earlyFiles: readonly Threshold[] = [
  ['/src/replica/log-trimming.ts', 'Math.max(this.#bytesMin, 4 * stateBytes)', '1'],
  ['/pending/log-replay.ts', 'unsavedBytesMax: 1 << 20', 'unsavedBytesMax: 1'],
  ['/src/actors/partition/transactions/aborted-filing.ts', 'rangesMax: 10_000', 'rangesMax: 1'],
  quickRetention
]

/** Runs a command of the release in the checkout `root`, and returns its output. */
export const ringmq = (root: string, ...args: string[]): string =>
  execFileSync(process.execPath, [join(root, 'src/cli/main.ts'), ...args], { encoding: 'utf8' })

/** The broker stops cleanly. */
export async function writeOne<Handles> (
  t: Test, archive: Archive, brokers: Installation, writing: Writing<Handles>
): Promise<void> {
  archive.writeJson('one', await storeCopies(t, brokers, writing))
  await brokers.stop()
  archive.pack('one', brokers.folder)
}

/**
 * The brokers have security on. They are backed up after each copy, and killed.
 * @param otherStore  gets a backup too, before the store that is kept
 */
export async function writeThree<Handles> (
  t: Test, archive: Archive, writing: Writing<Handles>, otherStore?: string
): Promise<void> {
  const { root, store } = writing
  const [dir, backupStore] = [await temporaryFolder(t), await temporaryFolder(t)]
  ringmq(root, 'security', 'init', dir, '127.0.0.1')
  const security = new SecurityFolder(dir)
  const { adminPassword, adminScram, clusterSecret, profile } = security.paths
  const brokers = await install(t, 3, security)
  const backUp = (store: string): string => {
    const flags = ['--store', store, '--profile', profile, '--broker', brokers.cluster.addresses[0]!, '--json']
    return JSON.parse(ringmq(root, 'backup', 'create', ...flags)).id
  }
  const backupIds: Record<string, string> = {}
  const holds = await storeCopies(t, brokers, {
    ...writing,
    async store (clients, prefix) {
      const handles = await store(clients, prefix)
      if (otherStore !== undefined && prefix === 'early') backupIds.other = backUp(otherStore)
      backupIds[prefix] = backUp(backupStore)
      return handles
    }
  })
  archive.writeJson('three', { ...holds, busyCount: await killWhileJournaling(t, brokers, root) })
  archive.pack('three', brokers.folder)
  archive.writeJson('backups', backupIds)
  archive.pack('backups', backupStore)
  // Certificates would expire, so the test issues its own.
  archive.pack('security', dir, [adminPassword, adminScram, clusterSecret].map(path => relative(dir, path)))
}
