/** What a service manager or `kill %1` does to a broker that npm started. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync } from 'node:fs'
import { join, resolve } from 'node:path'
import t from 'tap'
import { temporaryFolder } from '../../broker/kit.ts'

t.test('SIGTERM to npm stops the broker in order', async t => {
  const dataDir = join(await temporaryFolder(t), 'data')
  const child = spawn('npm', ['start', '--silent', '--', '--bind-port', '0', '--threads', '1', '--data-dir', dataDir], {
    cwd: resolve(import.meta.dirname, '../../..'),
    env: { ...process.env, NODE_OPTIONS: '' },
    stdio: ['ignore', 'pipe', 'ignore'],
    detached: true
  })
  t.teardown(() => {
    try {
      process.kill(-child.pid!, 'SIGKILL')
    } catch {}
  })
  const ended = once(child, 'close')
  let output = ''
  for await (const text of child.stdout.setEncoding('utf8').iterator({ destroyOnReturn: false })) {
    if (/is ready on/.test(output += text)) break
  }
  child.stdout.resume()
  child.kill('SIGTERM')
  // stdout closes when the last process that has it is gone: a broker left behind would keep this waiting.
  t.strictSame(await ended, [0, null])
  t.notOk(readdirSync(join(dataDir, 'meta')).includes('running'))
})
