import t from 'tap'
import { parseFlow } from '../../../src/cli/jobs/flow-file.ts'

const flow = `{
  "tube": "refund", "idempotencyKey": 1541815603606036481, "keep": 0, "priority": 5.0,
  "body": { "order": 1541815603606036481, "amount": 1.0, "10": "é", "2": [] },
  "children": [{ "tube": "a", "body": "a \\"text\\"" }, { "tube": "a", "body": null }, { "tube": "a" }]
}
`

t.test('bodies and ids stay as typed, however the file was saved', async t => {
  const windows = `\uFEFF${flow.replaceAll('\n', '\r\n')}`
  for (const bytes of [Buffer.from(flow), Buffer.from(windows), Buffer.from(windows, 'utf16le')]) {
    const jobs = parseFlow(bytes)
    t.same(jobs.map(({ body }) => String(body)), [
      'a "text"',
      'null',
      '',
      '{"order":1541815603606036481,"amount":1.0,"10":"é","2":[]}'
    ])
    t.hasStrict(jobs.at(-1), { uniqueId: '1541815603606036481', priority: 5 })
  }
})

t.test('children inherit the key and the priority', async t => {
  const children = [{ tube: 'a' }, { tube: 'a', key: 'ben', priority: 1024 }]
  const jobs = parseFlow(Buffer.from(JSON.stringify({ tube: 'a', key: 'anna', priority: 5, children })))
  t.same(jobs.map(({ key, priority }) => [key, priority]), [['anna', 5], ['ben', 1024], ['anna', 5]])
})

t.test('an option that is null counts as absent', async t => {
  t.same(
    parseFlow(Buffer.from('{"tube":"a","key":null,"children":null,"onChildFailure":null}')),
    parseFlow(Buffer.from('{"tube":"a"}'))
  )
})

t.test('a large number in the wrong place is explained', async t => {
  t.throws(() => parseFlow(Buffer.from('1541815603606036481')), /the flow must be an object/)
  t.throws(() => parseFlow(Buffer.from('{"tube":"a","onChildFailure":1e999}')), /allowed: fail, run/)
})
