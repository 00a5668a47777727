import t from 'tap'
import { decodeText, markedEncoding } from '../../../src/base/text/text-encoding.ts'

const text = '# größe\nnode_id: a\n'
const utf16 = (value: string): Buffer => Buffer.from(value, 'utf16le')

t.test('text comes out the same however it was saved', async t => {
  const forms: Readonly<Record<string, Buffer>> = {
    plain: Buffer.from(text),
    'with a mark': Buffer.from('\ufeff' + text),
    'UTF-16 LE': utf16('\ufeff' + text),
    'UTF-16 BE': utf16('\ufeff' + text).swap16(),
    'lines of Windows': Buffer.from(text.replaceAll('\n', '\r\n')),
    'lines of old Macs': Buffer.from(text.replaceAll('\n', '\r'))
  }
  for (const [name, bytes] of Object.entries(forms)) t.equal(decodeText(bytes), text, name)
})

t.test('what cannot be read is named', async t => {
  t.throws(() => decodeText(Buffer.from(text, 'latin1')), /legacy encoding such as Windows-1252; save it as UTF-8/)
  t.throws(() => decodeText(utf16(text)), /UTF-16 or UTF-32 without a byte-order mark/)
  t.throws(() => decodeText(Buffer.concat([utf16('\ufeffa'), Buffer.from('b')])), /damaged UTF-16LE/)
  t.equal(markedEncoding(Buffer.from('a')), undefined)
  t.equal(markedEncoding(Buffer.alloc(0)), undefined)
})
