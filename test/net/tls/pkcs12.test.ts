import t from 'tap'
import { keyAsPem } from '../../../src/net/tls/key-files.ts'
import { parsePkcs12 } from '../../../src/net/tls/pkcs12.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { Issued } from '../../security/openssl.ts'

const client = new Issued(await temporaryFolder(t), 'root').issue('issuer', 'authority').issue('client', 'client')

function read (store: Buffer, passphrase?: string): { cert: string, key: string | null } {
  const { privateKey, additionalCertificates } = parsePkcs12(store, { passphrase })
  return { cert: additionalCertificates.join(''), key: privateKey && keyAsPem(privateKey) }
}

t.test('key stores and trust stores are read without the parser of newer Node.js versions', async t => {
  for (const flags of ['', '-certpbe aes-128-cbc -keypbe PBE-SHA1-3DES', '-certpbe NONE -keypbe NONE']) {
    t.same(read(client.keystore('sésame', flags), 'sésame'), client.tls)
  }
  t.same(read(client.keystore('')), client.tls)
  t.same(read(client.keystore('right', '-nokeys'), 'right'), { cert: client.chain, key: null })
})

t.test('a wrong password, a changed byte and a legacy cipher are refused', async t => {
  const store = client.keystore('right', '-nokeys -certpbe NONE')
  t.throws(() => read(store, 'wrong'), /mac verify/)
  t.throws(() => read(Buffer.from(store.with(store.indexOf('client'), 0x41)), 'right'), /mac verify/)
  for (const flags of ['-legacy', '-certpbe PBE-SHA1-3DES']) {
    t.throws(() => read(client.keystore('right', flags), 'right'), /unsupported/i)
  }
})
