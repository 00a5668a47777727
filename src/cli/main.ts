#!/usr/bin/env node
/**
 * The program's entry point. Its setup must run before any other module is loaded or any file is used, so the rest is
 * imported dynamically.
 */
import module from 'node:module'
import { availableParallelism } from 'node:os'
import { nodeProblem } from '../base/node-version.ts'
import { outlivesTerminal } from './terminal/nohup.ts'
import { applyV8Flags } from './v8-flags.ts'

if (nodeProblem !== undefined) {
  console.error(nodeProblem)
  process.exit(1)
}

if (outlivesTerminal) process.on('SIGHUP', () => {})

const args = process.argv.slice(2)
applyV8Flags(args[0] === 'broker')
module.enableCompileCache?.()

// libuv reads this variable when its thread pool is first used. The pool does the file I/O of all threads, and its
// default size of 4 is too small for the group commits of many logs.
process.env.UV_THREADPOOL_SIZE ??= String(Math.min(Math.max(16, 4 * availableParallelism()), 64))

// Without this, mimalloc, the allocator in the native CRC package, would take a 2 MiB huge page for a few bytes.
process.env.MIMALLOC_ALLOW_THP ??= '0'

// For `ringmq broker`, the other commands are not loaded, because they would stay in memory as long as it runs.
const { brokerProgram, runWith } = await import('./base-program.ts')
const program = args[0] === 'broker' ? brokerProgram() : (await import('./program.ts')).buildProgram()
process.exitCode = await runWith(program, args)
// The channel to a process manager such as PM2 would keep a failed or stopped broker alive, and shown as running.
process.channel?.unref()
