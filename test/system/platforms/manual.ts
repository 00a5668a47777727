/** Targets take their files from the guides, so that they try what a reader would copy. */
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { blocksOf, fileNameOf, root } from '../docs/pages.ts'
import { Project } from './project.ts'

export const esbuild = join(root, 'node_modules/.bin/esbuild')

export function saveGuideFiles (project: Project, page: string, change = (code: string) => code, folder = '.'): void {
  for (const block of blocksOf(page, 'js', 'ts')) project.write(`${folder}/${fileNameOf(block)}`, change(block.code))
}

/** Bundles the program of the guide to bundlers. @returns a project that has only the bundle */
export async function deployBundle (project: Project): Promise<Project> {
  const [guide, deployed] = ['docs/guides/bundlers.md', new Project()] as const
  saveGuideFiles(project, guide)
  await project.output(blocksOf(guide, 'sh')[0]!.code.trim().split(' ').toSpliced(0, 2, esbuild))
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
