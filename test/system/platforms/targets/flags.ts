import { existsSync, mkdirSync, renameSync } from 'node:fs'
import { embeddingProject, program } from '../flags.ts'
import { cli } from '../project.ts'
import type { Target } from '../target.ts'

export const target: Target = {
  about: 'a broker in a process that has preloads, other flags or the permission model',
  isLight: true,
  async run (t) {
    const project = await embeddingProject()

    const restricted = ['node', '--no-warnings', '--permission', '--allow-fs-read=*', '--allow-fs-write=*', cli]
    const broker = [...restricted, 'broker', '--bind-port', '0', '--jobs-port', '0']
    const noSyncs = { code: 1, output: /^ringmq: .* permission model forbids syncing files.*\n$/ }
    t.match(await project.run(broker), noSyncs)
    t.match(await project.run([...restricted, 'security', 'init', 'data', 'localhost']), noSyncs)
    t.match(await project.run([...broker, '--data-dir', 'memory']), { code: 1, output: /needs --allow-net\n$/ })
    t.notOk(existsSync(project.path('data')), 'nothing is written')

    const env = { NODE_OPTIONS: '--title=shop --require "./open port.cjs" --input-type=module' }
    const flags = ['--import', './open port.cjs', '--expose-gc', '--input-type', 'module', '-e', program]
    t.equal(await project.output(['node', ...flags], env), 'status 200\n', "a program's flags stay with the program")

    const command = await project.startBroker(t, { ringmq: ['node', '-r', './open port.cjs', cli] })
    t.equal(await command.end('SIGTERM'), 0)
    t.match(
      await command.until(/ready/) + command.stderr(),
      /thread 0 ended: listen EADDRINUSE/,
      'the command tries them'
    )

    mkdirSync(project.path('vendor/node_modules'), { recursive: true })
    renameSync(project.path('node_modules/comlink'), project.path('vendor/node_modules/comlink'))
    project.write(
      'vendor/hooks.mjs',
      `import { registerHooks } from 'node:module'
      const here = { parentURL: import.meta.url }
      registerHooks({ resolve: (name, context, next) => next(name, name.startsWith('comlink') ? here : context) })`
    )
    const output = await project.output(['node', '--import', './vendor/hooks.mjs', 'app.mjs'])
    t.match(output, /Cannot find \w+ 'comlink'[^]*^status 200$/m, 'a preload that finds packages reaches the threads')
  }
}
