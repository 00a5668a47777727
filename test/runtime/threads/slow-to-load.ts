/** As program.ts, but each thread notes when it began and ended loading, which takes a while. */
import { setTimeout as sleep } from 'node:timers/promises'
import { serveThread } from '../../../src/runtime/threads/serve-thread.ts'
import { type Init, program as base } from './program.ts'

const began = process.hrtime.bigint()
await sleep(200)
const ended = process.hrtime.bigint()

serveThread<Init>({
  ...base,
  open: async context => ({ ...await base.open(context), stats: () => ({ began, ended }) })
})
