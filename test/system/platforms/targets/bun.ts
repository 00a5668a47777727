import { join } from 'node:path'
import { testOtherRuntime } from '../other-runtime.ts'
import type { Target } from '../target.ts'
import { npmTools } from '../tools.ts'

export const target: Target = {
  about: 'the SDK, the job library and the client commands on Bun',
  isLight: true,
  async run (t) {
    const name = `@oven/bun-linux-${process.arch.replace('arm', 'aarch')}`
    await testOtherRuntime(t, 'Bun', [join(await npmTools(`${name}@1.5.0`), name, 'bin/bun')])
  }
}
