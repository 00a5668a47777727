/** Locks each folder that its parent names, and responds with "locked" or the error's message. */
import { RealDisk } from '../../../src/storage/disk/real-disk.ts'
import { lockFolder } from '../../../src/storage/disk/folder-lock.ts'

process.on('message', async ([folder, identity]: [string, string]) => {
  process.send!(await lockFolder(new RealDisk(), folder, identity).then(() => 'locked', ({ message }) => message))
})
process.send!('ready')
