import { join } from 'node:path'
import { cli, Project } from '../project.ts'
import { testStorage } from '../storage.ts'
import type { Target } from '../target.ts'

export const target: Target = {
  about: "Linux with Windows' rules for files and sockets",
  isLight: true,
  async run (t) {
    const ringmq = ['node', '-r', join(import.meta.dirname, '../../../storage/disk/other-systems.cjs'), cli]
    await testStorage(t, await Project.install(), { ringmq, env: { IMITATE: 'win32,open-files' } })
  }
}
