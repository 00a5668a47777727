/** Runs programs in a process of their own, because their host replaces its timers and sockets. */
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { Finding } from './history.ts'
import type { Program } from './program.ts'

export type Failure = Finding & { readonly seed: number, readonly program: Program }

/** @param flags  those of `run.ts` */
export async function failuresOf (...flags: string[]): Promise<Failure[]> {
  const command = ['--max-semi-space-size=64', join(import.meta.dirname, 'run.ts'), '--json', ...flags]
  const { stdout } = await promisify(execFile)(process.execPath, command, { maxBuffer: 2 ** 26 })
  return stdout.split('\n').filter(line => line !== '').map(line => JSON.parse(line))
}
