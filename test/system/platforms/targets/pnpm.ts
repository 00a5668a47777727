import { join } from 'node:path'
import { testInstallation } from '../package-manager.ts'
import { packageFile, Project } from '../project.ts'
import type { Target } from '../target.ts'
import { npmTools } from '../tools.ts'

export const target: Target = {
  about: 'an installation by pnpm, in which a package finds only what it declares',
  isLight: false,
  async run (t) {
    const project = new Project()
    const pnpm = ['node', join(await npmTools('pnpm@10.34.10'), 'pnpm/bin/pnpm.cjs')]
    await project.output([...pnpm, 'add', '--store-dir', 'store', '--no-hoist', await packageFile()])
    await testInstallation(t, project, [...pnpm, 'exec'])
  }
}
