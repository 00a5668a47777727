/** The ways in which operating systems and file systems differ. busy-paths.ts and the locks handle the larger ones. */
import { errorCode } from './disk.ts'

export const isLinux = process.platform === 'linux'
export const isWindows = process.platform === 'win32'

/** Whether a file's mode says who may use the file. Windows has access lists instead. */
export const hasFileModes = !isWindows

/** Whether the error says that the file system lacks the operation. */
export const isUnsupported = (error: unknown): boolean => /^E(INVAL|NOTSUP|NOSYS)$/.test(errorCode(error) ?? '')

/**
 * Runs the sync of a folder where folders can be synced. Windows and some network file systems make changes of names
 * durable at a time of their own choosing.
 */
export async function ifFoldersSync (sync: () => Promise<void>): Promise<void> {
  if (isWindows) return
  await sync().catch((error: unknown) => {
    if (!isUnsupported(error)) throw error
  })
}

/**
 * Returns the unit of the block counts of `statfs`. On Docker Desktop's shared folders `bsize` is 256 times larger, but
 * older versions of Node.js report nothing else.
 */
export const blockBytesOf = ({ bsize, frsize }: { bsize: number, frsize?: number }): number => frsize || bsize

/** Whether ordinary programs can use a file of this name. Windows reserves the names of devices, and a final dot. */
export const isUsableName = (name: string): boolean =>
  !isWindows || !/^(con|prn|aux|nul|com\d|lpt\d)(\.|$)|\.$/i.test(name)
