#!/usr/bin/env -S node --v8-pool-size=0 --no-concurrent-sparkplug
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

// The allocator inside the CRC package reads this when it loads. It would take a huge page of 2 MiB for a few bytes.
process.env.MIMALLOC_ALLOW_THP ??= '0'

// A broker would keep the other commands in memory for as long as it runs.
const args = process.argv.slice(2)
const { brokerProgram, runWith } = await import('./base-program.ts')
const program = args[0] === 'broker' ? brokerProgram() : (await import('./program.ts')).buildProgram()
process.exitCode = await runWith(program, args)
