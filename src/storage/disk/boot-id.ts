/**
 * Computes a "boot id" that changes whenever a folder's unsynced data in the page cache may have been lost. That
 * happens on a reboot, on a remount of the file system, or when the folder is replaced, for example from a snapshot.
 */
import { readWhole } from './checked-file.ts'
import type { Disk } from './disk.ts'

/**
 * The file systems whose remounts can be detected. Each mount creates `/sys/fs/<type>/<device>` with a higher inode
 * number. Unlike a mount id, that number is the same in every container that shares the mount.
 */
const typesInSysfs = ['ext4', 'xfs', 'f2fs']

/** Returns an id that changes with a reboot, a remount or a replaced folder; undefined if the OS has no boot id. */
export async function readBootId (disk: Disk, folder: string): Promise<string | undefined> {
  const boot = await readText(disk, '/proc/sys/kernel/random/boot_id')
  if (boot === undefined) return undefined
  const { device = 0, id, createdMs } = (await disk.stat(folder))!
  return [boot, device, id, createdMs, await mountOf(disk, device)].join(' ')
}

async function mountOf (disk: Disk, device: number): Promise<number | undefined> {
  // Split the device number as in makedev(3): the 12 major bits lie between the two parts of the minor number.
  const [major, minor] = [device >>> 8 & 0xfff, device & 0xff | device >>> 12 & 0xfff00]
  const name = /^DEVNAME=(.+)$/m.exec(await readText(disk, `/sys/dev/block/${major}:${minor}/uevent`) ?? '')?.[1]
  if (name === undefined) return undefined
  const folders = await Promise.all(typesInSysfs.map(type => disk.stat(`/sys/fs/${type}/${name}`).catch(() => {})))
  return folders.find(folder => folder !== undefined)?.id
}

async function readText (disk: Disk, path: string): Promise<string | undefined> {
  // Files in /proc report a size of 0, so a minimum size is given.
  const bytes = await readWhole(disk, path, 64).catch(() => undefined)
  return bytes === undefined ? undefined : new TextDecoder().decode(bytes).trim()
}
