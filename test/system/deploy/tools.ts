/** The programs that render and check the files in deploy/. `.ci/run` installs those from conda-forge into .peers. */
import { spawnSync } from 'node:child_process'
import { delimiter, join } from 'node:path'
import { peersRoot, projectRoot } from '../../support/folders.ts'
import { runProgram } from '../../support/process-stats.ts'

export const deployRoot = join(projectRoot, 'deploy')
export const chart = join(deployRoot, 'helm/ringmq')

export const env = {
  PATH: [join(peersRoot, 'kubernetes/bin'), process.env.PATH, join(peersRoot, 'deploy/bin')].join(delimiter)
}

/** Returns tap's option that skips a test unless all programs are installed. CI must have them. */
export function needs (...programs: string[]): { skip: string | false } {
  const missing = programs.filter(program => spawnSync('which', [program], { env }).status !== 0)
  return { skip: missing.length > 0 && process.env.CI !== 'true' && `${missing.join(', ')} is not installed` }
}

/** Returns all that the program printed. @throws if it fails */
export async function run (program: string, ...args: string[]): Promise<{ stdout: string, stderr: string }> {
  return await runProgram(program, args, { withinMs: 120_000, env })
}
