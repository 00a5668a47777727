import { join } from 'node:path'
import { embeddingProject } from '../flags.ts'
import type { Target } from '../target.ts'
import { installNode, npmTools, oldestNode } from '../tools.ts'
import { testWorkload } from '../workload.ts'

export const target: Target = {
  about: 'an embedded broker under tsx, --test, --watch, --inspect and --permission',
  isLight: false,
  async run (t) {
    const tsx = join(await npmTools('tsx@4.23.16'), 'tsx/dist/cli.mjs')
    const oldest = await installNode(oldestNode)
    const project = await embeddingProject()
    for (const node of [oldest, 'node']) {
      t.match(await project.output([node, tsx, 'app.mjs']), 'status 200', 'tsx')
      t.match(await project.output([node, '--test', 'app.mjs']), 'status 200', '--test')

      const env = { NODE_OPTIONS: '--inspect=127.0.0.1:0 --use-openssl-ca --import="./open port.cjs"' }
      const inspected = await project.output([node, 'app.mjs'], env)
      t.same(inspected.match(/Debugger listening|status \d+/g), ['Debugger listening', 'status 200'], '--inspect')

      const watching = project.start(t, [node, '--watch', 'app.mjs'])
      t.match(await watching.until(/(Completed|Failed) running/), 'status 200', '--watch')
      await watching.end('SIGTERM')
    }

    const rights = [
      '--permission',
      `--allow-fs-read=${project.folder}`,
      `--allow-fs-write=${project.folder}`,
      '--allow-addons'
    ]
    const env = { TMPDIR: project.folder }
    await testWorkload(t, project, ['node', ...rights, '--allow-net'], { broker: { dataDir: 'memory' } }, env)
    // This version still lets a restricted process sync its files.
    t.match(await project.run([oldest, ...rights, 'app.mjs']), { code: 1, output: 'the broker needs --allow-worker\n' })
    await testWorkload(
      t,
      project,
      [oldest, ...rights, '--allow-worker'],
      { broker: { dataDir: 'new', threads: 1 } },
      env
    )
  }
}
