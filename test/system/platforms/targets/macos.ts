import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { cli, Project } from '../project.ts'
import { testStorage } from '../storage.ts'
import type { Target } from '../target.ts'
import { testWorkload } from '../workload.ts'

export const target: Target = {
  about: 'imitated macOS, with paths that are too long for a socket',
  isLight: false,
  async run (t) {
    const project = await Project.install()
    const folder = 'Application Support '.padEnd(120, 'x')
    mkdirSync(project.path(folder))
    const node = ['node', '-r', join(import.meta.dirname, '../../../storage/disk/other-systems.cjs')]
    const env = { IMITATE: 'darwin', TMPDIR: project.path(folder) }
    await testWorkload(t, project, node, { broker: { dataDir: join(folder, 'embedded'), threads: 2 } }, env)
    await testStorage(t, project, { ringmq: [...node, cli], env, folder })
  }
}
