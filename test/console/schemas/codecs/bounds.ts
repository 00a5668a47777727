/** A program that uses both codecs and drives them to each bound. Its test forbids code generation. */
import assert from 'node:assert/strict'
import { avroCodec } from '../../../../src/console/schemas/avro/avro-codec.ts'
import { longBytes } from '../../../../src/console/schemas/avro/binary.ts'
import { protobufSchema } from '../../../../src/console/schemas/protobuf/protobuf-schema.ts'
import { avro, decode, hex, proto3, protoText, record, refusal, sentAndShown } from './kit.ts'

const refuses = (reason: RegExp, work: () => unknown): void => assert.match(refusal(work), reason)
const times = (count: number, make: (index: number) => string): string =>
  Array.from({ length: count }, (_, index) => make(index + 1)).join('')
const arrayOf = (items: unknown, count: number): string =>
  decode(avro({ type: 'array', items }), Buffer.from([...longBytes(count), 0]))

const order = protobufSchema({ text: protoText('order') }).message()
assert.match(sentAndShown(order, '{"known": {"at": "2026-01-01"}}'), /"at":"2026-01-01T00:00:00Z"/)
assert.equal(sentAndShown(protobufSchema({ text: protoText('legacy') }).message('Item'), '{"ratio":1}'), '{"ratio":1}')
assert.equal(sentAndShown(avro(record('R', { 'a;throw 1': 'int' })), '{"a;throw 1":1}'), '{"a;throw 1":1}')

refuses(/more than 2097152 characters/, () => proto3('', { large: ' '.repeat(2 ** 21) }))
refuses(/nested/, () => avroCodec({ text: '['.repeat(100_000) + ']'.repeat(100_000) }))
refuses(/nested/, () => proto3('message A {'.repeat(10_000)))
refuses(/too many fields/, () => proto3(`message A { ${times(5000, n => `bool f${n} = ${n};`)} }`))
refuses(/too many/, () => proto3(times(3000, n => `option features.f${n} = A; message M${n} {}`)))
assert.equal(proto3(times(19_999, n => `message M${n} {}`)).message([19_998]).name, 'M19999')
refuses(/20000 types/, () => proto3(times(100_000, n => `message M${n} {}`)))
refuses(/20000 types/, () => protobufSchema({ text: hex('2200'.repeat(700_000)).toString('base64') }))
refuses(/20000 types/, () => avro(Array(500_000).fill([])))
refuses(/too long/, () => proto3(`message ${'A'.repeat(501)} {}`))
refuses(/1 to 500 characters/, () => avro(record('A'.repeat(501), {})))

assert.equal(arrayOf(record('Empty', {}), 250_000).length, 750_001)
refuses(/more than 250000 values/, () => arrayOf('null', 250_001))
refuses(/more than 250000 values/, () => decode(order, hex('1a00'.repeat(100_000))))
refuses(/exceed 16 MiB/, () => arrayOf(record('R', { ['n'.repeat(500)]: 'null' }), 40_000))
const padded = avro({ type: 'array', items: record('R', { text: 'string' }, { text: 'x'.repeat(2 ** 20) }) })
refuses(/exceed 16 MiB/, () => padded.encode(`[${'{},'.repeat(20)}{}]`))

const endless = avro(record('R', { next: 'R' }, { next: {} }))
refuses(/deeper than 200/, () => decode(endless, hex('')))
refuses(/deeper than 200/, () => endless.encode('{}'))
refuses(/deeper than 200/, () => order.encode(`{"known":{"value":${'['.repeat(999)}${']'.repeat(999)}}}`))
const chain = proto3('message A { A a = 1; }').message()
const deepest = chain.encode(`${'{"a":'.repeat(200)}{}${'}'.repeat(200)}`)
refuses(
  /deeper than 200/,
  () => decode(chain, Buffer.from([0x0a, deepest.length | 0x80, deepest.length >> 7, ...deepest]))
)
refuses(/recursion depth/, () => decode(chain, hex('13'.repeat(100_000))))

// Each level doubles the branches that a writer could try.
const twins = avro(record('A', { next: ['A', record('B', { next: ['A', 'B'] })] }))
refuses(/values/, () => twins.encode(`${'{"next":'.repeat(60)}1${'}'.repeat(60)}`))
const decimal = proto3('import public "confluent/type/decimal.proto";').message()
refuses(/more than 1000 digits/, () => decode(decimal, hex('0a0101 18ffffffff07')))
refuses(/expected a decimal/, () => decimal.encode('1e999999999'))
