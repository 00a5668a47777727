import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { parseJaasOptions, parseProperties } from '../../../src/cli/profiles/java-properties.ts'
import { readKafkaProperties } from '../../../src/cli/profiles/kafka-properties.ts'
import { credentialsOf, type Profile } from '../../../src/cli/profiles/profile.ts'
import { findProfile, findProfileValues } from '../../../src/cli/profiles/target.ts'
import { securityFolder } from '../../security/kit.ts'

const folder = t.testdir()

function read (content: string | Buffer): Profile {
  const path = join(folder, 'client.properties')
  writeFileSync(path, content)
  return readKafkaProperties(path)
}

const scram = (password: string): string =>
  'security.protocol=SASL_SSL\nsasl.mechanism=SCRAM-SHA-512\n' +
  `sasl.jaas.config=a.ScramLoginModule required username="shop" password="${password}";\n`

t.test("properties follow Java's syntax", async t => {
  const text = String.raw`# a comment that ends with \
a=1
  ! another
b : two words  
c three
d=one \
    line
e=C:\\dir\\
f\=g=\u00e4\t=#
h
a=last
i=ends${'\\'}`
  t.strictSame(Object.fromEntries(parseProperties(text).map(({ key, value }) => [key, value])), {
    a: 'last',
    b: 'two words',
    c: 'three',
    d: 'one line',
    e: 'C:\\dir\\',
    'f=g': 'ä\t=#',
    h: '',
    i: 'ends'
  })
})

t.test('a JAAS entry may quote its values in three ways, and is never read in part', async t => {
  const options = parseJaasOptions(String.raw`a.B required  username = shop password="a;\"b c" other='x"y' ;`)
  t.strictSame(Object.fromEntries(options!), { username: 'shop', password: 'a;"b c', other: 'x"y' })
  for (const entry of ['username="a";', 'a.B required password="a"b";', 'a.B required password=a#b;']) {
    t.equal(parseJaasOptions(entry), undefined, entry)
  }
})

t.test('every encoding of an editor gives the same password', async t => {
  const text = scram('grüße')
  for (
    const bytes of [
      Buffer.from(text),
      Buffer.from(text.replace('üß', '\\u00fc\\u00df')),
      Buffer.from(`\ufeff${text.replaceAll('\n', '\r\n')}`),
      Buffer.from(`\ufeff${text}`, 'utf16le')
    ]
  ) t.match(read(bytes).sasl, { mechanism: 'SCRAM-SHA-512', username: 'shop', secret: { text: 'grüße' } })
  t.throws(() => read(Buffer.from(text, 'latin1')), /not UTF-8; save it as UTF-8/)
})

t.test("librdkafka's keys work too", async t => {
  const profile = read(
    'bootstrap.servers=SASL_SSL://a:1, b:2\nsecurity.protocol=sasl_ssl\nsasl.mechanisms=PLAIN\n' +
      'sasl.username=shop\nsasl.password=secret\nssl.ca.location=ca.pem\nssl.endpoint.identification.algorithm=none'
  )
  t.match(profile, {
    brokers: ['a:1', 'b:2'],
    tls: { ca: { file: 'ca.pem' }, checksHost: false },
    sasl: { mechanism: 'PLAIN', username: 'shop', secret: { text: 'secret' }, allowPlaintext: false }
  })
  t.equal(read(scram('a')).tls!.checksHost, true)
})

t.test('a file that cannot be followed is rejected, without quoting its password', async t => {
  for (
    const [text, message] of [
      [scram('hunter2').replace('security.protocol', 'security.protocl'), /no effect without security.protocol/],
      [scram('hunter2').replace('SASL_SSL', 'TLS'), /security.protocol must be/],
      [scram('hunter2').replace('SCRAM-SHA-512', 'GSSAPI'), /sasl.mechanism must be/],
      [scram('hunter2"x'), /sasl.jaas.config must have the form/],
      [scram('hunter2').replace(' username', '\nusername'), /all but the last must end with \\/],
      [`${scram('$' + '{env:hunter2}')}config.providers=env`, /config provider/],
      ['password: hunter2', /neither security.protocol nor bootstrap.servers/]
    ] as const
  ) {
    const error = t.throws(() => read(text), message) as Error
    t.notMatch(error.message, /hunter2/)
  }
})

t.test('PEM may be in the file without line breaks, or in one store with its key', async t => {
  const security = await securityFolder(t)
  const { cert, key } = await security.clientCertificate('shop')
  const store = join(folder, 'client.pem')
  writeFileSync(store, key + cert)
  const start = `security.protocol=SSL\nssl.keystore.type=PEM\nssl.keystore.location=${store.replaceAll('\\', '/')}\n`
  const { tls } = await credentialsOf(read(`${start}ssl.truststore.certificates=${security.ca.replaceAll('\n', ' ')}`))
  t.match(tls, { ca: security.ca, cert, key })
  const cut = security.ca.split('\n').toSpliced(2, 1).join(' ')
  await t.rejects(credentialsOf(read(`${start}ssl.truststore.certificates=${cut}`)), /CA certificate .* has a damaged/)
})

t.test('properties are recognized under any file name', async t => {
  const path = join(folder, 'client.config')
  for (const text of ['# Kafka\nbootstrap.servers=a:1', 'bootstrap.servers: a:1']) {
    writeFileSync(path, text)
    t.has(findProfile(path), { brokers: ['a:1'], isBound: false })
    t.throws(() => findProfileValues(path), /holds Kafka's properties/)
  }
  writeFileSync(path, 'broker_addrs: [a]\nsecurity.protocol: SSL')
  t.throws(() => findProfile(path), /unknown key/)
})

t.test('a note names each key without an effect, and never a secret', async t => {
  const printed = t.capture(console, 'error')
  const notesOf = (text: string): string => {
    read(text)
    return printed().map(({ args }) => args[0]).join('\n')
  }
  const registry = 'schema.registry.url=http://registry.test\n'
  t.equal(notesOf(`${scram('a')}${registry}ssl.truststore.type=PEM\nssl.truststore.certificates=x`), '')
  for (
    const [lines, note] of [
      ['acks=1\nlinger.ms=5', /ignored: acks \(use produce --acks\), linger.ms$/],
      ['ssl.truststore.locaton=a\nssl.truststore.password=hunter2', /ssl.truststore.locaton, ssl.truststore.password$/],
      ['ssl.ca.location=a\nssl.truststore.location=b', /ignored: ssl.truststore.location$/],
      ['sasl.password=hunter2', /ignored: sasl.password$/],
      ['sasl.mechanism=PLAIN', /sasl.mechanism on line 2 \(it is set again\)$/],
      ['hunter2==\nmy.hunter2', /the key on line 4, the key on line 5$/],
      ['sasl.jaas.config=a.B required username=a tokenauth=true;', /options of sasl.jaas.config other than/],
      ['basic.auth.user.info=a:hunter2', /ignored: basic.auth.user.info$/],
      [`${registry}basic.auth.user.info=hunter2`, /USER:PASSWORD.*ignored: basic.auth.user.info$/s],
      [`${registry}schema.registry.ssl.ca.location=a`, /ignored: schema.registry.ssl.ca.location$/],
      [`${registry}config.providers=env\nbasic.auth.user.info=\${env:hunter2}`, /config provider/],
      [
        `${registry}bearer.auth.credentials.source=OAUTHBEARER\nbearer.auth.client.secret=hunter2`,
        /TOKEN_FILE.*secret$/s
      ]
    ] as const
  ) {
    const notes = notesOf(scram('hunter2') + lines)
    t.match(notes, note)
    t.notMatch(notes, 'hunter2')
  }
})
