/** Targets take their files from the guides, so that they try what a reader would copy. */
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { blocksOf, fileNameOf, isForJest, root } from '../docs/pages.ts'
import { Project } from './project.ts'

export const esbuild = join(root, 'node_modules/.bin/esbuild')

export function saveGuideFiles (project: Project, page: string, change = (code: string) => code, folder = '.'): void {
  for (const block of blocksOf(page, 'js', 'ts')) project.write(`${folder}/${fileNameOf(block)}`, change(block.code))
}

export function saveJestFiles (project: Project, change = (code: string) => code): void {
  for (const block of blocksOf('docs/guides/embedding.md', 'js').filter(isForJest)) {
    project.write(fileNameOf(block)!, change(block.code))
  }
}

/** Calls the guide's function, and also uses a codec and a schedule. */
const invocation = `
await client.admin().ensureTopic({ name: 'orders', config: { 'ringmq.dedup': 'id' } })
await handler({ id: 17 })
await client.producer({ compression: 'zstd' }).send({ topic: 'orders', value: 'a lamp' })
await client.jobs().setSchedule('nightly', { topic: 'reports', body: '' }, { cron: '0 3 * * *' })
await client.close()
console.log('sent')
`

/** Bundles the serverless guide's function with that guide's command. @returns a project that has only the bundle */
export async function deployBundle (project: Project): Promise<Project> {
  const [guide, deployed] = ['docs/guides/serverless.md', new Project()] as const
  project.write('order.mjs', blocksOf(guide, 'js')[0]!.code + invocation)
  const command = blocksOf(guide, 'sh').find(({ code }) => code.startsWith('npx esbuild'))!
  await project.output(command.code.trim().split(' ').toSpliced(0, 2, esbuild))
  cpSync(project.path('out'), deployed.folder, { recursive: true })
  return deployed
}

/** A framework can take longer to install than `Project.install` allows. */
export async function installFramework (project: Project, ...packages: string[]): Promise<void> {
  await project.output([
    'npm',
    'install',
    '--ignore-scripts',
    '--no-audit',
    '--no-fund',
    '--prefer-offline',
    ...packages
  ])
}
