/** Reads the files of a commit or of the working tree. */
import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

const git = (root: string, args: string[], input?: string): Buffer =>
  execFileSync('git', args, { cwd: root, input, maxBuffer: 2 ** 30 })

/** Returns the paths that a Git command with the flag `-z` prints. */
export const list = (root: string, ...args: string[]): string[] => git(root, args).toString().split('\0')

/** Returns the text of each file, which is empty if the version lacks it. No commit means the working tree. */
export function read (root: string, commit: string | undefined, paths: readonly string[]): string[] {
  if (commit === undefined) {
    return paths.map(path => existsSync(join(root, path)) ? readFileSync(join(root, path), 'utf8') : '')
  }
  const output = git(root, ['cat-file', '--batch=%(objectsize)'], paths.map(path => `${commit}:${path}\n`).join(''))
  let position = 0
  return paths.map(() => {
    const start = output.indexOf('\n', position) + 1
    const header = output.toString('utf8', position, start)
    position = header.endsWith(' missing\n') ? start : start + Number(header) + 1
    return output.toString('utf8', start, position - 1)
  })
}
