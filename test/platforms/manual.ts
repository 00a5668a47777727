/** Targets take their files from the guides, so that they try what a reader would copy. */
import { blocksOf, fileNameOf } from '../docs/pages.ts'
import type { Project } from './project.ts'

export function saveGuideFiles (project: Project, page: string, change = (code: string) => code, folder = '.'): void {
  for (const block of blocksOf(page, 'js', 'ts')) project.write(`${folder}/${fileNameOf(block)}`, change(block.code))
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
