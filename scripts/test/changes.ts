/** Asks Git what has changed recently. Outside a repository, nothing has. */
import { execFileSync } from 'node:child_process'

/** A day's work is about this many commits. */
const commitsMax = 40

/** Returns the paths that a Git command prints. */
export function gitPaths (command: string, ...args: string[]): string[] {
  try {
    const options = { encoding: 'utf8', maxBuffer: 2 ** 26, stdio: 'pipe' } as const
    return execFileSync('git', [command, '-z', ...args], options).split('\0').slice(0, -1)
  } catch {
    return []
  }
}

/** Returns the paths that each of the last commits has changed, the newest commit first. */
export function commitPaths (count: number, head = 'HEAD'): string[][] {
  // Each commit begins with a slash, which no path does.
  const text = gitPaths('log', `-${count}`, '--no-merges', '--name-only', '--format=tformat:/', head).join('\0')
  return text.split(/(?:^|\0)\/(?=\0|$)/).slice(1).map(paths => paths.split(/\0\n?/).slice(1))
}

/** Returns the paths of each recent change: first those that are not committed, and then the commits, newest first. */
export const recentChanges = (): string[][] => [
  [...gitPaths('diff', '--name-only', 'HEAD', '--'), ...gitPaths('ls-files', '--others', '--exclude-standard')],
  ...commitPaths(commitsMax)
]
