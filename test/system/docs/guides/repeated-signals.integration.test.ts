/** Under npm and file watchers, a service gets each signal twice. The manual's services must survive the second. */
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { globSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { RingMQ } from '../../../../src/index.ts'
import { Task } from '../../../../src/jobs/index.ts'
import { openBroker } from '../../../broker/kit.ts'
import { follow } from '../../../cli/kit.ts'
import { blocksOf, fileNameOf, root } from '../pages.ts'
import { readersProject } from './project.ts'

t.test('no page or example stops listening after the first signal', async t => {
  const patterns = ['README.md', '{docs,deploy}/**/*.md', 'examples/**/*.{md,js,mjs,cjs,jsx,ts,mts,cts,tsx}']
  const files = globSync(patterns, { cwd: root, exclude: ['**/node_modules'] })
  const listensOnce = /process\s*\.(once|prependOnceListener)\((?!'exit')|\bonce\(process,/
  t.ok(files.includes('docs/guides/stopping.md') && files.some(file => file.startsWith('examples/')))
  t.strictSame(files.filter(file => listensOnce.test(readFileSync(join(root, file), 'utf8'))), [])
})

const asProcess1 = [[], ['--user', '--map-root-user']].map(flags => [...flags, '--pid', '--fork', '--kill-child'])
  .find(flags => spawnSync('unshare', [...flags, 'true']).status === 0)

/** A terminal and systemd signal the whole process group, and a container's runtime only the first process. */
const toGroup = (pid: number): number => -pid
const toChild = (pid: number): number => Number(readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8'))

const starts = {
  // Bash replaces itself with the program, which then also gets the signal that npm passes on.
  'under npm start': { words: ['npm', 'start', '--script-shell', 'bash'], target: toGroup },
  'under node --watch': { words: [process.execPath, '--watch', 'worker.mjs'], target: toGroup },
  'as process 1': asProcess1 && { words: ['unshare', ...asProcess1, process.execPath, 'worker.mjs'], target: toChild }
}

for (const [how, start] of Object.entries(starts)) {
  t.test(`the guide's worker finishes its job ${how}`, { skip: !start && 'needs PID namespaces' }, async t => {
    const { address } = await openBroker(t)
    await using client = new RingMQ({ brokers: address })
    const { code } = blocksOf('docs/guides/job-workers.md', 'js').find(block => fileNameOf(block) === 'worker.mjs')!
    const cwd = await readersProject()
    writeFileSync(join(cwd, 'worker.mjs'), code.replace('127.0.0.1:9092', address))
    writeFileSync(join(cwd, 'package.json'), JSON.stringify({ scripts: { start: 'node worker.mjs' } }))
    const [command, ...args] = start!.words
    for (const signal of ['SIGINT', 'SIGTERM'] as const) {
      const id = await new Task(client.jobs(), { topic: 'videos' }).put({ file: 'intro.mov' }, { keep: '1h' })
      const env = { ...process.env, NODE_OPTIONS: '', npm_config_update_notifier: 'false' }
      const child = spawn(command!, args, { cwd, env, detached: true })
      const closed = once(child, 'close')
      await follow(child).until(/encoding/)
      process.kill(start!.target(child.pid!), signal)
      await closed
      t.equal((await client.jobs().status(id)).state, 'done', signal)
    }
  })
}
