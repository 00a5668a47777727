import t from 'tap'
import { LongText, Output } from '../../../src/console/api/output.ts'
import { addCsvLine } from '../../../src/console/api/search/csv.ts'

const textOf = (output: Output): string => Buffer.concat([...output.chunks()]).toString()

t.test('a long text is written exactly as its string would be', async t => {
  for (const text of ['a"€😀\0\n'.repeat(30_000), `${' '.repeat(200_000)}=1`, `a${' '.repeat(200_000)}=1`]) {
    for (const [field, encoding] of [['text', 'utf8'], ['base64', 'base64']] as const) {
      const messageWith = (content: unknown) => {
        const value = { [field]: content, size: 1, truncated: undefined }
        return { partition: 0, offset: 1, timestamp: 2, key: null, value, headers: [{ name: '"', value }] }
      }
      const bytes = Buffer.from(text)
      const [long, plain] = [messageWith(new LongText(bytes, encoding)), messageWith(bytes.toString(encoding))]
      t.ok(textOf(new Output().addJson({ items: [long] })) === JSON.stringify({ items: [plain] }), field)
      const [longLine, plainLine] = [long, plain].map(message => {
        const output = new Output()
        addCsvLine(output, message, true)
        return textOf(output)
      })
      t.ok(longLine === plainLine, `${field} as CSV`)
    }
  }
})
