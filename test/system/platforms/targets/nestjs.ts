import { cpSync, readFileSync } from 'node:fs'
import { installFramework, saveGuideFiles } from '../manual.ts'
import { cli, packageFile, Project } from '../project.ts'
import type { Target } from '../target.ts'

/** `nest new` runs these templates. It can be told the module system only at a prompt, so they are run directly. */
const variants = [
  { about: 'NestJS 11 with Jest', templates: '11.0.9', flags: [] },
  { about: 'NestJS 12 with Jest', templates: '12.0.17', flags: ['--type=cjs'] },
  { about: 'NestJS 12 with Vitest', templates: '12.0.17', flags: ['--type=esm'] }
]

const forVitest = (code: string): string => code.replaceAll('jest.', 'vi.').replace(/(from '\.\/.*)'/g, "$1.js'")

export const target: Target = {
  about: 'new NestJS projects with their own test configuration',
  isLight: false,
  async run (t) {
    t.jobs = variants.length
    for (const { about, templates, flags } of variants) {
      t.test(about, { timeout: t.options.timeout! }, async t => {
        const [tools, project] = [new Project(), new Project()]
        await installFramework(
          tools,
          `@nestjs/schematics@${templates}`,
          '@angular-devkit/schematics-cli@19.2.19',
          'typescript@6.0.3'
        )
        await tools.output([
          'node_modules/.bin/schematics',
          '@nestjs/schematics:application',
          '--name=shop',
          '--strict',
          ...flags
        ])
        cpSync(tools.path('shop'), project.folder, { recursive: true })
        await installFramework(project, await packageFile())
        saveGuideFiles(project, 'docs/guides/nestjs.md', flags.includes('--type=esm') ? forVitest : undefined, 'src')
        t.match(await project.output(['npm', 'test']), /Tests:? +2 passed/)

        const edit = (name: string, change: (code: string) => string): void =>
          project.write(`src/${name}`, change(readFileSync(project.path(`src/${name}`), 'utf8')))
        edit(
          'app.module.ts',
          code =>
            "import { RemindersService, RemindersTube } from './reminders.service.js'\n" +
            "import { RingMQModule } from './ringmq.module.js'\n" +
            code.replace('imports: [', '$&RingMQModule, ').replace(
              'providers: [',
              '$&RemindersTube, RemindersService, '
            )
        )
        edit('main.ts', code => code.replace(/app\.listen\(.*\)/, "app.enableShutdownHooks().listen(0, '127.0.0.1')"))
        await project.output(['npm', 'run', 'build'])
        const broker = await project.startBroker(t)
        const env = { RINGMQ_BROKER: broker.address }
        const app = project.start(t, ['node', 'dist/main.js'], env)
        await project.output(['node', cli, 'jobs', 'put', 'reminders', '"anna"', '--broker', broker.address])
        await app.until(/reminder to anna/)
        await app.end('SIGTERM')
        t.equal(app.stderr(), '', 'the built application runs a job and stops')
        await broker.end('SIGTERM')
      })
    }
  }
}
