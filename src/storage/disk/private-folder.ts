/** Takes the permissions of other users away from a data folder that was copied, or written before version 0.8.0. */
import { chmod, readdir, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { privateModes } from './disk.ts'
import { hasFileModes } from './systems.ts'

/** The names expected in a data folder. Any other name means that the folder is also used for something else. */
const ownNames = new Set(['archive', 'lock', 'lost+found', 'meta', 'topics'])

/**
 * Gives folders mode 0700 and files 0600. The data folder itself is changed only if it holds nothing else, because it
 * may be a home folder, or contain log files that other users read.
 *
 * @returns the first failure, such as a file of another owner. The other files have still been changed.
 */
export async function makePrivate (dataDir: string): Promise<Error | undefined> {
  if (!hasFileModes) return undefined
  const meta = join(dataDir, 'meta')
  let failure: Error | undefined
  const attempt = async (work: Promise<void>): Promise<void> =>
    await work.catch((error: Error) => {
      failure ??= error
    })
  const restrict = async (folder: string): Promise<void> => {
    for (const entry of await readdir(folder, { withFileTypes: true })) {
      const path = join(folder, entry.name)
      if (entry.isDirectory()) await attempt(restrict(path))
      else if (entry.isFile()) await attempt(chmod(path, privateModes.file))
    }
    await chmod(folder, privateModes.folder)
  }
  // `meta` is made private last, so if it already is, an earlier start has finished this work and it is skipped.
  if (((await stat(meta)).mode & 0o077) !== 0) {
    await attempt(restrict(join(dataDir, 'topics')))
    await attempt(restrict(meta))
  }
  // Ignore a failure: a volume's root often belongs to another user, and the folders in it are private anyway.
  if ((await readdir(dataDir)).every(name => ownNames.has(name))) {
    await chmod(dataDir, privateModes.folder).catch(() => {})
  }
  return failure
}
