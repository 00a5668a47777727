import { join } from 'node:path'
import { root } from '../../package/kit.ts'
import { Project } from '../project.ts'
import type { Target } from '../target.ts'
import { npmTools } from '../tools.ts'

const silent = { code: 0, output: '' }
/** What V8 has in Node.js 22, apart from `DisposableStack`, which test/tidy.test.ts therefore forbids. */
const lib = ['es2024', 'esnext.disposable', 'es2025.collection', 'es2025.iterator', 'esnext.array']

export const target: Target = {
  about: 'the sources use no API that Node.js 22.15 lacks, and TypeScript 5 accepts their types',
  isLight: true,
  async run (t) {
    const [project, tools] = await Promise.all([
      Project.install(),
      npmTools('@types/node@22.15.35', 'typescript@5.9.3')
    ])
    const types = join(tools, '@types')

    project.write(
      'sources.json',
      JSON.stringify({
        extends: join(root, 'tsconfig.json'),
        compilerOptions: { target: 'es2024', lib, typeRoots: [types] },
        include: [join(root, 'src'), join(root, 'node_modules/@types/node/ffi.d.ts')]
      })
    )
    const compiler = join(root, 'node_modules/typescript-native/bin/tsc')
    t.same(await project.run(['node', compiler, '-p', 'sources.json', '--checkers', '1']), silent, 'all sources')

    project.write(
      'older.ts',
      "export { startBroker } from 'ringmq'\nexport { RingMQ } from 'ringmq/client'\nexport { Task } from 'ringmq/jobs'\n"
    )
    const flags = '--noEmit --strict --skipDefaultLibCheck --module commonjs --target es2022 --lib es2022'.split(' ')
    const older = ['node', join(tools, 'typescript/bin/tsc'), ...flags, '--typeRoots', types, 'older.ts']
    t.same(await project.run(older), silent, 'a project with the older module resolution')
  }
}
