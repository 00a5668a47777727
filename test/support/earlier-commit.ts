/** Earlier commits of this checkout, each in a folder of its own: to run what users ran then. */
import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, renameSync, rmSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { peersRoot, projectRoot } from './folders.ts'

/** False in a shallow clone, and in a copy without git. */
export const hasCommit = (revision: string): boolean =>
  spawnSync('git', ['cat-file', '-e', `${revision}^{commit}`], { cwd: projectRoot }).status === 0

/** Unpacks the commit into a folder that borrows the packages of this checkout. @returns the folder */
export function checkOut (revision: string): string {
  const git = (...args: string[]): Buffer => execFileSync('git', args, { cwd: projectRoot, maxBuffer: 2 ** 30 })
  const commit = git('rev-parse', '--verify', `${revision}^{commit}`).toString().trim()
  const root = join(peersRoot, 'commits', commit)
  if (!existsSync(join(root, 'node_modules'))) {
    // Test files run side by side: the folder appears whole or not at all.
    const unpacked = `${root}.${process.pid}`
    mkdirSync(unpacked, { recursive: true })
    execFileSync('tar', ['-x', '-C', unpacked], { input: git('archive', commit) })
    symlinkSync(join(projectRoot, 'node_modules'), join(unpacked, 'node_modules'))
    try {
      renameSync(unpacked, root)
    } catch (error) {
      rmSync(unpacked, { recursive: true })
      if (!existsSync(join(root, 'node_modules'))) throw error
    }
  }
  return root
}
