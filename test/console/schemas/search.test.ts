/** How the filters of a search judge decoded keys and values. */
import t from 'tap'
import { type FilterQuery, filtersOf } from '../../../src/console/api/search/filter.ts'
import type { Codec } from '../../../src/console/schemas/codec.ts'
import { jsonCodec } from '../../../src/console/schemas/json-schema.ts'
import { protobufSchema } from '../../../src/console/schemas/protobuf/protobuf-schema.ts'
import { decodeWith } from '../../../src/console/schemas/schema.ts'
import { TypedKey, type Verdict } from '../../../src/console/schemas/typed-key.ts'
import { frameOf } from '../../../src/console/schemas/wire.ts'
import { avro, decode, hex, proto3, record, refusal, sentAndShown } from './codecs/kit.ts'

const logical = (type: string, logicalType: string, more = {}) => ({ type, logicalType, ...more })
const debezium = (type: string, name: string) => ({ type, 'connect.name': `io.debezium.${name}` })
const inAvro = (type: unknown): Codec => avro(record('R', { a: type }))
const imports = ['timestamp', 'duration', 'any', 'wrappers'].map(name => `google/protobuf/${name}`)
  .concat('google/type/date', 'google/type/timeofday', 'confluent/type/decimal')
const message = (fields: string): Codec => {
  const used = imports.filter(path =>
    fields.toLowerCase().includes(path.replaceAll('/', '.').replace('wrappers', 'int'))
  )
  return proto3(
    `${used.map(path => `import "${path}.proto";`).join('')} message M { ${fields} } enum E { X = 0; Y = 1; }`
  ).message()
}
const inProto = (type: string): Codec => message(`${type} a = 1;`)
const uuid = '0b9e7a52-3c1d-4e0f-8a6b-5d2c9f1e4a70'
const bareUuid = uuid.toUpperCase().replaceAll('-', '')

/** Three lists, each separated by `|`. */
type Expected = [matching: string, failing: string, unjudged?: string]

function sorted (expected: Expected, judge: (text: string) => Verdict): string[] {
  const texts = expected.join('|').split('|').filter(Boolean)
  return [true, false, undefined].slice(0, expected.length)
    .map(kind =>
      texts.filter(text => kind === undefined ? typeof judge(text) === 'string' : judge(text) === kind).join('|')
    )
}

const holds = (codec: Codec, bytes: Uint8Array, condition: string): Verdict =>
  filtersOf({ json: [condition] })[0]!.decoded!.value!(decodeWith(codec, bytes, 'value', {}))

