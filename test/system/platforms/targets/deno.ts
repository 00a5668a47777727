import { join } from 'node:path'
import { testOtherRuntime } from '../other-runtime.ts'
import type { Target } from '../target.ts'
import { npmTools } from '../tools.ts'

export const target: Target = {
  about: 'the SDK, the job library and the client commands on Deno',
  isLight: true,
  async run (t) {
    const name = `@deno/linux-${process.arch}-glibc`
    await testOtherRuntime(t, 'Deno', [join(await npmTools(`${name}@2.9.10`), name, 'deno'), 'run', '--allow-all'])
  }
}
