/** Input as people and Windows save it gives the bodies that were meant, or an error that names the remedy. */
import { Readable } from 'node:stream'
import t from 'tap'
import { readLines, readWhole } from '../../../src/cli/terminal/bodies.ts'

const options = { bytesMax: 1000 }
const utf16 = (text: string): Buffer => Buffer.from(text, 'utf16le')
const latin1 = (text: string): Buffer => Buffer.from(text, 'latin1')

async function linesOf (input: string | Buffer, chunkBytes: number): Promise<string[]> {
  const bytes = Buffer.from(input)
  const chunks = Array.from(
    { length: Math.ceil(bytes.length / chunkBytes) },
    (_, i) => bytes.subarray(i * chunkBytes, (i + 1) * chunkBytes)
  )
  return (await Array.fromAsync(readLines(Readable.from(chunks), options))).flat().map(line => line.bytes.toString())
}

const savers: Record<string, (text: string) => string | Buffer> = {
  'UTF-8': text => text,
  'no last line end': text => text.trimEnd(),
  'a mark': text => `\ufeff${text}`,
  'joined files with marks': text => text.replaceAll(/^/gm, '\ufeff'),
  CRLF: text => text.replaceAll('\n', '\r\n'),
  'last blank lines': text => `${text}\n \r\n`,
  PowerShell: text => utf16(`\ufeff${text.replaceAll('\n', '\r\n')}`),
  'UTF-16 BE': text => utf16(`\ufeff${text}`).swap16()
}

t.test('however the lines are saved and the chunks are cut, the bodies are the same', async t => {
  const samples = [
    ['{"to":"Zoë 🙂"}', '{"a":[1]}'],
    ['[1,2]', '[{}]'],
    ['', '# a', '[INFO] a {', '', ' [12:00:00,1] b,'],
    ['{main} started [ok]', '', '{main} waits for a,', '{{name}} has a 5" disk'],
    ['[[main]] started [ok]']
  ]
  for (const [form, save] of Object.entries(savers)) {
    for (const lines of samples) {
      for (const bytes of [1, 3, 1000]) t.strictSame(await linesOf(save(`${lines.join('\n')}\n`), bytes), lines, form)
    }
  }
})

t.test('a blank line between JSON is no body', async t => {
  t.strictSame(await linesOf('\n{}\n\n \n{}', 3), ['{}', '{}'])
})

t.test('input that would become broken bodies is refused before its first line', async t => {
  const json = { to: 'anna', items: [1, 2] }
  const refused: Array<[string | Buffer, RegExp]> = [
    [JSON.stringify(json, null, 2), /line 1 is only a part.*--whole/],
    [utf16(`\ufeff\r\n${JSON.stringify([json], null, 4)}`), /line 2 is only a part/],
    [`// a comment\n${JSON.stringify(json, null, 2)}`, /line 2 is only a part/],
    ['{"a": {"b": 1}\n, "c": 2}', /line 1 is only a part/],
    ['```json\n{}\n```', /line 1 is not JSON/],
    ["{'a': 1,\n 'b': 2}", /line 1 is only a part/],
    ['{ a: 1,\n  b: 2 }', /line 1 is only a part/],
    ['[1,\n2]', /line 1 is only a part/],
    ['{"a":1},\n{"a":2}', /line 1 is only a part/],
    [`${'{}\n'.repeat(20)}{"a": "cut o\n`, /line 21 is only a part/],
    [`${JSON.stringify([json, json])}\n\n`, /one JSON list.*--whole.*jq/],
    [latin1('a\ngrüße\n'), /line 2 is not text in UTF-8.*--raw/],
    [utf16('a\nb\n'), /line 1 is not text in UTF-8/],
    ['a\rb\r', /\\r alone/]
  ]
  for (const [input, cause] of refused) {
    const passed: unknown[] = []
    const read = async (): Promise<void> => {
      for await (const lines of readLines(Readable.from([Buffer.from(input)]), options)) passed.push(...lines)
    }
    await t.rejects(read(), cause)
    t.strictSame(passed, [])
  }
})

t.test('the whole input keeps its bytes, unless it is JSON that consumers could not parse', async t => {
  const whole = async (bytes: Buffer, raw = false) => await readWhole(Readable.from([bytes]), { ...options, raw })
  const json = '{\n  "to": "Zoë"\n}'
  for (const bytes of [Buffer.from(json.replaceAll('\n', '\r\n')), Buffer.of(0xff, 0xfe, 0x7b, 0, 13, 10)]) {
    t.strictSame(await whole(bytes), bytes)
  }
  for (const bytes of [Buffer.from(`\ufeff${json}`), utf16(`\ufeff${json}`)]) {
    t.equal((await whole(bytes)).toString(), json)
    t.strictSame(await whole(bytes, true), bytes)
  }
  for (const bytes of [latin1(json), utf16(json)]) await t.rejects(whole(bytes), /save it as UTF-8, or add --raw/)
})
