import t from 'tap'
import { logText } from '../../../src/base/logging/log-text.ts'

const line = (fields: object): string =>
  logText(JSON.stringify({ level: 'warn', time: '2026-11-21T08:38:03.526Z', node: 'broker-1', ...fields }) + '\n')

t.test('a line has the message first, then its fields', async t => {
  t.equal(
    line({ thread: 1, topic: 'orders', config: { a: '1' }, note: 'two words', msg: 'said' }),
    '08:38:03.526 broker-1 warn  said  thread=1 topic=orders config={"a":"1"} note="two words"\n'
  )
  t.equal(line({ msg: 'said' }), '08:38:03.526 broker-1 warn  said\n')
})

t.test('an error has its stack below the line', async t => {
  t.equal(
    line({ error: { type: 'Error', message: 'boom', stack: 'Error: boom\n    at here' }, msg: 'failed' }),
    '08:38:03.526 broker-1 warn  failed\n    Error: boom\n        at here\n'
  )
  t.equal(line({ error: 'boom', msg: 'failed' }), '08:38:03.526 broker-1 warn  failed  error=boom\n')
})

t.test('text of users stays in its place', async t => {
  for (const text of ['\x1b[2J', '\u009b2J', 'a\nb', '\u202e', '\u2028']) {
    const written = line({ topic: text, error: { stack: `at ${text.replace('\n', '')}` }, msg: `closed: ${text}` })
    t.match(written, /^[\x20-\x7e]+\n {4}[\x20-\x7e]+\n$/, encodeURIComponent(text))
  }
})
