/** A broker that runs from its sources strips their types on every thread, which takes much time and memory. */
import { cpSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { runProgram } from '../../../bench/process-stats.ts'
import type { RingMQ } from '../../../src/client/index.ts'
import type { Task } from '../../../src/jobs/index.ts'

export interface Sdk {
  readonly RingMQ: typeof RingMQ
  readonly Task: typeof Task
}

/**
 * Compiles a checkout, whose own `dist` may be out of date, into a folder whose start script runs the result.
 * @returns the checkout's SDK, because where the work lands depends on both sides
 */
export async function compile (checkout: string, folder: string): Promise<Sdk> {
  const flags = ['-p', 'tsconfig.build.json', '--noCheck', '--declaration', 'false', '--outDir', join(folder, 'src')]
  await runProgram(process.execPath, ['node_modules/typescript-native/bin/tsc', ...flags], {
    cwd: checkout,
    withinMs: 120_000
  })
  const manifest = readFileSync(join(checkout, 'package.json'), 'utf8')
  writeFileSync(join(folder, 'package.json'), manifest.replaceAll('src/cli/main.ts', 'src/cli/main.js'))
  cpSync(join(checkout, 'scripts'), join(folder, 'scripts'), { recursive: true })
  symlinkSync(resolve(checkout, 'node_modules'), join(folder, 'node_modules'))
  return { ...await import(join(folder, 'src/jobs/index.js')), ...await import(join(folder, 'src/client/index.js')) }
}
