import t from 'tap'
import type { ReceivedMessage } from '../../../src/client/reader/fetched-messages.ts'
import { shortBytesMax } from '../../../src/console/api/bytes.ts'
import { type FilterQuery, filtersOf } from '../../../src/console/api/search/filter.ts'

t.test('conditions compare decoded numbers and times exactly', async t => {
  const cases: Array<[json: string, holding: string, failing: string]> = [
    ['9223372036854775807', '=9223372036854775807 >9223372036854775806', '=9223372036854775806 >=9223372036854775808'],
    ['"-9223372036854775808"', '<-9223372036854775807', '=-9223372036854775807'],
    ['"20.50"', '=20.5 =20.50 =2.05e1 ="20.50" >=20.5 >3 ~0.50', '!=20.5 ="20.5" >20.5 ~20.0'],
    ['"0.100000000000000000010"', '>0.1 =0.10000000000000000001 !=0.1', '=0.1 <=0.1'],
    ['"0.00"', '=0 <1e-400', '<0'],
    ['"01234"', '=01234', '=1234'],
    ['"1234"', '=1234', '=01234'],
    ['"2026-12-31T18:00:00.120Z"', '>2026-12-31T18:00:00Z =2026-12-31T18:00:00.12Z >2026-12-31', '>20']
  ]
  for (const [json, holding, failing] of cases) {
    const holds = (test: string): boolean =>
      filtersOf({ json: [`a${test}`] })[0]!.decoded!.value!({ reading: { json: `{"a":${json}}`, restBytes: 0 } }) ===
      true
    t.equal(`${holding} ${failing}`.split(' ').filter(holds).join(' '), holding, json)
  }
})

const message = { offset: 0, timestamp: 5, key: null, value: null, headers: [] }
const finds = (query: FilterQuery, parts: Partial<ReceivedMessage>): boolean =>
  filtersOf(query).every(filter => filter.matches({ ...message, ...parts }) === true)

t.test('a text is found behind the escapes of JSON, wherever it is', async t => {
  const [query, escaped] = [{ contains: ' Müller/2 ' }, Buffer.from(String.raw`"M\u00fcller\/2"`)]
  t.ok(filtersOf(query)[0]!.mayMatch(escaped))
  t.ok(finds(query, { key: escaped }))
  t.ok(finds(query, { headers: [{ key: 'name', value: escaped }] }))
  t.ok(finds(query, { value: Buffer.concat([Buffer.alloc(shortBytesMax - 4), escaped]) }), 'across two pieces')
  t.notOk(finds(query, { value: Buffer.from(String.raw`"M\\u00fcller/2"`) }), 'an escaped backslash begins no escape')
  const reading = { json: JSON.stringify('say "hi"'), restBytes: 0 }
  t.equal(filtersOf({ contains: 'say "hi"' })[0]!.decoded!.value!({ reading }), true)
})

t.test('a header is found as the form for producing writes it', async t => {
  const headers = [{ key: 'trace-id', value: Buffer.from('abc') }]
  for (const text of ['trace-id:abc', 'trace-id: abc', ' trace-id ']) t.ok(finds({ header: [text] }, { headers }), text)
  t.notOk(finds({ header: ['trace-id: ab'] }, { headers }))
})
