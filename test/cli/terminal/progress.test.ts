// own process: it counts resources of the process
import t from 'tap'
import { showProgress } from '../../../src/cli/terminal/progress.ts'

t.test('the bar changes no setting of the terminal, so that a command may end anyhow', async t => {
  const isTTY = t.intercept(process.stderr, 'isTTY', { value: true })
  const written: string[] = []
  t.intercept(process.stderr, 'write', { value: (text: string) => written.push(text) > 0 })
  const listeners = process.listenerCount('SIGINT')
  const bar = await showProgress('{bar} {value}/{total}', 10)
  bar!.update(5)
  t.equal(process.listenerCount('SIGINT'), listeners, 'Ctrl-C keeps its effect')
  bar!.stop()
  const shown = written.join('')
  t.match(shown, /5\/10/)
  // eslint-disable-next-line no-control-regex
  t.notMatch(shown, /\u001b\[\?/, 'neither line wrapping nor the cursor is switched')
  isTTY.restore()
  t.equal(await showProgress('{bar}', 1), undefined, 'nobody watches')
})
