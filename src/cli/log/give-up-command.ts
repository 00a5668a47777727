/** `log give-up` leaves a marker for the broker's next start. It touches no file of the log, so the broker may run. */
import { basename, join, resolve } from 'node:path'
import { LogLossMarkers } from '../../replication/replica/log-loss-markers.ts'
import { logFolderName } from '../../storage/disk/folder-removal.ts'
import { readVotedGroups } from '../../storage/disk/hard-state-store.ts'
import { RealDisk } from '../../storage/disk/real-disk.ts'
import { notFoundError } from '../failure.ts'
import { printLine } from '../terminal/output.ts'

export async function giveUpLog (path: string): Promise<void> {
  const disk = new RealDisk()
  const folder = resolve(path)
  const name = basename(folder)
  const isKnown = logFolderName.test(name) &&
    (await disk.stat(folder) !== undefined || (await readVotedGroups(disk, join(folder, '..', '..', 'meta'))).has(name))
  if (!isKnown) throw notFoundError(`${path} is not the folder of a partition that its broker has had`)
  await new LogLossMarkers(disk, folder, () => {}).writeVerdict('givenUp')
  printLine(`the broker gives up ${path} when it next opens it, at the latest at its next start`)
}
