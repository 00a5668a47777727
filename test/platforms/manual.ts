/** Targets take their files from the guides, so that they try what a reader would copy. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../package/kit.ts'
import type { Project } from './project.ts'

export const readGuide = (name: string): string => readFileSync(join(root, 'docs/guides', `${name}.md`), 'utf8')

/** Saves each code block that begins with a file's name in a comment. */
export function saveGuideFiles (project: Project, guide: string, change = (code: string) => code): void {
  for (const [, name, code] of readGuide(guide).matchAll(/^```\w+\n\/\/ (\S+)\n([^]*?)^```$/gm)) {
    project.write(name!, change(code!))
  }
}
