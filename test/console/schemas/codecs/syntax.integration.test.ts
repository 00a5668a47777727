/** Unusual spellings of .proto files give the same types and bytes as in protoc. */
import { existsSync } from 'node:fs'
import t from 'tap'
import { protoText } from './kit.ts'
import { compareWithProtoc, protoc, protoFolders } from './protoc-trial.ts'

const options = 'import "google/protobuf/descriptor.proto"; package p; message O { optional int32 n = 1; }' +
  'extend google.protobuf.FieldOptions { optional O o = 5000; optional double d = 5001; }'

const cases = {
  'syntax = "proto3";': [
    'message A { a.b.B b = 1; } package a.b; message B {} import "google/protobuf/any.proto";',
    'package a\n. /* b */ b; message A { map<string, a.\nb.A> m = 1; . a.b .A x = 2; repeated.a.b.A y = 3; }',
    'package p; message A {} service S { rpc Get (stream .p. A) returns (p\n.A) { ; } rpc rpc (A) returns (A); }',
    'enum E { Z = 0; N = - 1; H = -0X1f; O = 017; reserved - 9 to - 5; } message A { E e = 0x1;; };',
    String.raw`message A { int32 a = 1 [json_name = "\303\244" '\x41\u00e4\U0001F600"' "\"\?\\é"]; }`,
    ...['map', 'service', 'export', 'local', 'package', 'stream', 'syntax', 'import', 'to', 'max']
      .map(name => `message ${name} {} message A { ${name} a = 1; repeated ${name} ${name} = 2; }`),
    'message A { int32 message = 1; int32 group = 2; int32 option = 3; int32 features = 4; oneof oneof { A enum = 5; } }',
    'enum E { package = 0; group = 1; message = 2; map = 3; toString = 4; } message A { E hasOwnProperty = 1; }',
    'package optional.extend; message A { .optional.extend.A a = 1; }',
    'message A { optional int32 x = 1; int32 _x = 2; }',
    'enum E { A = 0; B = 0; option allow_alias = true; } message M {\f\v E e = 1; }'
  ],
  'syntax = "pro" \'to\\x33\';': ['import "google/protobuf/" "any.proto"; message A { repeated int32 a = 1; }'],
  'syntax = "proto2";': [
    'package p; message A { extensions 5 to max; } extend . p\n.A { optional.p.A a = 5; }',
    `${options} message A { optional int32 a = 1 [( . p . o ) . n = - 1, (p.d) = - inf]; }`,
    `${options} message A { optional int32 a = 1 [(o) = { n: 1 }, (d) = 1.E+3]; }`,
    ...['- .5e-3', '1.', '-nan', '0X10', '1e5'].map(value =>
      `message A { optional double a = 1 [default = ${value}]; }`
    ),
    'message A { optional group G = 1 [deprecated = true] { optional int32 a = 2; }; } package p;',
    'message A { extensions 5 [declaration = { number: 5, full_name: ".x", type: "int32" }]; reserved "a" "b", "c"; }'
  ],
  'edition = "2023";': [
    'message A { int32 a = 1; reserved b, max; } option features . field_presence = IMPLICIT; package p;',
    'option features = { field_presence: IMPLICIT }; message A { int32 a = 1; }',
    'message A { repeated int32 a = 1 [features = { repeated_field_encoding: EXPANDED }]; }'
  ],
  'edition = "2024";': ['export message A { local enum E { E_Z = 0; } E e = 1; } package p;']
}

t.test('the syntax agrees with protoc', { skip: !existsSync(protoc) && 'protoc is not installed' }, async t => {
  const texts = Object.entries(cases).flatMap(([syntax, bodies]) => bodies.map(body => syntax + body))
  const spread = ['order', 'legacy', 'edition'].map(name =>
    protoText(name).replace(/\/\/.*|\/\*[^]*?\*\/|"(?:\\.|[^"\\])*"|'[^']*'|\d[\w.+-]*|\w+|\S/g, '$&\r\n/* ; */')
  )
  const dir = t.testdir(Object.fromEntries([...texts, ...spread].map((text, index) => [`${index}.proto`, text])))
  const { refusedByProtoc, differences } = compareWithProtoc([dir], 1, protoFolders)
  t.same({ refusedByProtoc, differences }, { refusedByProtoc: 0, differences: [] })
})