t.test('conditions compare by value, or say that they cannot', async t => {
  const [six, millis] = ['"2026-06-01T18:00:00Z"', logical('long', 'timestamp-millis')]
  const atSix =
    '=2026-06-01T20:00:00+02:00|=2026-06-01 18:00|="2026-06-01 13:00 -05"|>2026-06|<2026-06-01T18:00:00.000000001Z'
  const notSix = '>2026-06-01 18:00|<2026-06-01T19:00+01:00|=2026-06-01|=null'
  const cases: Array<[Codec, string, ...Expected]> = [
    [inAvro(millis), six, `${atSix}|=1780336800000|~T18|!=null`, notSix, '>yesterday|=2026-02-30|>18:00'],
    [inAvro(['null', 'string', millis]), '1780336800000', `${atSix}|.long=1780336800000`, notSix],
    [inAvro(['null', millis]), 'null', '=null|!=2026-06-01', '>2026-06-01|<2026-06-01'],
    [inAvro(millis), '9223372036854775807', '>9999-12-31', '<2026-06-01'],
    [inAvro(logical('long', 'timestamp-nanos')), six, `${atSix}|<1780336800000000001`, notSix],
    [
      inAvro(debezium('long', 'time.MicroTimestamp')),
      six,
      '=2026-06-01 18:00|=1780336800000000',
      '',
      '>2026-06-01 18:00+02'
    ],
    [inAvro(debezium('string', 'time.ZonedTimestamp')), '"2026-06-01T21:00:00+03:00"', atSix, notSix, '>1'],
    [inAvro(debezium('string', 'time.ZonedTime')), '"18:00:00Z"', '=20:00+02:00|>9:00', '>18:00'],
    [inAvro(logical('int', 'date')), '20605', '=2026-06-01|=20605|>=2026-06-01T00:00Z', '>20605', '>1.6.2026'],
    [inAvro(debezium('long', 'time.NanoTime')), '"18:00"', '=18:00|>9:30|=64800000000000', '>18:00', '>6pm'],
    [inAvro(logical('bytes', 'decimal', { scale: -3 })), '1000', '=1000|="1000.0"|=+1e3|>.5', '!=1000', '=1,000|>a'],
    [inAvro('long'), '9007199254740993', '="9007199254740993"|!=a', '=9007199254740992', '>2026-06-01'],
    [inAvro('boolean'), 'true', '=True|!=FALSE', '!=TRUE|=null', '=1|!=yes'],
    [inAvro('float'), '0.1', '=0.1|=0.10000000149011612', '>0.1'],
    [inAvro('double'), '"Infinity"', '>1e300|=Infinity', '=NaN'],
    [inAvro('bytes'), '"/w=="', '=_w', '=AA=='],
    [inAvro(logical('string', 'uuid')), `"${uuid}"`, `=${bareUuid}`, '=order-17'],
    [inAvro('string'), '"1e3"', '=1e3', '=1000'],
    [inProto('google.protobuf.Timestamp'), six, atSix, notSix, '>1780336800'],
    [inProto('google.protobuf.Duration'), '"10.5s"', '=10.5s|>9s|>-11s', '<9s', '>1m'],
    [inProto('google.protobuf.Int64Value'), '17', '=17|="17.0"|>9', '=18'],
    [inProto('google.type.Date'), '{"year":2026,"month":6,"day":1}', '=2026-06-01|.month=6', '>2026-06-01', '=20605'],
    [inProto('google.type.TimeOfDay'), '{"hours":18}', '=18:00|>9:00', '>18:00'],
    [inProto('confluent.type.Decimal'), '"1e3"', '=1000', '>1000'],
    [inProto('E'), '"X"', '=X|=0|!=Z', '=1|=Y|=Z'],
    [inProto('google.protobuf.Any'), '{"type_url":"x/Other"}', '.type_url~Other', '', '.id=1'],
    [jsonCodec, '"2026-06-01T21:00:00+03:00"', atSix, notSix, '>1780336800000|>noon'],
    [jsonCodec, '1780336800000', '>1', '', '>2026-06-01|=2026-06-01 18:00'],
    [jsonCodec, `["${uuid}","18:00:00",{}]`, `[*]=${bareUuid}|[1]>9:00`, '[*]=a', '[2]=a']
  ]
  for (const [codec, json, ...expected] of cases) {
    t.same(sorted(expected, test => holds(codec, codec.encode(`{"a":${json}}`), `a${test}`)), expected, json)
  }
  for (const [time, ...expected] of [
    ['2026-06-02T03:00:00+09:00', atSix, notSix, '>1780336800000'],
    ['2026-06-01T18:00:10.50Z', '=2026-06-01 23:30:10.5+05:30', '=2026-06-01 18:00:10']
  ] as Array<[string, ...Expected]>) {
    const plain = { offset: 0, timestamp: 0, key: null, headers: [], value: Buffer.from(`{"a":"${time}"}`) }
    t.same(sorted(expected, test => filtersOf({ json: [`a${test}`] })[0]!.matches(plain)), expected, 'plain JSON')
  }
})

