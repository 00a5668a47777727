/**
 * Names the life of the page cache that holds a folder's unsynced data. It ends with a reboot, but also when the file
 * system is mounted again or the folder is replaced, as when a snapshot is restored. All three count as a new boot.
 */
import { readWhole } from './checked-file.ts'
import type { Disk } from './disk.ts'

/**
 * These file systems create `/sys/fs/<type>/<device>` when they are mounted, and sysfs gives each new folder a higher
 * inode number. Unlike a mount id, that number is the same in every container that shares the mount.
 */
const typesInSysfs = ['ext4', 'xfs', 'f2fs']

/** Returns undefined if the operating system does not identify its boots. */
export async function readBootId (disk: Disk, folder: string): Promise<string | undefined> {
  const boot = await readText(disk, '/proc/sys/kernel/random/boot_id')
  if (boot === undefined) return undefined
  const { device = 0, id, createdMs } = (await disk.stat(folder))!
  return [boot, device, id, createdMs, await mountOf(disk, device)].join(' ')
}

async function mountOf (disk: Disk, device: number): Promise<number | undefined> {
  // See makedev(3): twelve bits of the major number lie between the two parts of the minor number.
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
