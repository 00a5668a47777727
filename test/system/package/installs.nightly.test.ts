/** The installations that download and compile much: the package from git, and the NestJS example. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { temporaryFolder } from '../../broker/kit.ts'
import { packageFile } from '../platforms/project.ts'
import { copySources, environment, install, root, run } from './kit.ts'
import { installNestExample, testNestExample } from './nestjs.ts'

const folder = await temporaryFolder(t)

t.test('npm installs it from git, with nothing but the tools and libraries of the build', async t => {
  const repository = copySources(join(folder, 'repository'))
  // npm installs all development tools before it builds. Most have no part in that, and would take this test a minute.
  const manifest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as {
    devDependencies: Record<string, string>
  }
  const build = ['typescript-native', 'rolldown', 'esbuild', 'preact', 'preact-iso', '@tanstack/virtual-core', 'uplot']
  const hasTypes = (name: string): boolean => name.startsWith('@types/') || name === '@aws-sdk/client-s3'
  const needed = Object.entries(manifest.devDependencies).filter(([name]) => build.includes(name) || hasTypes(name))
  writeFileSync(
    join(repository, 'package.json'),
    JSON.stringify({ ...manifest, devDependencies: Object.fromEntries(needed) })
  )
  const git = async (...args: string[]): Promise<unknown> =>
    await run('git', ['-c', 'user.name=test', '-c', 'user.email=test@localhost', ...args], { cwd: repository })
  await git('init', '--quiet')
  await git('add', '.')
  await git('commit', '--quiet', '--message', 'package')

  await install(join(folder, 'from-git'), `git+file://${repository}`)
  const { stdout } = await run(process.execPath, ['node_modules/ringmq/dist/cli/main.js', '--version'], {
    cwd: join(folder, 'from-git'),
    env: environment
  })
  t.match(stdout, /^\d+\.\d+\.\d+\n$/)
  t.match(readFileSync(join(folder, 'from-git/node_modules/ringmq/dist/ui/index.html'), 'utf8'), /console\.js/)
})

t.test('the NestJS example', { timeout: 600_000 }, async t => {
  await testNestExample(t, await installNestExample(join(folder, 'nestjs'), await packageFile()))
})
