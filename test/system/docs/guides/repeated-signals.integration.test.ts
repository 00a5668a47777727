/** Under npm and file watchers, a service gets each signal twice. The manual's services must survive the second. */
import { spawn } from 'node:child_process'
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

t.setTimeout(600_000)

t.test('no page or example stops listening after the first signal', async t => {
  const files = globSync(['README.md', 'docs/**/*.md', 'examples/**/*.{mjs,mts,js,ts}'], { cwd: root })
  const listensOnce = (file: string) => /process\.once\((?!'exit')/.test(readFileSync(join(root, file), 'utf8'))
  t.strictSame(files.filter(listensOnce), [])
})

t.test("the guide's worker finishes its job under npm start, when its whole process group gets a signal", async t => {
  const { address } = await openBroker(t)
  await using client = new RingMQ({ brokers: address })
  const { code } = blocksOf('docs/guides/job-workers.md', 'js').find(block => fileNameOf(block) === 'worker.mjs')!
  const cwd = await readersProject()
  writeFileSync(join(cwd, 'worker.mjs'), code.replace('127.0.0.1:9092', address))
  writeFileSync(join(cwd, 'package.json'), JSON.stringify({ scripts: { start: 'node worker.mjs' } }))
  for (const signal of ['SIGINT', 'SIGTERM'] as const) {
    const id = await new Task(client.jobs(), { topic: 'videos' }).put({ file: 'intro.mov' }, { keep: '1h' })
    // Bash replaces itself with the program, which then also gets the signal that npm passes on.
    const env = { ...process.env, NODE_OPTIONS: '', npm_config_update_notifier: 'false' }
    const npm = spawn('npm', ['start', '--script-shell', 'bash'], { cwd, env, detached: true })
    const closed = once(npm, 'close')
    await follow(npm).until(/encoding/)
    process.kill(-npm.pid!, signal)
    await closed
    t.equal((await client.jobs().status(id)).state, 'done', signal)
  }
})
