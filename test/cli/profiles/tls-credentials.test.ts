import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { credentialsOf } from '../../../src/cli/profiles/profile.ts'
import { findProfile } from '../../../src/cli/profiles/target.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { Issued } from '../../security/openssl.ts'

const issuer = new Issued(await temporaryFolder(t), 'root').issue('issuer', 'authority')
const client = issuer.issue('client', 'client')
client.keystore('right')
issuer.keystore('trust', '-nokeys')

function write (name: string, content: string | Buffer): string {
  writeFileSync(join(client.dir, name), content)
  return join(client.dir, name)
}
const tlsOf = async (name: string, text: string) => (await credentialsOf(findProfile(write(name, text)))).tls

t.test('a profile takes PKCS #12, an encrypted key, and a chain in any order', async t => {
  write('password', 'right\r\n')
  write('encrypted.pem', client.openssl('pkey -in key.pem -traditional -aes128 -passout pass:right'))
  write('reversed.pem', issuer.cert + client.cert)
  const read = async (keys: string) => await tlsOf('profile.yaml', `broker_addrs: [mq.test]\ntls: { ${keys} }`)
  for (const keys of ['keystore_file: store.p12', 'cert_file: reversed.pem, key_file: encrypted.pem']) {
    t.has(await read(`${keys}, key_password_file: password`), client.tls)
    await t.rejects(read(keys), /put its password into tls.key_password_file/)
  }
})

t.test("Kafka's properties take stores in PKCS #12, and say how to convert others", async t => {
  const read = async (store: string, password: string) =>
    await tlsOf(
      'client.properties',
      `security.protocol=SSL\nssl.keystore.location=${join(client.dir, store)}\nssl.keystore.password=${password}\n` +
        `ssl.truststore.location=${join(issuer.dir, 'store.p12')}\nssl.truststore.password=trust`
    )
  t.has(await read('store.p12', 'right'), { ...client.tls, ca: issuer.cert })
  await t.rejects(read('store.p12', 'wrong'), /wrong password in ssl.keystore.password/)
  await t.rejects(read('chain.pem', ''), /set ssl.keystore.type=PEM/)
  write('store.jceks', Buffer.from('cececece00000002', 'hex'))
  await t.rejects(read('store.jceks', 'right'), /keytool -importkeystore -srckeystore FILE -destkeystore /)
})
