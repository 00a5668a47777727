/** The spelling and the mapping of certificate subjects. The expected names are those that Kafka 4.3.1 gives. */
import { execFileSync } from 'node:child_process'
import { X509Certificate } from 'node:crypto'
import { join } from 'node:path'
import t from 'tap'
import { brokerConfig } from '../../src/config/config.ts'
import { SubjectRules } from '../../src/config/subject-rules.ts'
import { kafkaSubjectOf, subjectOf } from '../../src/net/tls/subject.ts'
import { respelled } from '../../src/security/subject-spelling.ts'
import { temporaryFolder } from '../broker/kit.ts'

const mapped: Array<[rules: string, subject: string, name?: string]> = [
  ['RULE:^CN=(.*?),OU=Apps.*$/$1/, DEFAULT', 'CN=Mail,OU=Apps,O=x', 'Mail'],
  ['RULE:^CN=(.*?),OU=Apps.*$/$1/,\n  DEFAULT,', 'CN=Mail,O=x', 'CN=Mail,O=x'],
  ['RULE:CN=(.*),O=(.*)/$1@$2/L,RULE:.*/b/', 'CN=A,O=B', 'a@b'],
  [`RULE:(?i)cn=(?<user>\\w{1,9})/\${user}/U`, 'CN=ann', 'ANN'],
  ['RULE:CN=(\\w+)/$1/', 'CN=a,O=b'],
  ['RULE:CN=(a)\\/(b)?/$1\\/$2\\$/', 'CN=a/', 'a/$'],
  ['RULE:CN=(a)/$12 $4 $0 $01/', 'CN=a', 'a2 $4 CN=a a'],
  ['RULE:(.*)/$1!/', 'CN=a', 'CN=a!!'],
  ['RULE:CN=(.*?)/<$1>/', 'CN=ab', '<>ab'],
  [',,RULE:^.*[Cc][Nn]=([^,]*).*$/$1/L', 'OU=x,CN=É,O=y', 'é']
]

t.test('the first rule that matches the whole subject gives the name', async t => {
  for (const [rules, subject, name] of mapped) t.equal(new SubjectRules(rules).nameOf(subject), name, rules)
})

t.test('an invalid rule prevents the start', async t => {
  const rules = ['a/b', 'a/b/LU', '(/b/', '(?!a).*/b/', '[a-z&&[^b]]/b/', '(a)/$x/', 'a/$1/'].map(rule =>
    `RULE:${rule}`
  )
  for (const securityMappingRules of [...rules, 'default', 'DEFAULT DEFAULT', ',']) {
    t.throws(() => brokerConfig({ securityMappingRules }), /security.principal_mapping_rules: /, securityMappingRules)
  }
})

t.test("rules see a subject in Java's spelling", async t => {
  const subject = '/DC=x/street=s/O=Acme, Inc./OU=a=b#c+UID=7/serialNumber=42/CN= Zoë "z" /emailAddress=a@b'
  const key = ['-newkey', 'ed25519', '-nodes', '-keyout', join(await temporaryFolder(t), 'key.pem')]
  const pem = execFileSync('openssl', ['req', '-x509', '-utf8', '-subj', subject, ...key], { stdio: 'pipe' })
  const certificate = new X509Certificate(pem)
  t.equal(
    kafkaSubjectOf(certificate),
    '1.2.840.113549.1.9.1=#1603614062,CN=\\ Zoë \\"z\\"\\ ,2.5.4.5=#13023432,OU=a\\=b\\#c+UID=7,O=Acme\\, Inc.,STREET=s,DC=x'
  )
  const [own, ofKafka] = [`User:${subjectOf(certificate)}`, `User:${kafkaSubjectOf(certificate)}`]
  t.equal(respelled(own, []), own)
  t.equal(respelled(ofKafka, [{ principal: '', mappingRules: 'DEFAULT' }]), ofKafka)
})

t.test('the spellings of other tools are recognized', async t => {
  for (const name of ['CN=a b, O=c\\, d', 'subject=CN = a b, O = "c, d"', 'cn=a b,o=c, d ', '/O=c, d/CN=a b']) {
    t.equal(respelled(`User:${name}`, []), 'User:CN=a b,O=c\\, d', name)
  }
  t.equal(respelled('User:1.2.840.113549.1.9.1=#1603614062,CN=a', []), 'User:emailAddress=a@b,CN=a')
  for (const principal of ['User:a, b', 'User:*', 'User:oauth:cn=a, o=b']) t.equal(respelled(principal, []), principal)
  t.equal(respelled('User:cn=a, o=b', [{ principal: '', mappingRules: 'RULE:.+/$0/L' }]), 'User:cn=a,o=b')
  t.equal(respelled('User:CN=a, O=b', [{ principal: '', mappingRules: 'RULE:.+/$0, O=b/' }]), 'User:CN=a, O=b')
})
