/** `ringmq top` in a real terminal, which util-linux's `script` provides. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import t from 'tap'
import { openBroker } from '../broker/kit.ts'
import { builtCommand } from '../support/start-command.ts'
import { until } from '../support/until.ts'

const [redraw, leave] = ['\x1b[H', '\x1b[?25h\x1b[?1049l']
const needsLinux = { skip: process.platform !== 'linux' && 'needs the script of Linux', timeout: 300_000 }

t.test('it redraws, outlasts its broker, and restores the screen when q is typed', needsLinux, async t => {
  const broker = await openBroker(t, { threads: 1, monitorIntervalMs: 1000 })
  const command = `"${process.execPath}" "${builtCommand()}" top --interval 100ms --broker ${broker.address}`
  const terminal = spawn('script', ['-qec', command, '/dev/null'], { env: { ...process.env, TERM: 'xterm' } })
  t.teardown(() => terminal.kill())
  const closed = once(terminal, 'close')
  let output = ''
  terminal.stdout.setEncoding('utf8').on('data', text => (output += text))
  await until(() => output.split(redraw).length > 2, 'a second screen')
  await broker.close()
  await until(() => output.includes('ECONNREFUSED'), 'the screen names the failure')
  terminal.stdin.write('tq')
  t.same(await closed, [0, null])
  t.ok(output.endsWith(leave))
})
