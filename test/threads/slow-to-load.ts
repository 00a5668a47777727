/** As program.ts, but each thread notes when it began and ended loading, which takes a while. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Program } from '../../src/runtime/program.ts'
import { program as base } from './program.ts'

const began = process.hrtime.bigint()
await sleep(200)
const ended = process.hrtime.bigint()

export const program: Program = {
  ...base,
  open: async context => ({ ...await base.open(context), stats: () => ({ began, ended }) })
}
