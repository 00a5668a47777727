import t from 'tap'
import { avroCodec } from '../../../../src/console/schemas/avro/avro-codec.ts'
import { decodeWith } from '../../../../src/console/schemas/schema.ts'
import { avro, decode, hex, record, refusal, sentAndShown } from './kit.ts'

const logical = (type: string, logicalType: string, rest = {}): object => ({ type, logicalType, ...rest })
const price = logical('bytes', 'decimal', { precision: 6, scale: 2 })
const micros = logical('long', 'timestamp-micros')
const connect = (type: string, name: string, rest = {}): object => ({ type, 'connect.name': name, ...rest })

t.test('values are printed exactly, and give the same bytes again', async t => {
  const cases: Array<[schema: unknown, bytes: string, json: string]> = [
    ['long', 'feffffffffffffffff01', '9223372036854775807'],
    ['float', 'cdcccc3d', '0.1'],
    ['double', '0000000000000080', '-0.0'],
    [['null', 'double'], '02 000000000000f87f', '"NaN"'],
    [['string', 'double'], '02 000000000000f87f', '{"double":"NaN"}'],
    [['int', 'long'], '0202', '{"long":1}'],
    [['int', { type: 'map', values: 'int' }], '02 02 06696e74 02 00', '{"map":{"int":1}}'],
    [record('__proto__', { ['__proto__']: 'int', constructor: 'int' }), '0204', '{"__proto__":1,"constructor":2}'],
    [{ type: 'map', values: 'int' }, '02 125f5f70726f746f5f5f 02 00', '{"__proto__":1}'],
    [price, '040080', '"1.28"'],
    [price, '0280', '"-1.28"'],
    [logical('fixed', 'decimal', { name: 'F', size: 3, precision: 6, scale: 3 }), 'fffff6', '"-0.010"'],
    [logical('bytes', 'big-decimal'), '06 020c 05', '"12e+3"'],
    [logical('fixed', 'uuid', { name: 'F', size: 16 }), 'ab'.repeat(16), '"abababab-abab-abab-abab-abababababab"'],
    [
      logical('fixed', 'duration', { name: 'F', size: 12 }),
      '01000000 02000000 ffffffff',
      '{"months":1,"days":2,"milliseconds":4294967295}'
    ],
    [logical('int', 'date'), '01', '"1969-12-31"'],
    [logical('int', 'time-millis'), '02', '"00:00:00.001"'],
    [logical('long', 'time-micros'), '01', '-1'],
    [micros, '01', '"1969-12-31T23:59:59.999999Z"'],
    [micros, 'feffffffffffffffff01', '9223372036854775807'],
    [logical('long', 'timestamp-nanos'), 'feffffffffffffffff01', '"2262-04-11T23:47:16.854775807Z"'],
    [logical('long', 'local-timestamp-millis'), '02', '"1970-01-01T00:00:00.001"'],
    [logical('string', 'date'), '0261', '"a"'],
    [connect('long', 'io.debezium.time.MicroTimestamp'), '02', '"1970-01-01T00:00:00.000001"'],
    [connect('long', 'io.debezium.time.NanoTime'), '02', '"00:00:00.000000001"'],
    [
      connect('bytes', 'org.apache.kafka.connect.data.Decimal', { 'connect.parameters': { scale: '1' } }),
      '0205',
      '"0.5"'
    ],
    [record('io.debezium.data.VariableScaleDecimal', { scale: 'int', value: 'bytes' }), '04 0232', '"0.50"']
  ]
  for (const [schema, bytes, json] of cases) {
    t.equal(decode(avro(schema), hex(bytes)), json)
    t.same(avro(schema).encode(json), hex(bytes), json)
  }
  t.equal(decode(avro({ type: 'array', items: 'int' }), hex('03 04 0204 02 06 00')), '[1,2,3]', 'blocks with sizes')
})

t.test('values are accepted as people type them', async t => {
  const cases: Array<[schema: unknown, typed: string, shown: string]> = [
    [['null', 'long'], '"9223372036854775807"', '9223372036854775807'],
    ['int', ' 1.0e3\r\n', '1000'],
    [['null', price], '20.5', '"20.50"'],
    [['null', micros], '5', '"1970-01-01T00:00:00.000005Z"'],
    [micros, '"2026-06-01 12:00+02:00"', '"2026-06-01T10:00:00.000000Z"'],
    [['null', 'string'], '{"string":"a"}', '"a"'],
    [['float', 'double', 'long'], '9007199254740993', '{"long":9007199254740993}'],
    [[record('x.A', { a: 'int' }), record('x.B', { b: 'int' })], '{"b":1}', '{"x.B":{"b":1}}'],
    [[record('x.A', {}), record('x.B', {})], '{"B":{}}', '{"x.B":{}}'],
    [
      record(
        'R',
        { a: ['null', 'string'], b: price, c: ['int', 'null'], d: ['double', 'int'] },
        { a: 'x', b: 'ÿ', d: 1 }
      ),
      '{}',
      '{"a":"x","b":"-0.01","c":null,"d":{"double":1}}'
    ]
  ]
  for (const [schema, typed, shown] of cases) t.equal(sentAndShown(avro(schema), typed), shown)
})

t.test('errors name the field, and nothing is rounded or dropped', async t => {
  const line = record('Line', { price, at: ['null', micros], count: ['null', 'int'], data: ['null', 'bytes'] })
  const order = avro(record('Order', { lines: { type: 'array', items: ['null', line] } }))
  const cases = {
    '': 'lines[0].price: the field is missing, and it has no default',
    '"prise":1': 'lines[0]: Line has no field "prise"; did you mean price?',
    '"price":1.234': 'lines[0].price: expected at most 2 digits after the point, but found 1.234',
    '"price":10000': 'lines[0].price: expected at most 4 digits before the point',
    '"price":1,"count":2147483648': 'lines[0].count: expected a number from -2147483648 to 2147483647',
    '"price":1,"count":""': 'lines[0].count: expected a whole number',
    '"price":1,"at":"2026-02-30"': 'lines[0].at: expected a number or a text like',
    '"price":1,"at":"2026-02-03T00:00:00.0000001Z"': 'lines[0].at: expected a number or a text like',
    '"price":1,"data":"hello!"': 'lines[0].data: expected bytes in base64',
    price: 'the value is not JSON'
  }
  for (const [fields, reason] of Object.entries(cases)) {
    t.match(refusal(() => order.encode(`{"lines":[{${fields}}]}`)), reason)
  }
  t.equal(refusal(() => decode(order, hex('02 02 08 00'))), 'lines[0].price: the message ends too early')
  t.equal(decodeWith(order, hex('00 00'), 'value', {}).warning, 'the schema describes only 1 of 2 bytes')
  t.match(refusal(() => avro(record('R', { a: 'int' }, { a: null })).encode('{}')), 'its default does not fit')
})

t.test('references come in any order, and a file may have comments', async t => {
  const envelope = { ...record('db.Envelope', { before: ['null', 'Value'], after: { type: 'db.Value' } }), doc: 'a//b' }
  const text = `/* "licence */\r\n// note\r\n${JSON.stringify(envelope)}`
  const references = new Map([
    ['value.avsc', JSON.stringify(record('db.Value', { state: 'State' }))],
    ['State', '{"type": "enum", "name": "State", "symbols": ["NEW"]}']
  ])
  t.equal(decode(avroCodec({ text, references }), hex('0000')), '{"before":null,"after":{"state":"NEW"}}')
  t.equal(
    refusal(() => avroCodec({ text })),
    'the field db.Envelope.before is invalid: the type "Value" is not defined'
  )
})
