import { cli, Project } from '../project.ts'
import { testStorage } from '../storage.ts'
import type { Target } from '../target.ts'
import { debianTools } from '../tools.ts'

export const target: Target = {
  about: 'a real exFAT disk, which has no socket files, no modes and no case',
  isLight: false,
  async run (t) {
    const [project] = await Promise.all([Project.install(), debianTools('exfat-fuse', 'exfatprogs')])
    await project.output(['sh', '-c', 'truncate -s 1G disk.img && mkfs.exfat disk.img && mkdir disk'])
    const device = (await project.output(['losetup', '--find', '--show', 'disk.img'])).trim()
    t.teardown(async () => {
      await project.run(['umount', '--lazy', 'disk'])
      await project.output(['losetup', '--detach', device])
    })
    await project.output(['mount.exfat-fuse', device, 'disk'])
    await testStorage(t, project, { ringmq: ['node', cli], folder: 'disk' })

    const security = ['node', cli, 'security']
    await project.output([...security, 'init', 'disk/security', '127.0.0.1'])
    await project.output([...security, 'issue', 'disk/security', 'billing'])
    const { output } = await project.run([...security, 'issue', 'disk/security', 'Billing', '--if-not-exists'])
    t.match(output, 'cannot give Billing a folder of its own name', "one user does not get another's certificate")
  }
}