t.test('a key is found in every spelling, with or without a window', async t => {
  const cases: Array<[Codec, ...Expected]> = [
    [message('int64 shop_id = 1; E e = 2;'), '{"shop_id": 17}|{"e":0,"shopId":"17"}|{"shopId":1.7e1,"e":"X"}', '{}|17'],
    [inProto('map<int64, bytes>'), '{"a":{"-1":"/w==","-2":""}}|{"a":{"-2":"","-1":"_w"}}', '{"a":{"-2":""}}'],
    [inProto('confluent.type.Decimal'), '{"a":"20.50"}|{"a":20.5}', '{"a":205}'],
    [avro(record('K', { a: 'long', b: 'string' }, { b: 'x' })), '{"a":1}|{"b":"x","a":"1"}', '{"a":1,"b":"X"}'],
    [avro('long'), '9007199254740993|"9007199254740993"', '9007199254740992'],
    [avro(['int', 'long', 'string']), '{"long":17}|17', '"17"'],
    [avro('string'), '"a@2026-01-01"|a@2026-01-01', 'b'],
    [avro(logical('string', 'uuid')), `"${uuid}"|${bareUuid}`, uuid.replace('0', '1')],
    [avro(logical('long', 'timestamp-micros')), '1780336800000000|2026-06-01 20:00+02', '2026-06-01 20:00'],
    [inAvro(debezium('string', 'time.ZonedTimestamp')), '{"a":"2026-06-01T18:00:00Z"}|{"a":"2026-06-01 19:00+01"}', ''],
    [jsonCodec, '{"a":1.0,"b":["\\u00eb"]}|{"b":["ë"],"a":1}', '{"a":1}|{"a":1,"b":{"0":"ë"}}']
  ]
  for (const [codec, ...expected] of cases) {
    const [json] = expected[0].split('|')
    for (const window of ['', '0000019b76daa800', '0000019b76daa800 00000002', '0000019b76daa801 0000019b76daa800']) {
      const stored = decodeWith(codec, Buffer.concat([codec.encode(json!), hex(window)]), 'key', {})
      const all: Expected = window === ''
        ? expected
        : [`${expected[0]}|${json}@${stored.rest}|${json}@2026-01-01 01:00+01`, `${json}@2026-01-02`]
      t.same([stored.warning, sorted(all, text => new TypedKey(text).judge(stored))], [undefined, all], json!)
    }
  }
})

function judgePlain (query: FilterQuery, bytes: Uint8Array): Verdict {
  const filter = filtersOf(query)[0]!
  return filter.mayMatch(Buffer.from(bytes)) &&
    filter.matches({ offset: 0, timestamp: 0, key: bytes, value: bytes, headers: [] })
}

t.test('a key without a schema is found as a number, and before a window', async t => {
  const cases: Array<[string, ...Expected]> = [
    ['0000000000000011', '17', '0|017|17@2026-01-01'],
    ['ffffffef', '-17', '4294967279'],
    ['31323334', '1234', '825373492'],
    ['0000000000000100 0000019b76daa800', '256|256@2026-01-01', '0|256@2026-01-02'],
    ['6162 0000019b76daa801 0000019b76daa800', 'ab|ab@2026-01-01 01:00+01', 'a|ab@2026-01-02'],
    ['6162 0000000000000011', '', 'ab|17']
  ]
  for (const [bytes, ...expected] of cases) {
    t.same(sorted(expected, key => judgePlain({ key }, hex(bytes))), expected, bytes)
  }
  t.equal(judgePlain({ key: '17', decode: false }, hex('00000011')), false)
  t.equal(frameOf({ key: hex('0000000000000011 0000019b76daa800'), value: null, headers: [] }, 'key'), undefined)
})

t.test('plain JSON is searched as Connect and Python write it', async t => {
  const decimal = { name: 'org.apache.kafka.connect.data.Decimal', parameters: { scale: '2' } }
  const envelope = (type: object, a: unknown): string =>
    JSON.stringify({ schema: { fields: [{ field: 'a', ...type }] }, payload: { a } })
  const cases: Array<[string, ...Expected]> = [
    [envelope(decimal, 'B9A='), '=20|>19.99|=B9A=', '!=20.00|>20'],
    [envelope(decimal, 20.5), '=20.50', '>21'],
    [envelope({ items: decimal }, [null, '/w==']), '[*]=-0.01', '[*]>0'],
    [envelope({ name: 'io.debezium.time.Date' }, 20605), '=2026-06-01|=20605|>2026-05', '>20605', '=2026-02-30'],
    ['{"payload": {"a": true, "b": NaN}}', '=true|=True', '!=True'],
    ['{"payload": {"a": "\\"[NaN]", "b": -Infinity\n}}', '~[NaN]', '=1'],
    ['{"payload": {"a": 1, "b": "cut', '', '', '=1|>0'],
    ['{"payload": {"a": 1780336800000}}', '=1780336800000', '=open', '=2026-06-01T18:00:00Z|!=2026-06-01'],
    ['[INFO] 1', '', '=1']
  ]
  for (const [json, ...expected] of cases) {
    t.same(sorted(expected, test => judgePlain({ json: [`payload.a${test}`] }, Buffer.from(json))), expected, json)
  }
})

