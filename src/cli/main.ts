#!/usr/bin/env -S node --v8-pool-size=1 --no-concurrent-sparkplug
/**
 * The program's entry point. Its setup must run before any other module is loaded or any file is used, so the rest is
 * imported dynamically.
 */
import module from 'node:module'
import { availableParallelism } from 'node:os'
import { nodeProblem } from '../base/node-version.ts'

if (nodeProblem !== undefined) {
  console.error(nodeProblem)
  process.exit(1)
}

module.enableCompileCache()

// libuv reads this variable when its thread pool is first used. The pool does the file I/O of all threads, and its
// default size of 4 is too small for the group commits of many logs.
process.env.UV_THREADPOOL_SIZE ??= String(Math.min(Math.max(16, 4 * availableParallelism()), 64))

const { runProgram } = await import('./program.ts')
process.exitCode = await runProgram(process.argv.slice(2))
