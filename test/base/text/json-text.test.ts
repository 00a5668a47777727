import t from 'tap'
import { type JsonPath, JsonText, parseKeeping, writeJson } from '../../../src/base/text/json-text.ts'

const isBody = (path: JsonPath): boolean => path.at(-1) === 'body'
const rewritten = (source: string): string => writeJson(parseKeeping(source, isBody))

t.test('a kept field is written as it was typed', async t => {
  for (const body of [
    '1541815603606036481',
    '[1.0,-0,1E3,1e999,0.10]',
    '{"b":1,"10":2,"2":3,"b":4}',
    '{"body":{"__proto__":[]}}',
    String.raw`"\u00e9 \/ \" ,]}: \\"`,
    'null'
  ]) {
    const source = `{"body":${body},"children":[{},"a,b",[1,2],{"body":${body}}]}`
    t.equal(rewritten(source), source)
  }
})

t.test('only the white space between tokens is removed', async t => {
  t.equal(rewritten('{ "b\\u006fdy" :\r\n\t[ 1.0 , " a " ] , "other": 1.0 }'), '{"body":[1.0," a "],"other":1}')
  t.equal(new JsonText(' 1.0\n').text, '1.0')
})

t.test('the last of repeated fields counts, as in JSON.parse', async t => {
  t.equal(rewritten('{"body":1.0,"body":2.0}'), '{"body":2.0}')
  t.equal(rewritten('{"a":{"body":1.0},"a":{},"b":[{"body":1}],"b":null}'), '{"a":{},"b":null}')
})

t.test('invalid JSON is rejected, also within a kept field', async t => {
  for (const source of ['{"body":[1 2]}', '{"body":"a', '']) t.throws(() => rewritten(source), SyntaxError)
})

t.test('missing values are written as JSON.stringify writes them', async t => {
  t.equal(writeJson({ a: undefined, b: [undefined, new JsonText('1.0')] }), '{"b":[null,1.0]}')
})