t.test('a uuid is sent only in the form that all readers accept', async t => {
  for (const codec of [logical('string', 'uuid'), debezium('string', 'data.Uuid')].map(avro)) {
    t.match(refusal(() => codec.encode('"order-17"')), 'expected a UUID')
    t.equal(sentAndShown(codec, `"${bareUuid}"`), `"${uuid.toUpperCase()}"`)
    t.equal(decode(codec, hex('0261')), '"a"', 'what is stored is still shown')
  }
})

t.test('an unusual part hides no other part', async t => {
  const between = (type: unknown): Codec => avro(record('R', { id: 'int', a: type, z: 'int' }))
  const among = (type: string): Codec => message(`int32 id = 1; ${type} a = 2; int32 z = 3;`)
  const required = 'message M { optional int32 id = 1; required string a = 2; optional int32 z = 3; }'
  const cases: Array<[string, Codec, string, matching: string, unjudged: string]> = [
    ['UTF-8', between('string'), '04 0452e9 06', 'z=3|a~R', 'a=Ré|a!=Ré'],
    ['UTF-8', between({ type: 'map', values: 'int' }), '04 04 02e902 026b04 00 06', 'z=3|a.k=2', 'a.é=1'],
    ['no symbol', between({ type: 'enum', name: 'E', symbols: ['X'] }), '04 08 06', 'z=3', 'a=X'],
    ['neither', between('boolean'), '04 07 06', 'z=3', 'a=true'],
    ['32 bits', between(logical('int', 'date')), '04 8080808040 06', 'z=3', 'a>1'],
    ['digits', between(logical('bytes', 'decimal')), `04 8010${'01'.repeat(1024)} 06`, 'z=3', 'a>1'],
    ['too early', between(logical('bytes', 'big-decimal')), '04 00 06', 'z=3', 'a>1'],
    ['no branch', between(['null', 'int']), '04 08 06', 'id>1', 'a=1|z=3'],
    ['too early', between({ type: 'array', items: 'int' }), '04 06 02', 'a[0]=1', 'a[*]=2|a[2]=1|z=3'],
    ['values', between({ type: 'array', items: 'null' }), '04 feffff0f 00 06', 'id>1', 'z=3'],
    ['only 3 of 4', between('int'), '04 02 06 0a', 'z=3', ''],
    ['UTF-8', among('string'), '0802 120252e9 1803', 'z=3|a~R', 'a=Ré'],
    ['UTF-8', among('map<string, int32>'), '0802 12050a01e91001 1803', 'z=3|a[*]=1', 'a.é=1'],
    ['wire type', among('M'), '0802 1001 1803', 'z=3', 'a.id=1'],
    ['too early', among('M'), '0802 1203080118 1803', 'z=3|a.id=1', 'a.z=0'],
    ['too early', among('google.protobuf.Timestamp'), '0802 120108 1803', 'z=3', 'a>2026-01-01'],
    ['too early', among('google.protobuf.Any'), '0802 12080a014d1203080118 1803', 'z=3|a.id=1', 'a.z=0'],
    ['too early', among('string'), '0802 120952', 'id>1', 'z=0'],
    ['required', protobufSchema({ text: required }).message(), '0802 1803', 'z=3', 'a=x'],
    ['UTF-8', jsonCodec, Buffer.from('{"id":2,"a":"Ré","z":NaN}', 'latin1').toString('hex'), 'z=NaN', 'a=Ré']
  ]
  for (const [reason, codec, bytes, matching, unjudged] of cases) {
    const expected: Expected = [`id=2|${matching}`, 'id=1', unjudged]
    t.same(sorted(expected, test => holds(codec, hex(bytes), test)), expected, bytes.slice(0, 40))
    t.match(decodeWith(codec, hex(bytes), 'value', {}).warning, reason)
  }
  const marked = '{"text":"R\uFFFD","base64":"Uuk=","@unreadable":"a: the string is not valid UTF-8"}'
  t.equal(inAvro('string').read(hex('0452e9')).json, `{"a":${marked}}`)
  const many = among('repeated string').read(hex(`0802${'1201e9'.repeat(2000)}`))
  t.match(many.json, /^{"id":2.*more than 1000 unreadable parts/)
})
