/** Both sides of SCRAM against the example of RFC 7677, and against peers that cheat. */
import t from 'tap'
import { SaslError, scramMechanisms } from '../../../src/security/sasl/mechanisms.ts'
import { bytesOf, fromBase64, textOf } from '../../../src/security/sasl/message-text.ts'
import { ScramClient, ScramPassword } from '../../../src/security/sasl/scram-client.ts'
import {
  clientKeyOf,
  formatVerifier,
  hmac,
  makeVerifier,
  parseVerifier,
  saltPassword,
  verifierOf,
  xor
} from '../../../src/security/sasl/scram-keys.ts'
import { ScramServer } from '../../../src/security/sasl/scram-server.ts'

const mechanism = 'SCRAM-SHA-256'
const clientNonce = 'rOprNGfwEbeRWgbNEkqO'
const serverNonce = '%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0'
const nonce = clientNonce + serverNonce
const rfc = {
  clientFirst: `n,,n=user,r=${clientNonce}`,
  serverFirst: `r=${nonce},s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096`,
  clientFinal: `c=biws,r=${nonce},p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=`,
  serverFinal: 'v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4='
}
const salting = { salt: fromBase64('W22ZaJ0SNY7soEsUEjb6gQ=='), iterations: 4096 }
const salted = await saltPassword(mechanism, 'pencil', salting)
const verifier = verifierOf(mechanism, salted, salting)
const pencil = new ScramPassword(mechanism, 'pencil')

const server = (first = rfc.clientFirst): ScramServer => new ScramServer(mechanism, bytesOf(first), serverNonce)

/** Returns a final message with a proof that is right for whatever it says. */
function proven (unproven: string): Uint8Array {
  const transcript = `n=user,r=${clientNonce},${rfc.serverFirst},${unproven}`
  const proof = xor(clientKeyOf(mechanism, salted), hmac(mechanism, verifier.storedKey, transcript))
  return bytesOf(`${unproven},p=${Buffer.from(proof).toString('base64')}`)
}

t.test('the client sends the messages of RFC 7677', async t => {
  const client = new ScramClient('user', pencil, clientNonce)
  t.equal(textOf(client.first()), rfc.clientFirst)
  t.throws(() => client.verify(bytesOf('v=')), SaslError, 'no signature is right before the proof')
  t.equal(textOf(await client.final(bytesOf(rfc.serverFirst))), rfc.clientFinal)
  t.doesNotThrow(() => client.verify(bytesOf(rfc.serverFinal)))
  for (const wrong of ['', 'e=invalid-proof', rfc.serverFinal.replace('6', '7')]) {
    t.throws(() => client.verify(bytesOf(wrong)), SaslError)
  }
})

t.test('the server sends the messages of RFC 7677', async t => {
  t.equal(server().user, 'user')
  t.equal(textOf(server().challenge(verifier)), rfc.serverFirst)
  t.equal(textOf(server().finish(bytesOf(rfc.clientFinal), verifier)!), rfc.serverFinal)
  t.equal(server().finish(bytesOf(rfc.clientFinal.replace('dHz', 'eHz')), verifier), undefined)
})

t.test('names with separators and passwords beyond ASCII work, without normalization', async t => {
  for (const mechanism of scramMechanisms) {
    const stored = await makeVerifier(mechanism, 'caf\u00e9')
    const login = async (password: string): Promise<boolean> => {
      const client = new ScramClient('a,b=2C', new ScramPassword(mechanism, password))
      const server = new ScramServer(mechanism, client.first())
      t.equal(server.user, 'a,b=2C')
      const last = server.finish(await client.final(server.challenge(stored)), stored)
      if (last !== undefined) client.verify(last)
      return last !== undefined
    }
    t.same([await login('caf\u00e9'), await login('cafe\u0301')], [true, false], mechanism)
  }
})

t.test("the final nonce is the server's, or as old librdkafka repeats it", async t => {
  t.ok(server().finish(proven(`c=biws,r=${clientNonce}${nonce}`), verifier))
  for (const wrong of [clientNonce, serverNonce, `x${nonce}`, `${nonce}x`]) {
    t.throws(() => server().finish(proven(`c=biws,r=${wrong}`), verifier), /another nonce/)
  }
  const later = new ScramServer(mechanism, bytesOf(rfc.clientFirst))
  t.throws(() => later.finish(bytesOf(rfc.clientFinal), verifier), /another nonce/, 'a recorded login is of no use')
})

t.test('the server rejects malformed messages', async t => {
  const firsts = ['', 'n,,', 'n,,n=,r=x', 'n,,n=a=b,r=x', 'n,,n=a,r=', 'n,,m=x,n=a,r=x', 'p=tls-unique,,n=a,r=x']
  for (const first of [...firsts, 'n,a=admin,n=a,r=x', `n,,n=a,r=${'x'.repeat(5000)}`]) {
    t.throws(() => server(first), SaslError, first.slice(0, 30))
  }
  t.throws(() => new ScramServer(mechanism, Buffer.from('n,,n=\xff,r=x', 'latin1')), /UTF-8/)
  t.equal(server('y,a=a,n=a,r=x,extension=1').user, 'a')
  for (const final of [bytesOf(''), bytesOf(`c=biws,r=${nonce},p=AA==`), proven(`c=eSws,r=${nonce}`)]) {
    t.throws(() => server().finish(final, verifier), SaslError)
  }
})

t.test('the client rejects a challenge that is weak, costly or not for it', async t => {
  const changes = [['4096', '4095'], ['4096', '16385'], [nonce, clientNonce], [nonce, `x${nonce}`], ['s=', 'x=']]
  for (const [from, to] of changes) {
    const client = new ScramClient('user', pencil, clientNonce)
    await t.rejects(client.final(bytesOf(rfc.serverFirst.replace(from!, to!))), SaslError)
  }
})

t.test('a password is salted once for each salt', async t => {
  const first = await pencil.salted(salting.salt, 4096)
  t.equal(await pencil.salted(salting.salt.slice(), 4096), first)
  t.notSame(await pencil.salted(Uint8Array.of(1), 4096), first)
})

t.test('a verifier has the text form of RFC 5803', async t => {
  const line = 'SCRAM-SHA-256$4096:W22ZaJ0SNY7soEsUEjb6gQ==' +
    '$WG5d8oPm3OtcPnkdi4Uo7BkeZkBFzpcXkuLmtbsT4qY=:wfPLwcE6nTWhTAmQ7tl2KeoiWGPlZqQxSrmfPwDl2dU='
  t.equal(formatVerifier(mechanism, verifier), line)
  t.strictSame(parseVerifier(`\ufeff${line}\r`), { mechanism, verifier })
  for (const wrong of [line.replace('4096', '1'), line.replace('256', '512'), line.slice(0, -8), '']) {
    t.equal(parseVerifier(wrong), undefined)
  }
})
