/** The page's pure helpers: what it makes of clients' text, of numbers, and of requests. */
import { execFileSync } from 'node:child_process'
import t from 'tap'
import { hexDump, rawBytes, textOf } from '../../../src/console/ui/text/bytes.ts'
import { fairWidths } from '../../../src/console/ui/text/column-widths.ts'
import { type Call, curl, urlOf } from '../../../src/console/ui/text/command.ts'
import {
  atLeast,
  byteRateLimit,
  bytes,
  dateTime,
  duration,
  relative,
  sum
} from '../../../src/console/ui/text/format.ts'
import { indentedJson } from '../../../src/console/ui/text/json.ts'
import { pairsOf } from '../../../src/console/ui/text/pairs.ts'
import { visible } from '../../../src/console/ui/text/visible.ts'

const awkward = '-it\'s $(echo x) `y` "z" \\n 100%d !! <b>\n\r\u001b[2J\u202egpj.7\u200b\u{e0041}é😀'

t.test('hidden characters become visible, and ordinary text stays', async t => {
  t.equal(visible('a\0b\u001b\u007f\u202ec\ud800\ufeff'), 'a‹NUL›b‹ESC›‹U+007F›‹U+202E›c‹U+D800›‹U+FEFF›')
  t.equal(visible('a\n\tb\r'), 'a‹LF›‹TAB›b‹CR›')
  t.equal(visible('a\n\tb\r', { keepsLines: true }), 'a\n\tb‹CR›')
  t.equal(visible('<b>é שלום 👩\u200d💻'), '<b>é שלום 👩\u200d💻')
  t.equal(visible('ad\u200dmin'), 'ad‹U+200D›min')
})

t.test('a limit keeps its unit, and a partial count is a lower bound', async t => {
  t.same([1e7, 2 ** 20, 1234.5].map(byteRateLimit), ['10 MB/s', '1 MiB/s', '1,235 B/s'])
  t.same([0, 2].map(atLeast), ['–', '≥ 2'])
})

t.test('short columns leave their space to long ones', async t => {
  t.same(fairWidths([300, 40, 60], [120, 120, 112], 1000), [300, 40, 60])
  t.same(fairWidths([300, 40, 5000], [120, 120, 120], 1000), [300, 40, 660], 'the longest is cut first')
  t.same(fairWidths([300, 40, 300], [120, 120, 150], 100), [120, 40, 150], 'a narrow table scrolls')
})

t.test('a shell passes the exact request to curl', { skip: process.platform === 'win32' }, async t => {
  const run = (call: Call, login: string[] = []): string[] => {
    const command = curl(call, 'http://[::1]:9092', login)
    t.equal(visible(command, { keepsLines: true }), command, 'the command has no hidden character')
    // The function stands in for curl, and prints its arguments and its input.
    return execFileSync('bash', ['-c', `curl () { printf '%s\\0' "$@"; cat; }\n${command}`], {
      input: '',
      encoding: 'utf8'
    }).split('\0')
  }
  const get = run({ method: 'GET', path: 'groups', query: { search: awkward } }, ['-u', awkward])
  t.same(get.slice(0, 2), ['-u', awkward])
  t.equal(new URL(get[2]!).searchParams.get('search'), awkward)

  const put = run({ method: 'PUT', path: 'users/a', body: { name: awkward, password: 'secret' } })
  t.same(JSON.parse(put[put.indexOf('-d') + 1]!), { name: awkward, password: 'PASSWORD' })

  const post = run({ method: 'POST', path: 'tubes/a/jobs', body: `${awkward}\0end` })
  t.same(post.slice(-4), ['--data-binary', '@-', awkward, 'end'])
})

t.test('a query repeats lists, keeps empty text and omits what is not set', async t => {
  t.equal(
    urlOf({ method: 'GET', path: 'x', query: { a: [0, 1], b: '', c: undefined, d: null } }),
    '/api/v1/x?a=0&a=1&b='
  )
})

t.test('JSON is indented without changing a value', async t => {
  const tokens = indentedJson('{"n":12345678901234567890,"n":["a\\"{,",{ }]}')!
  t.equal(
    tokens.map(token => token.text).join(''),
    '{\n  "n": 12345678901234567890,\n  "n": [\n    "a\\"{,",\n    {}\n  ]\n}'
  )
  t.same(tokens.filter(token => token.kind === 'key').map(token => token.text), ['"n"', '"n"'])
  t.equal(indentedJson('{"cut off'), undefined)
})

t.test('bytes that are not UTF-8 show as text and as hex', async t => {
  const value = { base64: '/0EA', size: 3 }
  t.equal(textOf(value), '\ufffdA\0')
  t.match(hexDump(rawBytes(value)), /^000000 {2}ff 41 00 +\.A\.$/)
})

t.test('numbers are short, and unknown ones are never 0', async t => {
  t.same([0, 12.34, 999.9, 59_900, 3_660_000, 90_000_000, null].map(duration), [
    '0 s',
    '12.3 ms',
    '1 s',
    '1 min',
    '1 h 1 min',
    '1 d 1 h',
    '–'
  ])
  t.same([999, 1024, 1.5 * 2 ** 30].map(bytes), ['999 B', '1 KiB', '1.5 GiB'])
  t.same([relative(0, 5000), relative(65_000, 0)], ['5 s ago', 'in 1 min 5 s'])
  t.equal(dateTime(9e18), '9000000000000000000')
  t.same([[], [null], [1, null, 2]].map(values => sum(values, value => value)), [0, null, 3])
})

t.test('lines of pairs are split at the first separator', async t => {
  t.same(pairsOf('url: http://a\r\n\r\nflag', ':'), [['url', 'http://a'], ['flag', '']])
})
