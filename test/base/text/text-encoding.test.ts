import t from 'tap'
import { decodePem, decodeText } from '../../../src/base/text/text-encoding.ts'

const text = '# größe\nnode_id: a\n'
const utf16 = (value: string): Buffer => Buffer.from(value, 'utf16le')

t.test('a byte-order mark overrides the charset', async t => {
  t.equal(decodeText(Buffer.from(text, 'latin1'), 'latin1'), text)
  t.equal(decodeText(Buffer.from(`\ufeff${text}`), 'latin1'), text)
  t.throws(() => decodeText(Buffer.from(text), 'absent'), RangeError)
})

t.test('an error names the encoding that was expected', async t => {
  t.throws(() => decodeText(Buffer.from(text, 'latin1')), /^not UTF-8; save it as UTF-8/)
  t.throws(() => decodeText(Buffer.concat([utf16('\ufeffa'), Buffer.from('b')])), /^not UTF-16LE; save it as UTF-8/)
})

t.test('a PEM file may have any bytes', async t => {
  t.equal(decodePem(Buffer.from('Größe\r\n-----', 'latin1')), 'Gr\ufffd\ufffde\n-----')
  t.equal(decodePem(utf16(`\ufeff${text}`)), text)
})
