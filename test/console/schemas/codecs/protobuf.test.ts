import { create, toBinary } from '@bufbuild/protobuf'
import { FileDescriptorProtoSchema } from '@bufbuild/protobuf/wkt'
import t from 'tap'
import { protobufSchema } from '../../../../src/console/schemas/protobuf/protobuf-schema.ts'
import { compile, decodeFrame } from '../../../../src/console/schemas/schema.ts'
import { decode, hex, proto3, protoText, refusal, sentAndShown } from './kit.ts'

const shop = protobufSchema({ text: protoText('order') })
const [order, known] = [shop.message(), shop.message('Known')]

t.test('what is printed can be sent again', async t => {
  const cases = [
    '{"at":"1969-12-31T23:59:59.000000001Z","took":"-0.500s","mask":"a.bC,d","total":"9223372036854775807"}',
    '{"at":{"seconds":"9223372036854775807","nanos":0}}',
    '{"data":{"__proto__":[null,1.5,{"@type":true},[]]},"value":null}',
    '{"detail":{"@type":"x/shop.v1.Order.Line","sku":"a","parts":[]}}',
    '{"detail":{"@type":"x/google.protobuf.Duration","value":"1s"}}',
    '{"detail":{"type_url":"x/Foreign","value":"CAE="}}',
    '{"@unknown":"eAE="}'
  ]
  for (const json of cases) t.equal(sentAndShown(known, json), json)
  t.equal(
    sentAndShown(
      order,
      '{"id":9223372036854775807,"byName":null,"state":7,"count":0,"__proto__":"_w","constructor":"NaN"}'
    ),
    '{"by_name":{},"order_id":"9223372036854775807","lines":[],"state":7,"count":0,"packed":[],"expanded":[],' +
      '"flags":{},"states":{},"__proto__":"/w==","constructor":"NaN"}'
  )
  t.match(
    sentAndShown(protobufSchema({ text: protoText('legacy') }).message(), '{"id":1,"[tags]":["a"]}'),
    '"[tags]":["a"]'
  )
})

t.test('fields that occur again are merged as the specification says', async t => {
  const codec = proto3('message A { repeated int32 n = 1; oneof o { int32 x = 2; A a = 3; } }').message()
  t.equal(decode(codec, hex('0801 0a020203 1001 1a020804 1a020805')), '{"n":[1,2,3],"a":{"n":[4,5]}}')
})

t.test('errors name the field', async t => {
  const cases = {
    '{"lines":[{},{"sku":1}]}': 'lines[1].sku: expected a string, but found 1',
    '{"by_name":{"a b":{"skus":1}}}': 'by_name["a b"]: shop.v1.Order.Line has no field "skus"; did you mean sku?',
    '{"state":"paid"}': 'state: shop.v1.Order.State has no value "paid"; did you mean PAID?',
    '{"count":-1}': 'count: expected a number from 0 to 4294967295, but found -1',
    '{"card":"a","voucher":{}}': 'only one of card and voucher may be set',
    '{"known":{"total":0.5}}': 'known.total: expected a whole number, but found 0.5',
    null: 'expected an object, but found null'
  }
  for (const [json, reason] of Object.entries(cases)) t.equal(refusal(() => order.encode(json)), reason)
  t.equal(refusal(() => decode(order, hex('1a02 0a05'))), 'lines[0].sku: the message ends too early')
  t.match(refusal(() => decode(order, hex('1200'))), 'order_id: the schema expects the wire type Varint')
  t.equal(
    refusal(() => protobufSchema({ text: protoText('legacy') }).message().encode('{}')),
    'id: the required field is missing'
  )
})

t.test("nested messages are found by Java's indexes and by protoc's", async t => {
  const text = `syntax = "proto3"; enum E { Z = 0; } message First {}
    message Outer { map<string, E> m = 1; message A { int32 a = 1; } message B { string b = 1; } }`
  const schema = await compile('protobuf', { text })
  const nameOf = (bytes: string): unknown => decodeFrame(schema, { id: 1, rest: hex(bytes) }).schema?.name
  t.same(schema.message('B').indexes, [1, 1])
  t.same(['00', '040200 0801', '040202 0a00'].map(nameOf), ['First', 'Outer.A', 'Outer.B'])
  t.same(['040202 0801', '040204 0a00'].map(nameOf), ['Outer.A', 'Outer.B'])
  t.match(refusal(() => schema.message([2])), 'no message with the indexes 2')
  t.match(refusal(() => schema.message('C')), 'choose one of First, Outer, Outer.A, Outer.B')
})

t.test("schemas are read as Confluent's registry returns them", async t => {
  const schema = proto3(
    `import "confluent/meta.proto"; import "confluent/type/decimal.proto"; import "google/type/date.proto";
    message Value {
      confluent.type.Decimal price = 1 [(confluent.field_meta) = { params: [{ key: "scale", value: "2" }] }];
      .google.type.Date day = 2;
      repeated TagsEntry tags = 3;
      message TagsEntry { option map_entry = true; string key = 1; int32 value = 2; }
      message Inner {}
    }`
  )
  const bytes = hex('0a08 0a020802 1004 1802 12021801 1a05 0a0161 1000')
  const json = '{"price":"20.50","day":{"year":0,"month":0,"day":1},"tags":{"a":0}}'
  t.equal(decode(schema.message(), bytes), json)
  t.same(Buffer.from(schema.message().encode(json)), bytes)
  t.same(schema.message('Inner').indexes, [0, 1])
  const unresolved = create(FileDescriptorProtoSchema, {
    package: 'p',
    messageType: [{ name: 'A', field: [{ name: 'next_one', number: 1, typeName: 'A' }] }]
  })
  const text = `${Buffer.from(toBinary(FileDescriptorProtoSchema, unresolved)).toString('base64')}\n`
  t.equal(sentAndShown(protobufSchema({ text }).message(), '{"nextOne":{}}'), '{"next_one":{}}')
})

t.test('an import is needed only for its types', async t => {
  const text = 'import "a.proto"; import "validate.proto"; message M { b.B b = 1 [(validate.rules).required = true]; }'
  const references = { 'a.proto': 'import public "b.proto";', 'b.proto': "\uFEFF// it's B\rpackage b;\r\nmessage B {}" }
  t.equal(sentAndShown(proto3(text, references).message(), '{"b":{}}'), '{"b":{}}')
  t.match(
    refusal(() => proto3(text)),
    'the type b.B of the field M.b is not defined; these imports were not found: a.proto'
  )
  t.match(refusal(() => proto3(text, { 'a.proto': 'import "a.proto";' })), 'a.proto is invalid: it imports itself')
  t.match(refusal(() => proto3('/*\n*/\nmessage M { int32 a 1; }')), 'line 3')
})

t.test('a schema may define another message under a well-known name', async t => {
  const codec = proto3('package google.protobuf; message Timestamp { string a = 1; }').message()
  t.equal(sentAndShown(codec, '{"a":"x"}'), '{"a":"x"}')
})
