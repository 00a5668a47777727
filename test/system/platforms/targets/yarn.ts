import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { testInstallation } from '../package-manager.ts'
import { packageFile, Project } from '../project.ts'
import type { Target } from '../target.ts'
import { npmTools } from '../tools.ts'

export const target: Target = {
  about: "an installation by Yarn with Plug'n'Play, which loads packages from archives",
  isLight: false,
  async run (t) {
    const project = new Project()
    const yarn = ['node', join(await npmTools('@yarnpkg/cli-dist@4.19.0'), '@yarnpkg/cli-dist/bin/yarn.js')]
    // Yarn does not read npm's settings.
    const npmRegistryServer = (await project.output(['npm', 'config', 'get', 'registry', '--silent'])).trim()
    // As docs/reference/platforms.md advises.
    const packageExtensions = { '@peculiar/asn1-x509@*': { dependencies: { asn1js: '^4.1.0' } } }
    project.write('.yarnrc.yml', JSON.stringify({ npmRegistryServer, packageExtensions, globalFolder: 'store' }))
    project.write('yarn.lock', '')
    await project.output([...yarn, 'add', `ringmq@file:${await packageFile()}`])
    t.notOk(existsSync(project.path('node_modules')))
    await testInstallation(t, project, [...yarn, 'exec'])
  }
}
